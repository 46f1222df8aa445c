import { studentQuantile } from './student.ts';

export type Estimate = {
  readonly value: number;
  /** The confidence interval is from `value / factor` to `value * factor`. Infinite for one sample. */
  readonly factor: number;
};

export const sumOf = (values: readonly number[]): number =>
  values.reduce((sum, one) => sum + one, 0);
const meanOf = (values: readonly number[]): number => sumOf(values) / values.length;

/**
 * Returns the geometric mean of independent, positive samples, with Student's confidence interval. It
 * uses logarithms, because a busy machine slows a program down by a factor.
 *
 * @param strata - The samples take turns among this many conditions, whose differences are no error.
 */
export function estimateOf(samples: readonly number[], confidence = 0.95, strata = 1): Estimate {
  const { length } = samples;
  const logarithms = samples.map(Math.log);
  const value = Math.exp(meanOf(logarithms));
  if (length < 2) return { value, factor: Infinity };
  const groups = Map.groupBy(logarithms, (_, at) => (length < 2 * strata ? 0 : at % strata));
  const squares = [...groups.values()].flatMap((all) => all.map((one) => (one - meanOf(all)) ** 2));
  const freedom = length - groups.size;
  const margin =
    studentQuantile(confidence, freedom) * Math.sqrt(sumOf(squares) / freedom / length);
  return { value, factor: Math.exp(margin) };
}

/** Estimates `these / those` from the ratios within each round, because a machine's speed varies. */
export function ratioOf<Round>(
  these: readonly Round[],
  those: readonly Round[],
  figure: (round: Round) => number,
  strata = 1,
): Estimate {
  const ratios = these.flatMap((one, round) => {
    const other = those[round];
    return other === undefined ? [] : [figure(one) / figure(other)];
  });
  return estimateOf(ratios, undefined, strata);
}

/** Formats an estimate such as `14,600/s ±8 %`, by the wider side of its interval if it has one. */
export function withError({ value, factor }: Estimate, unit = ''): string {
  const text = `${value.toLocaleString('en-US', { maximumSignificantDigits: 3 })}${unit}`;
  if (!Number.isFinite(factor)) return text;
  if (factor >= 2) return `${text} (within ${factor.toFixed(1)}×)`;
  return `${text} ±${Math.round(100 * (factor - 1))} %`;
}
