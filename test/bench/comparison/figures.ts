import { estimateOf, type Estimate } from '../report/estimate.ts';
import { median } from '../report/median.ts';
import {
  WORKLOAD_NAMES,
  WORKLOADS,
  type CountingSlot,
  type PeakMemory,
  type Row,
  type Setup,
  type SlotOutcome,
  type Workload,
} from './workloads.ts';

/** One of our workloads, and the alternative rows that it is compared with. */
export type Pairing = {
  readonly workload: Workload;
  readonly others: readonly Setup[];
  /** The workload of the others. Default: the same. */
  readonly on?: Workload;
};

export type Figure = (slot: CountingSlot) => number;

/** A figure or a ratio of one round, or of a whole start. */
export type Sample = { readonly start: number; readonly round?: number; readonly value: number };

const valueOf = ({ value }: Sample): number => value;

const medianOf = (samples: readonly Sample[]): number =>
  Math.exp(median(samples.map(({ value }) => Math.log(value))));

/** A stall can last for a whole slot, and an estimate needs positive samples. */
const positive = (count: number): number => Math.max(1, count);

/** If no call has completed, the calls have taken at least the whole slot. */
const latencyMs = ({ operations, seconds }: CountingSlot, us: number): number =>
  operations === 0 ? seconds * 1_000 : positive(us) / 1_000;

export const rateOf: Figure = ({ operations, seconds }) => positive(operations) / seconds;
export const p50MsOf: Figure = (slot) => latencyMs(slot, slot.p50Us);
export const p99MsOf: Figure = (slot) => latencyMs(slot, slot.p99Us);
export const pauseSecondsOf: Figure = ({ longestGapMs = NaN }) => positive(longestGapMs) / 1_000;

export const leaderCpuUsOf: Figure = ({ serverCpuUs, operations }) =>
  positive(serverCpuUs?.[0] ?? NaN) / positive(operations);

export const serversCpuUsOf = ({ serverCpuUs = [NaN], operations }: SlotOutcome): number =>
  positive(serverCpuUs.reduce((sum, us) => sum + us, 0)) / positive(operations);

export const isFailover = ({ workload }: Pick<Row, 'workload'>): boolean =>
  WORKLOADS[workload].part === 'failover';

export function slotsOf(
  { workload, setup }: Row,
  all: readonly CountingSlot[],
): readonly CountingSlot[] {
  return all.filter((slot) => slot.workload === workload && slot.setup === setup);
}

/** Returns the slots of each measured row, in the order of `WORKLOAD_NAMES`. */
export function rowsOf(all: readonly CountingSlot[]): readonly (Row & { slots: CountingSlot[] })[] {
  return WORKLOAD_NAMES.flatMap((workload) => {
    const ofWorkload = all.filter((slot) => slot.workload === workload);
    const bySetup = Map.groupBy(ofWorkload, ({ setup }) => setup);
    return [...bySetup].map(([setup, slots]) => ({ workload, setup, slots }));
  });
}

/**
 * Returns the median of each start. Two processes of one program differ in speed for as long as they
 * run, so only starts are independent samples of a program, and rounds are not.
 */
export function mediansOfStarts(samples: readonly Sample[]): readonly number[] {
  const starts = [...Map.groupBy(samples, ({ start }) => start).values()];
  return starts.map(medianOf);
}

/**
 * Returns one sample for each start. With only one start, it returns one for each round, and an error
 * then covers only the variation between the rounds.
 */
function samplesOf(slots: readonly CountingSlot[], figure: Figure): readonly Sample[] {
  const rounds = slots.map((slot) => ({
    start: slot.start,
    round: slot.round,
    value: figure(slot),
  }));
  const starts = [...Map.groupBy(rounds, ({ start }) => start)];
  if (starts.length === 1) return rounds;
  return starts.map(([start, samples]) => ({ start, value: medianOf(samples) }));
}

/** Estimates a figure from the slots of one row. */
export function figureOf(slots: readonly CountingSlot[], figure: Figure): Estimate {
  return estimateOf(samplesOf(slots, figure).map(valueOf));
}

/** Estimates the highest of these peaks within a start, in MiB. */
export function peakOf(peaks: readonly PeakMemory[], kind: 'resident' | 'anonymous'): Estimate {
  const starts = [...Map.groupBy(peaks, ({ start }) => start).values()];
  return estimateOf(starts.map((parts) => Math.max(...parts.map((peak) => peak[kind]))));
}

/** Returns `ours / theirs` for each start and round that has both. */
export function pairedRatios<Item extends { readonly start: number; readonly round?: number }>(
  ours: readonly Item[],
  theirs: readonly Item[],
  figure: (item: Item) => number,
): readonly Sample[] {
  return ours.flatMap((one) => {
    const other = theirs.find(({ start, round }) => start === one.start && round === one.round);
    return other === undefined ? [] : [{ start: one.start, value: figure(one) / figure(other) }];
  });
}

/** Estimates the quotient of a figure of two rows. Returns undefined unless both were measured. */
export function ratioOf(
  [ours, theirs]: readonly [Row, Row],
  slots: readonly CountingSlot[],
  figure: Figure,
): Estimate | undefined {
  const of = (row: Row) => samplesOf(slotsOf(row, slots), figure);
  const ratios = pairedRatios(of(ours), of(theirs), valueOf);
  return ratios.length === 0 ? undefined : estimateOf(ratios.map(valueOf));
}

/**
 * Returns the other row against which we do worst, and the ratio of the throughputs. Returns undefined
 * if the pairing was not measured. The ratio uses the samples of `figureOf`, so it is the quotient of
 * the two figures.
 */
export function compare(
  { workload, others, on = workload }: Pairing,
  slots: readonly CountingSlot[],
): { readonly other: Row; readonly ratio: Estimate } | undefined {
  return others
    .flatMap((setup) => {
      const other = { workload: on, setup };
      const ratio = ratioOf([{ workload, setup: 'own' }, other], slots, rateOf);
      return ratio === undefined ? [] : [{ other, ratio }];
    })
    .toSorted((a, b) => a.ratio.value - b.ratio.value)[0];
}
