import { describe, expect, it } from '@jest/globals';
import { FaultyRun } from '../support/faulty-run.ts';

/** Seeds that left the group leaderless when a removed leader did not campaign. */
const ONCE_FAILED = [32, 85, 113, 156, 202, 279];

describe('safety (figure 3) and liveness with all features and all kinds of faults', () => {
  const seeds = [...Array.from({ length: 24 }, (_, position) => position + 1), ...ONCE_FAILED];

  it.each(seeds)(
    'seed %i: violates no invariant and commits again after the faults end',
    (seed) => {
      const run = new FaultyRun(seed);
      run.run();
      expect(run.violations).toEqual([]);
    },
  );
});
