import type { LoadTarget } from '../../../server/cli/load/load.ts';
import { ratioOf, resultOf, type Result } from '../report/results.ts';
import { table } from '../report/table.ts';
import { fillBy, loadBy } from '../systems/atomicraft-client.ts';
import { failuresOf, measureSlot, type Slot, type SlotKind } from '../systems/slot.ts';
import { QUICK_FILL_IN_FLIGHT, type Target } from '../systems/target.ts';
import { atomicraft } from '../systems/targets.ts';
import { NO_SNAPSHOTS, startWithLog, type ModeOptions, type Outcome } from './mode.ts';
import { orderIn } from './alternation.ts';

/** What to vary: the number of counters or of log entries. */
export const DIMENSIONS = ['counters', 'entries'] as const;
export type Dimension = (typeof DIMENSIONS)[number];

/**
 * Uses exchange, because a compare-exchange on a random counter would mismatch and store nothing.
 */
const LOAD: SlotKind = { system: 'atomicraft', operation: 'exchange', inFlight: 256 };
/** All groups must fit in the 100 ports below the status page ports. */
const PORTS_PER_GROUP = 10;
const STEPS_MAX = 10;
/**
 * Length of the initial warm-up, as a multiple of a slot's warm-up. Filling warms up a large group,
 * but not a small one.
 */
const COLD_WARM_UPS = 4;

export type ScaleOptions = ModeOptions & {
  readonly of: Dimension;
  readonly sizes: readonly number[];
};

type Step = Result & {
  readonly size: number;
  /** Number of log entries before the first round. */
  readonly logEntries: number;
  /** Throughput divided by that of the first size. */
  readonly ratio: number;
};

/**
 * Measures the cost of operations as one dimension grows. Starts a group for each size and applies
 * the same load to each in turn. Snapshots are disabled.
 *
 * @throws Error if there are too many sizes.
 */
export async function measureScale(
  options: ScaleOptions,
): Promise<Outcome<{ of: Dimension; steps: readonly Step[] }>> {
  const { of, sizes, rounds, length, stop, print } = options;
  if (sizes.length > STEPS_MAX) throw new Error(`--scale: expected at most ${STEPS_MAX} sizes`);
  await using running = new AsyncDisposableStack();
  const groups: { size: number; logEntries: number; target: Target; slots: Slot[] }[] = [];
  for (const [at, size] of sizes.entries()) {
    if (stop.aborted) break;
    const firstPort = options.firstPort + at * PORTS_PER_GROUP;
    const target = await startOfSize(running, { ...options, firstPort }, size);
    await target.load({ ...LOAD, durationMs: COLD_WARM_UPS * length.warmUpMs });
    const { committedIndex: logEntries } = await target.servers.progress();
    groups.push({ size, logEntries, target, slots: [] });
  }
  for (let round = 1; round <= rounds && !stop.aborted; round++) {
    for (const { size, target, slots } of orderIn(round, groups)) {
      const slot = await measureSlot(target, LOAD, length);
      slots.push(slot);
      print(`round ${round} of ${rounds}: ${of} ${size}: ${slot.opsPerSecond}/s`);
    }
  }
  const steps = groups.map(({ size, logEntries, slots }) => ({
    ...resultOf(LOAD, slots),
    size,
    logEntries,
    ratio: ratioOf(slots, groups[0]?.slots ?? [], ({ opsPerSecond }) => opsPerSecond),
  }));
  return { table: tableOf(of, steps), data: { of, steps }, failures: failuresOf(steps) };
}

async function startOfSize(
  running: AsyncDisposableStack,
  options: ScaleOptions,
  size: number,
): Promise<Target> {
  switch (options.of) {
    case 'counters':
      return startWithCounters(running, options, size);
    case 'entries':
      return startWithLog(running, options, { entries: size, counters: LOAD.inFlight });
  }
}

/** Starts a group with this many counters, whose load is spread over all of them. */
async function startWithCounters(
  running: AsyncDisposableStack,
  options: ModeOptions,
  counters: number,
): Promise<Target> {
  const { stop, print } = options;
  const own = await atomicraft(running, { ...options, flags: NO_SNAPSHOTS });
  print(`${own.system}: writing ${counters} counters`);
  await fillBy(own.client, { counters, inFlight: QUICK_FILL_IN_FLIGHT, stop });
  const client = spreadOver(own.client, counters);
  return { ...own, load: (plan) => loadBy(client, plan, stop) };
}

/** Wraps a client so that each operation uses a random counter instead of the requested one. */
function spreadOver(client: LoadTarget, counters: number): LoadTarget {
  const drawn = (): bigint => BigInt(Math.floor(Math.random() * counters));
  return {
    get: () => client.get(drawn()),
    exchange: (_id, value) => client.exchange(drawn(), value),
    compareExchange: (_id, values) => client.compareExchange(drawn(), values),
  };
}

function tableOf(of: Dimension, steps: readonly Step[]): string {
  const head = [of, 'ops/s', 'relative to first', 'p50 us', 'p99 us', 'CPU us/op', 'entries/sync'];
  const rows = steps.map((step) => [
    step.size,
    step.opsPerSecond,
    step.ratio.toFixed(2),
    step.p50Us,
    step.p99Us,
    step.cpuUsPerOp.all,
    step.entriesPerSync,
    step.leaderMemory,
  ]);
  return table([[...head, 'leader MiB'], ...rows]);
}
