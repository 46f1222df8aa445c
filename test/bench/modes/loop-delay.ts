import type { ServerProcess } from '../../support/processes/cluster-process.ts';
import { table, tenths } from '../report/table.ts';
import { loadBy } from '../systems/atomicraft-client.ts';
import { SNAPSHOT_MAX_MS } from '../systems/atomicraft-servers.ts';
import { LoopProbe, type LoopDelay } from '../systems/loop-probe.ts';
import type { LoadOutcome } from '../systems/target.ts';
import { atomicraft, type AtomicraftTarget } from '../systems/targets.ts';
import { NO_SNAPSHOTS, type ModeOptions, type Outcome } from './mode.ts';

const LOAD = { operation: 'cas', inFlight: 64 } as const;

export type LoopDelayOptions = ModeOptions & { readonly counters: number };

const PHASES = {
  growth: 'writing new counters',
  noGrowth: 'rewriting existing counters',
  noSnapshot: `${String(LOAD.inFlight)} callers`,
  snapshot: 'the same while a snapshot is taken',
  install: 'the same while a new peer installs it',
} as const;

type Phase = LoopDelay & {
  readonly during: keyof typeof PHASES;
  readonly seconds: number;
  readonly opsPerSecond: number;
};

type Work = Pick<LoadOutcome, 'operations' | 'failures'>;

/**
 * Measures the leader's event loop delay during table growth, snapshot creation and snapshot
 * installation, each with a baseline under the same load. An event loop delay affects every caller.
 */
export async function measureLoopDelay(
  options: LoopDelayOptions,
): Promise<Outcome<{ counters: number; loopDelays: readonly Phase[] }>> {
  const { counters, length, stop, print } = options;
  await using running = new AsyncDisposableStack();
  const probe = running.use(new LoopProbe());
  const own = await atomicraft(running, {
    ...options,
    flags: NO_SNAPSHOTS,
    ...probe.serverOptions,
  });
  const phases: Phase[] = [];
  let failures = 0;
  const measure = async (during: Phase['during'], work: () => Promise<Work>): Promise<void> => {
    if (stop.aborted) return;
    const { leader } = await own.servers.pids();
    const { term } = await own.servers.progress();
    await probe.take(leader);
    const start = performance.now();
    const done = await work();
    const seconds = (performance.now() - start) / 1_000;
    const delay = await probe.take(leader);
    if ((await own.servers.progress()).term !== term)
      throw new Error(`${PHASES[during]}: the leader changed during the measurement`);
    const opsPerSecond = Math.round(done.operations / seconds);
    phases.push({ during, seconds: tenths(seconds), opsPerSecond, ...delay });
    failures += done.failures;
    print(`${PHASES[during]}: p99.9 ${tenths(delay.p999Ms)} ms, longest ${tenths(delay.maxMs)} ms`);
  };
  const fill = async (): Promise<Work> => {
    await own.fill(counters);
    return { operations: counters, failures: 0 };
  };
  await measure('growth', fill);
  await measure('noGrowth', fill);
  await measure('noSnapshot', () => own.load({ ...LOAD, durationMs: length.durationMs }));
  await measure('snapshot', () => loadDuring(own.servers.saveSnapshot(), own, stop));
  if (!stop.aborted) {
    const newMember = await startNewMember(own);
    await measure('install', () => loadDuring(own.servers.addPeer(newMember), own, stop));
  }
  return { table: tableOf(phases), data: { counters, loopDelays: phases }, failures };
}

async function loadDuring(
  job: Promise<void>,
  { client }: AtomicraftTarget,
  stop: AbortSignal,
): Promise<Work> {
  const done = new AbortController();
  const [outcome] = await Promise.all([
    loadBy(client, { ...LOAD, durationMs: SNAPSHOT_MAX_MS }, AbortSignal.any([stop, done.signal])),
    job.finally(() => {
      done.abort();
    }),
  ]);
  return outcome;
}

/** Starts an empty server that can catch up only by installing a snapshot. */
async function startNewMember({ servers, client }: AtomicraftTarget): Promise<ServerProcess> {
  // The log is kept back to the previous snapshot, so a second snapshot is needed to compact it.
  await client.exchange(0n, 1n);
  await servers.saveSnapshot();
  const { cluster } = servers;
  const server = cluster.addServer();
  await cluster.until('the new server responds', async () => {
    return (await cluster.probe(server, '/healthz'))?.ok === true;
  });
  return server;
}

function tableOf(phases: readonly Phase[]): string {
  const head = [
    'event loop of the leader, delay in ms',
    'seconds',
    'ops/s',
    'p50',
    'p99.9',
    'longest',
    'busy: p99.9',
    'longest',
  ];
  const rows = phases.map((phase) => [
    PHASES[phase.during],
    phase.seconds,
    phase.opsPerSecond,
    phase.p50Ms,
    phase.p999Ms,
    phase.maxMs,
    phase.busyP999Ms,
    phase.busyMaxMs,
  ]);
  return table([head, ...rows]);
}
