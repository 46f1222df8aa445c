import { median } from '../report/median.ts';
import { ratioOf } from '../report/results.ts';
import type { Goal } from '../report/verdict.ts';
import { failuresOf } from '../systems/slot.ts';
import {
  WORKLOADS,
  type CountingSlot,
  type Measurements,
  type Row,
  type Workload,
} from './workloads.ts';

/** The medians over the slots of a row, and the range of its throughput. */
export type RowResult = Row & {
  readonly opsPerSecond: number;
  readonly opsPerSecondLowest: number;
  readonly opsPerSecondHighest: number;
  readonly p50Us: number;
  readonly p99Us: number;
};

/** One of our workloads, and the alternative forms of the workload that it is compared with. */
export type Pairing = { readonly own: Workload; readonly others: readonly Workload[] };

type SpeedGoal = Pairing & {
  readonly what: string;
  readonly atLeast: number;
  readonly aim: number;
};

const SPEED_GOALS: readonly SpeedGoal[] = [
  {
    what: 'INCR, one key, 64 connections at the leader / synced Valkey',
    own: 'leader',
    others: ['pipelined', 'apart'],
    atLeast: 1.1,
    aim: 1.6,
  },
  {
    what: 'The same, spread over all members / at the leader',
    own: 'spread',
    others: ['leader'],
    atLeast: 0.6,
    aim: 0.8,
  },
  {
    what: '1,000 connections / 64 connections',
    own: 'many',
    others: ['leader'],
    atLeast: 0.8,
    aim: 1,
  },
  {
    what: 'Fixed-window script, 100,000 keys, 64 connections at the leader / synced Valkey',
    own: 'script',
    others: ['scriptPipelined', 'scriptApart'],
    atLeast: 0.9,
    aim: 1.3,
  },
  {
    what: 'The script on one key, over all members / synced Valkey on 100,000 keys',
    own: 'scriptHot',
    others: ['scriptPipelined', 'scriptApart'],
    atLeast: 0.45,
    aim: 0.65,
  },
  {
    what: 'CL.THROTTLE, 100,000 keys, 64 connections at the leader / the script on synced Valkey',
    own: 'throttle',
    others: ['scriptPipelined', 'scriptApart'],
    atLeast: 1.25,
    aim: 2,
  },
  {
    what: 'Stock Go gRPC Add, 64 connections / etcd CAS',
    own: 'stock',
    others: ['etcdConnections'],
    atLeast: 2,
    aim: 3,
  },
  {
    what: 'Our client, 64 callers / etcd',
    own: 'client',
    others: ['etcdClient'],
    atLeast: 8,
    aim: 15,
  },
  {
    what: 'Our client, one caller / etcd',
    own: 'clientSingle',
    others: ['etcdSingle'],
    atLeast: 0.9,
    aim: 1.5,
  },
];

export const rateOf = ({ operations, seconds }: CountingSlot): number =>
  Math.round(operations / seconds);

/** Returns a result for each measured row, in the order of `WORKLOADS`. */
export function resultsOf(all: readonly CountingSlot[]): readonly RowResult[] {
  return Object.keys(WORKLOADS).flatMap((name) => {
    const ofWorkload = all.filter((slot) => slot.workload === name);
    const firsts = new Map(ofWorkload.map((slot) => [slot.system, slot]));
    return [...firsts.values()].map(({ part, system, workload }) => {
      const slots = ofWorkload.filter((slot) => slot.system === system);
      const rates = slots.map(rateOf);
      return {
        part,
        system,
        workload,
        opsPerSecond: Math.round(median(rates)),
        opsPerSecondLowest: Math.min(...rates),
        opsPerSecondHighest: Math.max(...rates),
        p50Us: median(slots.map(({ p50Us }) => p50Us)),
        p99Us: median(slots.map(({ p99Us }) => p99Us)),
      };
    });
  });
}

/**
 * Returns the form of the other workload against which ours does worst, and the median of the
 * throughput ratios in each round. Returns undefined if the pairing was not measured.
 */
export function compare(
  { own, others }: Pairing,
  slots: readonly CountingSlot[],
): { readonly other: Workload; readonly ratio: number } | undefined {
  const of = (workload: Workload) => slots.filter((slot) => slot.workload === workload);
  if (of(own).length === 0) return undefined;
  return others
    .map((other) => ({ other, ratio: ratioOf(of(own), of(other), rateOf) }))
    .toSorted((a, b) => a.ratio - b.ratio)[0];
}

/** Returns the goals of the parts that were measured. */
export function goalsOf({ slots }: Measurements): readonly Goal[] {
  const goals: Goal[] = SPEED_GOALS.flatMap(({ own, others, ...bounds }) => {
    const measured = compare({ own, others }, slots)?.ratio;
    return measured === undefined ? [] : [{ ...bounds, measured }];
  });
  const inexact = slots.filter(({ discrepancy }) => discrepancy !== 0);
  return [
    ...goals,
    { what: 'Failed calls', atMost: 0, measured: failuresOf(slots) },
    { what: 'Slots whose counters differ from the calls', atMost: 0, measured: inexact.length },
  ];
}
