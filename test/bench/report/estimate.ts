import { studentQuantile } from './student.ts';

export type Estimate = {
  readonly value: number;
  /** The confidence interval is from `value / factor` to `value * factor`. Infinite for one sample. */
  readonly factor: number;
};

const sumOf = (values: readonly number[]): number => values.reduce((sum, one) => sum + one, 0);

/**
 * Returns the geometric mean of independent, positive samples, with Student's confidence interval. It
 * uses logarithms, because a busy machine slows a program down by a factor.
 */
export function estimateOf(samples: readonly number[], confidence = 0.95): Estimate {
  const { length } = samples;
  const logarithms = samples.map(Math.log);
  const mean = sumOf(logarithms) / length;
  if (length < 2) return { value: Math.exp(mean), factor: Infinity };
  const variance = sumOf(logarithms.map((one) => (one - mean) ** 2)) / (length - 1);
  const margin = studentQuantile(confidence, length - 1) * Math.sqrt(variance / length);
  return { value: Math.exp(mean), factor: Math.exp(margin) };
}

/** Estimates `these / those` from the ratios within each round, because a machine's speed varies. */
export function ratioOf<Round>(
  these: readonly Round[],
  those: readonly Round[],
  figure: (round: Round) => number,
): Estimate {
  return estimateOf(
    these.flatMap((one, round) => {
      const other = those[round];
      return other === undefined ? [] : [figure(one) / figure(other)];
    }),
  );
}

/** Formats an estimate such as `14,600/s ±8 %`, by the wider side of its interval if it has one. */
export function withError({ value, factor }: Estimate, unit = ''): string {
  const text = `${value.toLocaleString('en-US', { maximumSignificantDigits: 3 })}${unit}`;
  if (!Number.isFinite(factor)) return text;
  if (factor >= 2) return `${text} (within ${factor.toFixed(1)}×)`;
  return `${text} ±${Math.round(100 * (factor - 1))} %`;
}
