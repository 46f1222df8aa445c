import { expect, jest } from '@jest/globals';
import { SimulationRandom } from '../../simulation/random.ts';
import type { RunningOperator } from '../../support/operator/running-operator.ts';
import { ACCIDENTS, SIZES } from './accidents.ts';
import { heal, Stuck } from './administrator.ts';
import { Invariants } from './invariants.ts';
import { World } from './world.ts';

const STEPS = 25;
/** The seconds between two accidents. The longest outlasts every grace period and reaction time. */
const PAUSES_S = [0, 2, 10, 30, 70];

/** Runs an operator through the accidents of a seed. The caller must restore the mocks. */
export async function simulate(Operator: typeof RunningOperator, seed: number) {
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
  const lag = new SimulationRandom(seed, 'lag');
  world.seesPods = () => lag.chance(0.6);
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
