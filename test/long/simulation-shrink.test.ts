import { expect, it } from '@jest/globals';
import { mutantOf } from '../simulation/mutants/all-mutants.ts';
import { MUTANT_SETTINGS } from '../simulation/mutants/mutant.ts';
import { shrink } from '../simulation/shrink.ts';
import { simulate } from '../simulation/simulation.ts';

const SEEDS_MAX = 20;

it('shrinks a failing run to a smaller one that fails the same checker', async () => {
  // One power cut reveals this bug. A bug that needs exact timing also needs most earlier faults.
  const { bug, settings: world } = mutantOf('does not sync the open segment');
  const settings = { ...MUTANT_SETTINGS, ...world };
  const failing = { seed: 1, forMs: 30_000, settings, bug };
  let found = await simulate(failing);
  // Which seeds reveal the bug depends on the order of the random choices.
  while (found.foundBy === undefined && failing.seed++ < SEEDS_MAX) found = await simulate(failing);
  expect(found.foundBy).toBeDefined();

  const goal = { foundBy: found.foundBy, cpuSecondsMax: Infinity, onRun: () => undefined };
  const { forMs, clients, faults } = await shrink(failing, goal);

  expect(faults.length).toBeLessThan(found.faults / 2);
  const smaller = { ...failing, forMs, faults: new Set(faults) };
  const again = await simulate({ ...smaller, settings: { ...settings, clients } });
  expect(again.foundBy).toBe(found.foundBy);
});
