// Runs the whole operator through random accidents. ACCIDENT_SEED=N runs only that seed.
import { env } from 'node:process';
import { afterEach, it, jest } from '@jest/globals';
import { budget } from '../../support/budget.ts';
import { RunningOperator } from '../../support/operator/running-operator.ts';
import { simulate } from './simulate.ts';

const seedsUpTo = (length: number) => Array.from({ length }, (_, index) => index + 1);
const chosenSeed = env['ACCIDENT_SEED'];
const seeds =
  chosenSeed === undefined ? seedsUpTo(budget({ short: 30, long: 500 })) : [Number(chosenSeed)];

afterEach(() => {
  jest.restoreAllMocks();
});

it.each(seeds)('the operator makes no accident worse with seed %i', async (seed) => {
  const { violations, trace } = await simulate(RunningOperator, seed);
  if (violations.size === 0) return;
  const command = `ACCIDENT_SEED=${String(seed)} npx jest test/operator/accidents -t seed`;
  const summary = `seed ${String(seed)} violates ${[...violations.keys()].join(', ')}`;
  throw new Error([summary, ...trace, `reproduce it with: ${command}`].join('\n'));
});
