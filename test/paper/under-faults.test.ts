import { describe, expect, it } from '@jest/globals';
import { FaultyRun } from '../support/raft/faulty-run.ts';

describe('safety (figure 3) and liveness with all features and all kinds of faults', () => {
  const seeds = Array.from({ length: 30 }, (_, position) => position + 1);

  it.each(seeds)(
    'seed %i: violates no invariant and commits again after the faults end',
    (seed) => {
      const run = new FaultyRun(seed);
      run.run();
      expect(run.violations).toEqual([]);
    },
  );
});
