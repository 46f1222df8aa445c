// Checks the simulation of accidents itself, with an operator whose bugs are known.
import { afterEach, expect, it, jest } from '@jest/globals';
import type { Invariant } from '../operator/accidents/invariants.ts';
import { simulate } from '../operator/accidents/simulate.ts';
import { releasedOperator } from '../support/releases/released-operator.ts';
import { releaseOf } from '../support/releases/releases.ts';

const SEEDS_MAX = 40;

afterEach(() => {
  jest.restoreAllMocks();
});

it('the simulation finds that 0.6.0 stops serving, destroys last copies and plans needless recoveries', async () => {
  const Operator = await releasedOperator(releaseOf('0.6.0'));
  const missing = new Set<Invariant>(['serving', 'lastCopy', 'needlessRecovery']);
  for (let seed = 1; seed <= SEEDS_MAX; seed++) {
    const { violations } = await simulate(Operator, seed);
    for (const invariant of violations.keys()) missing.delete(invariant);
    if (missing.size === 0) break;
  }
  expect([...missing]).toEqual([]);
});
