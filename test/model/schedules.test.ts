import { env } from 'node:process';
import { describe, expect, it } from '@jest/globals';
import { plan } from '../../operator/cluster/plan/plan.ts';
import { runSeed } from './random-schedule.ts';
import { budget } from '../support/budget.ts';

const SEEDS = budget({ short: 200, long: 1_000 });
const BATCH = 200;

/** Returns the trace and failures of a seed, or an empty string if it passed. */
function report(seed: number): string {
  const { violations, unsettled } = runSeed(seed, { plan });
  if (violations.length === 0 && unsettled === undefined) return '';
  const { trace } = runSeed(seed, { plan, traced: true });
  const why = [...violations, ...(unsettled === undefined ? [] : [`not settled: ${unsettled}`])];
  const again = `reproduce with: MODEL_SEED=${String(seed)} npx jest test/model/schedules`;
  return [...trace, `seed ${String(seed)}`, ...why, again].join('\n');
}

describe('the operator is safe and converges under random faults', () => {
  const one = env['MODEL_SEED'];
  if (one !== undefined) {
    it(`seed ${one}`, () => {
      const { trace } = runSeed(Number(one), { plan, traced: true });
      process.stdout.write(`${trace.join('\n')}\n`);
      expect(report(Number(one))).toBe('');
    });
    return;
  }
  for (let first = 1; first <= SEEDS; first += BATCH) {
    it(`seeds ${String(first)} to ${String(first + BATCH - 1)}`, () => {
      for (let seed = first; seed < first + BATCH; seed++) {
        const text = report(seed);
        if (text !== '') throw new Error(text);
      }
      expect.assertions(0);
    });
  }
});
