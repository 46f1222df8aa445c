import type { LoadTarget } from '../../../server/cli/load/load.ts';
import { estimateOf, ratioOf, withError, type Estimate } from '../report/estimate.ts';
import { table } from '../report/table.ts';
import { fillBy, loadBy } from '../systems/atomicraft-client.ts';
import { failuresOf, measureSlot, type Slot } from '../systems/slot.ts';
import { QUICK_FILL_IN_FLIGHT } from '../systems/target.ts';
import { atomicraft, type AtomicraftTarget } from '../systems/targets.ts';
import { NO_SNAPSHOTS, startWithLog, type ModeOptions, type Outcome } from './mode.ts';
import { orderIn } from './alternation.ts';

/** What to vary: the number of counters or of log entries. */
export const DIMENSIONS = ['counters', 'entries'] as const;
export type Dimension = (typeof DIMENSIONS)[number];

/**
 * Uses exchange, because a compare-exchange on a random counter would mismatch and store nothing.
 */
const LOAD = { operation: 'exchange', inFlight: 256 } as const;
/**
 * Length of the initial warm-up, as a multiple of a slot's warm-up. Filling warms up a large group,
 * but not a small one.
 */
const COLD_WARM_UPS = 4;

export type ScaleOptions = ModeOptions & {
  readonly of: Dimension;
  readonly sizes: readonly number[];
};

type Step = {
  readonly slots: readonly Slot[];
  readonly size: number;
  /** Number of log entries before the first round. */
  readonly logEntries: number;
  /** Throughput divided by that of the first size. */
  readonly ratio: Estimate;
};

/**
 * Measures the cost of operations as one dimension grows. Starts a group for each size and applies
 * the same load to each in turn. Snapshots are disabled.
 */
export async function measureScale(
  options: ScaleOptions,
): Promise<Outcome<{ of: Dimension; steps: readonly Step[] }>> {
  const { of, sizes, rounds, length, stop, print } = options;
  await using running = new AsyncDisposableStack();
  const groups: { size: number; logEntries: number; target: AtomicraftTarget; slots: Slot[] }[] =
    [];
  const warmUps = [];
  for (const size of sizes) {
    if (stop.aborted) break;
    const target = await startOfSize(running, options, size);
    warmUps.push(await target.load({ ...LOAD, durationMs: COLD_WARM_UPS * length.warmUpMs }));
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
    slots,
    size,
    logEntries,
    ratio: ratioOf(slots, groups[0]?.slots ?? [], ({ opsPerSecond }) => opsPerSecond),
  }));
  const failures = failuresOf([...warmUps, ...steps.flatMap(({ slots }) => slots)]);
  return { table: tableOf(of, steps), data: { of, steps }, failures };
}

async function startOfSize(
  running: AsyncDisposableStack,
  options: ScaleOptions,
  size: number,
): Promise<AtomicraftTarget> {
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
): Promise<AtomicraftTarget> {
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
  const rows = steps.map(({ size, slots, ratio }) => {
    const cell = (name: keyof Slot): string =>
      withError(estimateOf(slots.map((slot) => slot[name])));
    const details = (['p50Us', 'p99Us', 'cpuUs', 'entriesPerSync', 'leaderMemory'] as const).map(
      cell,
    );
    return [size, cell('opsPerSecond'), withError(ratio), ...details];
  });
  return table([[...head, 'leader MiB'], ...rows]);
}
