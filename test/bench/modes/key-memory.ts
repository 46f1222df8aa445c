import { randomUUID } from 'node:crypto';
import { setTimeout as pause } from 'node:timers/promises';
import { MembershipClient } from '../../../client/admin/membership-client.ts';
import { MembershipError } from '../../../client/errors/membership-error.ts';
import { eventually } from '../../../scripts/local-kubernetes/wait.ts';
import { table, tenths } from '../report/table.ts';
import { SNAPSHOT_MAX_MS } from '../systems/atomicraft-servers.ts';
import { addKeys, LONG_TTL_MS } from '../systems/named-keys.ts';
import { FILL_IN_FLIGHT } from '../systems/target.ts';
import { atomicraft, type AtomicraftTarget } from '../systems/targets.ts';
import { maxMemoryOf } from './memory.ts';
import type { ModeOptions, Outcome } from './mode.ts';

const MIB = 2 ** 20;
const SHORT_TTL_MS = 1_000;
/** Number of samples in a run that shows whether memory stays flat. */
const PARTS = 12;
const WINDOWS = 3;
/** A fixed rate, because the number of stored request ids is proportional to it. */
const REQUESTS_PER_SECOND = 8_000;
const PACING_MS = 20;

type KeysOptions = ModeOptions & { readonly keys: number };

/** The highest values among the servers of a group. Memory is in MiB. */
type Sample = {
  readonly keys: number;
  readonly requestIds: number;
  /** Memory that the state machine has allocated outside the JavaScript heap. */
  readonly state: number;
  readonly anonymous: number;
};

/**
 * Measures the memory of 24-byte names with a TTL. The process memory is compared after restarts,
 * because under load it also holds log entries and garbage, which do not depend on the keys.
 */
export async function measureNames(options: KeysOptions): Promise<Outcome> {
  const { keys, print } = options;
  await using running = new AsyncDisposableStack();
  const own = await atomicraft(running, options);
  await restartFromSnapshots(own);
  const empty = await sampleOf(own);
  print(`writing ${keys} keys`);
  await addKeys(own.client, { from: 0, to: keys, ttlMs: LONG_TTL_MS }, options.stop);
  const written = await sampleOf(own);
  await restartFromSnapshots(own);
  const restarted = await sampleOf(own);
  const perKey = (sample: Sample, field: 'state' | 'anonymous'): number =>
    ((sample[field] - empty[field]) * MIB) / keys;
  const figures = [
    { what: 'bytes per key, allocated by the state machine', measured: perKey(written, 'state') },
    { what: 'bytes per key, process after a restart', measured: perKey(restarted, 'anonymous') },
  ];
  const samples = { empty, written, restarted };
  if (!options.stop.aborted) await own.servers.requireKeys(keys);
  return outcomeOf('when', samples, figures);
}

/** Creates keys that expire after a second, and samples the memory along the way. */
export async function measureChurn(options: KeysOptions): Promise<Outcome> {
  await using running = new AsyncDisposableStack();
  const own = await atomicraft(running, options);
  const keysBefore = (part: number): number => Math.round((options.keys * part) / PARTS);
  return await sampleParts(own, options, async (part) => {
    const range = { from: keysBefore(part), to: keysBefore(part + 1) };
    await addKeys(own.client, { ...range, ttlMs: SHORT_TTL_MS }, options.stop);
    return range.to - range.from;
  });
}

/** Adds to one counter with a new request id in each call, for three request windows. */
export async function measureRequestIds(
  options: ModeOptions & { readonly windowSeconds: number },
): Promise<Outcome> {
  const { windowSeconds, stop } = options;
  await using running = new AsyncDisposableStack();
  const flags = [`--request_window_s=${windowSeconds}`];
  const own = await atomicraft(running, { ...options, flags });
  const partMs = (WINDOWS * windowSeconds * 1_000) / PARTS;
  return await sampleParts(own, options, async () => {
    const before = await own.client.get('page-views');
    const start = performance.now();
    let calls = 0;
    const caller = async (): Promise<void> => {
      for (let now = start; now < start + partMs && !stop.aborted; now = performance.now()) {
        if (calls > ((now - start) / 1_000) * REQUESTS_PER_SECOND) {
          await pause(PACING_MS);
          continue;
        }
        calls++;
        await own.client.add('page-views', 1n, { requestId: randomUUID() });
      }
    };
    await Promise.all(Array.from({ length: FILL_IN_FLIGHT }, caller));
    const added = (await own.client.get('page-views')) - before;
    if (added !== BigInt(calls)) throw new Error(`wrong total: ${calls} calls added ${added}`);
    return calls;
  });
}

/** Samples the memory after each part of a load. `runPart` resolves with its number of calls. */
async function sampleParts(
  own: AtomicraftTarget,
  { stop, print }: ModeOptions,
  runPart: (part: number) => Promise<number>,
): Promise<Outcome> {
  const samples: Record<string, Sample> = {};
  let calls = 0;
  for (let part = 0; part < PARTS && !stop.aborted; part++) {
    calls += await runPart(part);
    const sample = await sampleOf(own);
    samples[`${part + 1}: ${calls.toLocaleString('en-US')}`] = sample;
    print(`part ${part + 1} of ${PARTS}: ${calls} calls, ${sample.anonymous} MiB`);
  }
  const growthOf = (field: 'state' | 'anonymous'): number => {
    const values = Object.values(samples).map((sample) => sample[field]);
    const third = PARTS / 3;
    return Math.max(...values.slice(2 * third)) / Math.max(...values.slice(third, 2 * third));
  };
  const figures = [
    { what: 'state machine memory, last / second third', measured: growthOf('state') },
    { what: 'process memory, last / second third', measured: growthOf('anonymous') },
  ];
  return outcomeOf('part: calls', samples, figures);
}

function outcomeOf(
  title: string,
  samples: Readonly<Record<string, Sample>>,
  figures: readonly { readonly what: string; readonly measured: number }[],
): Outcome {
  const head = [title, 'keys', 'request ids', 'state machine MiB', 'anonymous MiB'];
  const rows = Object.entries(samples).map(([label, { keys, requestIds, state, anonymous }]) => [
    label,
    keys,
    requestIds,
    tenths(state),
    anonymous,
  ]);
  const summary = table([
    ['figure', 'one measurement'],
    ...figures.map(({ what, measured }) => [what, measured.toFixed(2)]),
  ]);
  return {
    table: `${table([head, ...rows])}\n\n${summary}`,
    data: { samples: Object.values(samples), figures },
    failures: 0,
  };
}

/** Restarts all servers with almost no log, so that they hold only the state. */
async function restartFromSnapshots({
  servers,
  client,
  firstRead,
}: AtomicraftTarget): Promise<void> {
  const { conf, servers: members } = servers.cluster;
  await using admin = new MembershipClient({ group: 'Atomic', conf, timeoutMs: SNAPSHOT_MAX_MS });
  // A server compacts its log up to its previous snapshot, and needs a new entry for a new one.
  for (let count = 0; count < 2; count++) {
    await client.delete('absent');
    await servers.healthy();
    for (const { peer } of members) await saveSnapshot(admin, peer);
  }
  await servers.killAll();
  servers.startAll();
  await firstRead();
  await servers.healthy();
}

/** Saves a snapshot, after the one that the server may be saving by itself. */
function saveSnapshot(admin: MembershipClient, peer: string): Promise<void> {
  return eventually(`${peer} saves a snapshot`, async () => {
    try {
      await admin.snapshot(peer);
      return true;
    } catch (error) {
      if (error instanceof MembershipError && error.code === 'EBUSY') return false;
      throw error;
    }
  });
}

async function sampleOf(own: AtomicraftTarget): Promise<Sample> {
  const highest = async (name: string): Promise<number> =>
    Math.max(...(await own.servers.metric(name)));
  return {
    keys: await highest('atomic_counters'),
    requestIds: await highest('atomic_request_ids'),
    state: (await highest('atomic_memory_allocated_bytes')) / MIB,
    anonymous: (await maxMemoryOf(own)).anonymous,
  };
}
