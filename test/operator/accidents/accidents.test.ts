// Runs the whole operator through random accidents. ACCIDENT_SEED=N runs only that seed.
import { env } from 'node:process';
import { afterEach, expect, it, jest } from '@jest/globals';
import { SimulationRandom } from '../../simulation/random.ts';
import { budget } from '../../support/budget.ts';
import { RunningOperator } from '../../support/operator/running-operator.ts';
import { releasedOperator } from '../../support/releases/released-operator.ts';
import { releaseOf } from '../../support/releases/releases.ts';
import { ACCIDENTS, SIZES } from './accidents.ts';
import { heal, Stuck } from './administrator.ts';
import { Invariants, type Invariant } from './invariants.ts';
import { World } from './world.ts';

const STEPS = 25;
/** The seconds between two accidents. The longest outlasts every grace period and reaction time. */
const PAUSES_S = [0, 2, 10, 30, 70];
const RELEASE_SEEDS_MAX = 40;

const seedsUpTo = (length: number) => Array.from({ length }, (_, index) => index + 1);
const chosenSeed = env['ACCIDENT_SEED'];
const seeds =
  chosenSeed === undefined ? seedsUpTo(budget({ short: 30, long: 500 })) : [Number(chosenSeed)];

afterEach(() => {
  jest.restoreAllMocks();
});

async function simulate(Operator: typeof RunningOperator, seed: number) {
  const random = new SimulationRandom(seed);
  // The operator adds jitter to its delays.
  const jitter = new SimulationRandom(seed, 'jitter');
  jest.spyOn(Math, 'random').mockImplementation(() => jitter.fraction());
  const replicas = random.pick(SIZES) ?? 3;
  const world = new World(Operator, replicas);
  world.note(`create a cluster of ${String(replicas)}`);
  world.startOperator();
  await world.run(40);
  expect(world.kubernetes.settled()).toBe(1);
  const invariants = new Invariants(world);
  try {
    // Without its data, a cluster has nothing left to check.
    const hasData = () => !invariants.violations.has('lastCopy');
    for (let step = 0; step < STEPS && hasData(); step++) {
      await random.pick(ACCIDENTS)?.(world, random);
      await world.run(random.pick(PAUSES_S) ?? 0);
    }
    if (invariants.violations.size === 0) await heal(world);
  } catch (error) {
    if (!(error instanceof Stuck)) throw error;
    invariants.fail('healing', error.message);
  } finally {
    await world.stopOperator();
  }
  return { violations: invariants.violations, trace: world.trace };
}

it.each(seeds)('the operator makes no accident worse with seed %i', async (seed) => {
  const { violations, trace } = await simulate(RunningOperator, seed);
  if (violations.size === 0) return;
  const command = `ACCIDENT_SEED=${String(seed)} npx jest test/operator/accidents -t seed`;
  const summary = `seed ${String(seed)} violates ${[...violations.keys()].join(', ')}`;
  throw new Error([summary, ...trace, `reproduce it with: ${command}`].join('\n'));
});

it('the simulation finds that 0.6.0 stops serving, destroys last copies and plans needless recoveries', async () => {
  const Operator = await releasedOperator(releaseOf('0.6.0'));
  const missing = new Set<Invariant>(['serving', 'lastCopy', 'needlessRecovery']);
  for (const seed of seedsUpTo(RELEASE_SEEDS_MAX)) {
    const { violations } = await simulate(Operator, seed);
    for (const invariant of violations.keys()) missing.delete(invariant);
    if (missing.size === 0) break;
  }
  expect([...missing]).toEqual([]);
});
