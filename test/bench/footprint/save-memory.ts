import { randomInt } from 'node:crypto';
import { setTimeout as pause } from 'node:timers/promises';
import { CALLERS } from '../comparison/contender.ts';
import { nameOf } from '../systems/named-keys.ts';
import { watchGrowthMib } from '../systems/process-usage.ts';
import type { AtomicraftTarget } from '../systems/targets.ts';

/** Resolves when every member has saved a snapshot. */
export async function saveAll({ servers }: AtomicraftTarget): Promise<void> {
  await Promise.all(servers.cluster.servers.map((server) => servers.saveSnapshot(server)));
}

/**
 * Returns the most that the resident memory of a member grows while it saves, under writes to random
 * keys. It restarts the group first, because a save would reuse memory that an earlier one has freed.
 */
export async function memoryOfSaveMib(
  target: AtomicraftTarget & { readonly keys: number },
  warmUpMs: number,
): Promise<number> {
  const { servers, client, keys } = target;
  const write = () => client.add(nameOf(randomInt(keys)), 1n);
  await servers.killAll();
  servers.startAll();
  await servers.healthy();
  await write();
  const { leader, followers } = await servers.pids();

  let isDone = false;
  const caller = async (): Promise<void> => {
    while (!isDone) await write();
  };
  const save = async (): Promise<number> => {
    await pause(warmUpMs);
    const growths = [leader, ...followers].map(watchGrowthMib);
    await saveAll(target);
    // A ratio needs positive samples.
    return Math.max(1, ...growths.map((growth) => growth()));
  };
  const [addedMib] = await Promise.all([
    save().finally(() => (isDone = true)),
    ...Array.from({ length: CALLERS }, caller),
  ]);
  await servers.requireKeys(keys);
  return addedMib;
}
