import { table } from '../report/table.ts';
import { memoryOf, type MemoryUse } from '../systems/process-usage.ts';
import type { System, Target } from '../systems/target.ts';
import { atomicraft } from '../systems/targets.ts';
import { startPeers, type ModeOptions, type Outcome } from './mode.ts';

export type MemoryOptions = ModeOptions & { readonly counters: number };

/** Highest memory usage of any server in a group, in MiB. */
type GroupMemory = MemoryUse & {
  readonly system: System;
  readonly when: 'empty' | 'written' | 'restarted';
};

/** Measures server memory when empty, after writing each counter once, and after a restart. */
export async function measureMemory(options: MemoryOptions): Promise<Outcome> {
  await using running = new AsyncDisposableStack();
  const { counters, stop, print } = options;
  const own = await atomicraft(running, options);
  const targets = [own, ...(await startPeers(running, options))];
  const memory: GroupMemory[] = [];
  const take = async (target: Target, when: GroupMemory['when']): Promise<void> => {
    memory.push({ system: target.system, when, ...(await maxMemoryOf(target)) });
  };
  for (const target of targets) {
    if (stop.aborted) break;
    await take(target, 'empty');
    print(`${target.system}: writing ${String(counters)} counters`);
    await target.fill(counters);
    await take(target, 'written');
    await target.servers.killAll();
    target.servers.startAll();
    await target.firstRead();
    await target.servers.healthy();
    await take(target, 'restarted');
  }
  if (!stop.aborted) await own.servers.requireKeys(counters);
  const rows = memory.map(({ system, when, resident, anonymous }) => [
    system,
    when,
    resident,
    anonymous,
  ]);
  return {
    table: table([['system', 'counters', 'resident MiB', 'anonymous MiB'], ...rows]),
    data: { counters, memory },
    failures: 0,
  };
}

/** Returns the highest memory usage of any server in a group. */
export async function maxMemoryOf({ servers }: Target): Promise<MemoryUse> {
  const { leader, followers } = await servers.pids();
  const all = [leader, ...followers].map(memoryOf);
  return {
    resident: Math.max(...all.map(({ resident }) => resident)),
    anonymous: Math.max(...all.map(({ anonymous }) => anonymous)),
  };
}
