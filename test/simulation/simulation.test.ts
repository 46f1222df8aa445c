import { describe, expect, it } from '@jest/globals';
import { drawRecoverySettings } from './settings.ts';
import { simulate } from './simulation.ts';

// The `simulation` stages of .ci/run and `npm run test:long` run more seeds of each kind.
const SEEDS = [1, 3];
const RECOVERIES = [1, 2, 3];

describe('a simulated group', () => {
  it.each(SEEDS)('violates no invariant with seed %i', async (seed) => {
    const result = await simulate({ seed, forMs: 30_000 });
    expect(result.violation).toBeUndefined();
    expect(result.completed).toBeGreaterThan(0);
  });

  it.each(RECOVERIES)('recovers from a lost majority with seed %i', async (seed) => {
    const { violation } = await simulate({
      seed,
      forMs: 60_000,
      settings: drawRecoverySettings(seed),
    });
    expect(violation).toBeUndefined();
  });

  it('is deterministic for a given seed', async () => {
    const first = await simulate({ seed: 7, forMs: 10_000 });
    const second = await simulate({ seed: 7, forMs: 10_000 });
    expect(second).toEqual(first);
    expect((await simulate({ seed: 8, forMs: 10_000 })).traceHash).not.toBe(first.traceHash);
  });
});
