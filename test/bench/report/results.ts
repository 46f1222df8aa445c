import { cpuUsOf, failuresOf, type Slot, type SlotKind } from '../systems/slot.ts';
import type { System } from '../systems/target.ts';
import type { LineChart } from './chart.ts';
import { median } from './median.ts';
import { table } from './table.ts';

/** One result row: the medians over the slots of one kind, and the throughput range. */
export type Result = Omit<Slot, 'clientCpuUs' | 'leaderCpuUs' | 'followersCpuUs' | 'elected'> & {
  readonly slots: number;
  /** Slots in which the leader changed. */
  readonly elections: number;
  readonly opsPerSecondLowest: number;
  readonly opsPerSecondHighest: number;
  readonly cpuUsPerOp: {
    readonly client: number;
    readonly leader: number;
    /** Total of all followers. */
    readonly followers: number;
    readonly all: number;
  };
};

/** Summarizes the slots of one kind. */
export function resultOf(kind: SlotKind, all: readonly Slot[]): Result {
  const { system, operation, inFlight } = kind;
  const slots = slotsOf(kind, all);
  const middle = (of: (slot: Slot) => number): number => median(slots.map(of));
  const rates = slots.map(({ opsPerSecond }) => opsPerSecond);
  return {
    system,
    operation,
    inFlight,
    slots: slots.length,
    opsPerSecond: Math.round(middle(({ opsPerSecond }) => opsPerSecond)),
    opsPerSecondLowest: Math.min(...rates),
    opsPerSecondHighest: Math.max(...rates),
    p50Us: middle(({ p50Us }) => p50Us),
    p99Us: middle(({ p99Us }) => p99Us),
    p999Us: middle(({ p999Us }) => p999Us),
    failures: failuresOf(slots),
    syncsPerSecond: middle(({ syncsPerSecond }) => syncsPerSecond),
    entriesPerSync: tenths(middle(({ entriesPerSync }) => entriesPerSync)),
    leaderMemory: Math.round(middle(({ leaderMemory }) => leaderMemory)),
    elections: slots.filter(({ elected }) => elected).length,
    cpuUsPerOp: {
      client: tenths(middle(({ clientCpuUs }) => clientCpuUs)),
      leader: tenths(middle(({ leaderCpuUs }) => leaderCpuUs)),
      followers: tenths(middle(({ followersCpuUs }) => followersCpuUs)),
      all: tenths(middle(cpuUsOf)),
    },
  };
}

/** Returns two Markdown tables: speed and resource usage. */
export function markdownOf(results: readonly Result[]): string {
  const kind = ['system', 'operation', 'in flight'];
  const speed = results.map((result) => {
    const spread = `${count(result.opsPerSecondLowest)} to ${count(result.opsPerSecondHighest)}`;
    return [
      ...kindOf(result),
      `${count(result.opsPerSecond)} (${spread})`,
      result.p50Us,
      result.p99Us,
      result.p999Us,
      result.failures,
      result.elections,
    ];
  });
  const cost = results.map((result) => {
    const { client, leader, followers, all } = result.cpuUsPerOp;
    const { syncsPerSecond, entriesPerSync, leaderMemory } = result;
    return [
      ...kindOf(result),
      client,
      leader,
      followers,
      all,
      syncsPerSecond,
      entriesPerSync,
      leaderMemory,
    ];
  });
  const speeds = [
    'ops/s (lowest to highest)',
    'p50 us',
    'p99 us',
    'p99.9 us',
    'failures',
    'elections',
  ];
  const costs = [
    'CPU us/op: client',
    'leader',
    'followers',
    'all',
    'syncs/s of a server',
    'entries/sync',
    'leader MiB',
  ];
  return [table([[...kind, ...speeds], ...speed]), table([[...kind, ...costs], ...cost])].join(
    '\n\n',
  );
}

/** Returns the slots of one kind in round order. */
export function slotsOf(kind: SlotKind, all: readonly Slot[]): readonly Slot[] {
  return all.filter((slot) => isSame(slot, kind));
}

/**
 * Returns the median of the per-round ratios of `these` to `those`. Ratios are taken within a round
 * because the speed of the machine varies between rounds.
 */
export function ratioOf<Round>(
  these: readonly Round[],
  those: readonly Round[],
  figure: (round: Round) => number,
): number {
  return median(
    these.flatMap((one, round) => {
      const other = those[round];
      return other === undefined ? [] : [figure(one) / figure(other)];
    }),
  );
}

/** Returns a Markdown table of our results relative to those of `peer`. */
export function comparisonOf(slots: readonly Slot[], peer: System): string {
  const head = ['system', 'operation', 'in flight', `ops/s / ${peer}`, 'p50', 'p99', 'CPU'];
  const kinds = slots.filter((slot, at) => slots.findIndex((one) => isSame(one, slot)) === at);
  const rows = kinds.flatMap((kind) => {
    if (kind.system === peer) return [];
    const theirs = slotsOf({ ...kind, system: peer }, slots);
    if (theirs.length === 0) return [];
    const ratio = (of: (slot: Slot) => number): string =>
      ratioOf(slotsOf(kind, slots), theirs, of).toFixed(2);
    const ratios = [
      ratio(({ opsPerSecond }) => opsPerSecond),
      ratio(({ p50Us }) => p50Us),
      ratio(({ p99Us }) => p99Us),
      ratio(cpuUsOf),
    ];
    return [[...kindOf(kind), ...ratios]];
  });
  return table([head, ...rows]);
}

/** Returns a chart of throughput by concurrency, with one line per system and operation. */
export function throughputChart(results: readonly Result[]): LineChart {
  const steps = [...new Set(results.map(({ inFlight }) => inFlight))];
  const names = new Set(results.map(nameOf));
  return {
    title: 'Operations a second, servers and clients on one machine',
    stepName: 'operations in flight',
    steps: steps.map(count),
    valueName: 'operations/s',
    lines: new Map(
      [...names].map((name) => {
        const ofLine = results.filter((result) => nameOf(result) === name);
        const at = (step: number) => ofLine.find(({ inFlight }) => inFlight === step);
        return [name, steps.map((step) => at(step)?.opsPerSecond)];
      }),
    ),
  };
}

const nameOf = ({ system, operation }: Result): string => `${system} ${operation}`;

export const isSame = (a: SlotKind, b: SlotKind): boolean =>
  a.system === b.system && a.operation === b.operation && a.inFlight === b.inFlight;

const kindOf = ({ system, operation, inFlight }: SlotKind) => [system, operation, inFlight];

export const tenths = (value: number): number => Math.round(value * 10) / 10;

const count = (value: number): string => value.toLocaleString('en-US');
