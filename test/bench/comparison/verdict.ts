// Judges a run against --baseline, with ratios within each round. The intervals are widened for the
// number of rows, so that about one run in a hundred reports a regression between equal programs. A
// row whose error could hide a factor of 1.5 is inconclusive, and does not fail the run. To see
// smaller changes, select fewer workloads and raise --starts and --rounds.
import { estimateOf, type Estimate } from '../report/estimate.ts';
import {
  isFailover,
  mediansOfStarts,
  p50MsOf,
  p99MsOf,
  pairedRatios,
  pauseSecondsOf,
  rateOf,
  slotsOf,
  type Figure,
  type Sample,
} from './figures.ts';
import {
  LOADS_OF_PART,
  PARTS,
  SETUP_NAMES,
  WORKLOAD_NAMES,
  WORKLOADS,
  type CountingSlot,
  type Measurements,
  type PeakMemory,
  type SystemId,
  type Workload,
} from './workloads.ts';

/** The share of runs that may report any regression between two equal programs. */
const FALSE_ALARM_RATE = 0.01;
/** Memory is measured in whole MiB, so its samples can agree exactly although they have an error. */
const ERROR_FACTOR_MIN = 1.02;
/** A larger error says nothing about a change. A slowdown of only some starts causes one too. */
const CONCLUSIVE_FACTOR_MAX = 1.5;

/** A figure of this tree, divided by the baseline's. */
export type Change = {
  readonly what: string;
  readonly ratio: Estimate;
  /** The worst ratio that the run's error explains. */
  readonly limit: number;
  readonly verdict: 'better' | 'within the error' | 'inconclusive' | 'REGRESSION';
};

type Direction = 'higher' | 'lower';
type Compared = {
  readonly what: string;
  readonly better: Direction;
  readonly ratios: readonly Sample[];
};

/** Returns the reasons for which a run fails. */
export function failuresOfRun(measurements: Measurements): readonly string[] {
  const regressions = changesOf(measurements).filter(({ verdict }) => verdict === 'REGRESSION');
  return [...faultsOf(measurements), ...regressions.map(({ what }) => `${what}: regression`)];
}

/** Describes the failed calls and wrong totals of all systems. */
export function faultsOf({ warmUps, slots }: Measurements): readonly string[] {
  return [...warmUps, ...slots].flatMap(
    ({ workload, setup, start, round, failures, discrepancy }) => {
      const where = `${WORKLOADS[workload].title}, ${SETUP_NAMES[setup]}, start ${start}, round ${round}`;
      return [
        ...(failures === 0 ? [] : [`${where}: failed calls: ${failures}`]),
        ...(discrepancy === 0 ? [] : [`${where}: the total is wrong by ${discrepancy}`]),
      ];
    },
  );
}

/** Judges each figure that the baseline also has, by a paired t-test over the starts. */
export function changesOf({ slots, memory }: Measurements): readonly Change[] {
  const rows = [...comparedLoads(slots), ...comparedMemory(memory)].filter(
    ({ ratios }) => ratios.length > 0,
  );
  // The rows share the rate (Bonferroni's correction), and only one side of an interval is an alarm.
  const confidence = 1 - (2 * FALSE_ALARM_RATE) / rows.length;
  return rows.map(({ what, better, ratios }) => {
    const starts = mediansOfStarts(ratios);
    const ratio = estimateOf(starts);
    const factor = Math.max(ERROR_FACTOR_MIN, estimateOf(starts, confidence).factor);
    const gain = better === 'higher' ? ratio.value : 1 / ratio.value;
    const limit = better === 'higher' ? 1 / factor : factor;
    return { what, ratio, limit, verdict: verdictOf(gain, factor) };
  });
}

function verdictOf(gain: number, factor: number): Change['verdict'] {
  if (gain > factor) return 'better';
  if (gain < 1 / factor) return 'REGRESSION';
  return factor > CONCLUSIVE_FACTOR_MAX ? 'inconclusive' : 'within the error';
}

/** The mean latency of a closed loop follows from its throughput. */
function figuresOf(workload: Workload): readonly (readonly [string, Figure, Direction])[] {
  if (isFailover({ workload })) return [['pause', pauseSecondsOf, 'lower']];
  if (workload !== 'paced') return [['ops/s', rateOf, 'higher']];
  return [
    ['p50', p50MsOf, 'lower'],
    ['p99', p99MsOf, 'lower'],
  ];
}

function comparedLoads(slots: readonly CountingSlot[]): readonly Compared[] {
  return WORKLOAD_NAMES.flatMap((workload) => {
    const of = (setup: SystemId) => slotsOf({ workload, setup }, slots);
    return figuresOf(workload).map(([name, figure, better]) => ({
      what: `${WORKLOADS[workload].title}: ${name}`,
      better,
      ratios: pairedRatios(of('own'), of('baseline'), figure),
    }));
  });
}

function comparedMemory(memory: readonly PeakMemory[]): readonly Compared[] {
  return PARTS.map((part) => {
    const of = (system: SystemId) =>
      memory.filter((one) => one.part === part && one.system === system);
    return {
      what: `Peak resident memory during ${LOADS_OF_PART[part]}`,
      better: 'lower',
      ratios: pairedRatios(of('own'), of('baseline'), ({ resident }) => resident),
    };
  });
}
