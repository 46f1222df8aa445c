import { describe, expect, it } from '@jest/globals';
import { plan } from '../../operator/cluster/plan/plan.ts';
import { loseDiskOf } from './faults.ts';
import { DEFAULT_CLASS, MISSPELT_CLASS } from './kubernetes.ts';
import { Schedule } from './schedule.ts';

const SEEDS = [0, 1, 2, 3, 4, 5];

function setClass({ world }: Schedule, storageClassName: string | undefined): void {
  const { spec } = world.objects.cluster ?? {};
  if (spec === undefined) return;
  world.patchCluster({ spec: { ...spec, storage: { ...spec.storage, storageClassName } } });
}

/** Returns a cluster whose operator is killed after some of its calls. */
function create(replicas: number, seed: number): Schedule {
  const schedule = new Schedule({ seed, plan, replicas, nodeBound: seed % 2 === 0 });
  schedule.killChance = 0.05;
  return schedule;
}

function running(replicas: number, seed: number): Schedule {
  const schedule = create(replicas, seed);
  expectToSettle(schedule);
  return schedule;
}

/** Runs with lagging caches, and returns the lowest number of voters. */
function run(schedule: Schedule, steps: number): number {
  let fewest = Infinity;
  for (let step = 0; step < steps; step++) {
    schedule.step({ syncChance: 0.7, both: false });
    fewest = Math.min(fewest, schedule.world.group.voters().size);
  }
  return fewest;
}

function expectToSettle(schedule: Schedule): void {
  expect(schedule.outcome(schedule.settle())).toMatchObject({
    violations: [],
    unsettled: undefined,
  });
}

function classesOf({ world }: Schedule): readonly (string | undefined)[] {
  const voters = [...world.group.voters().keys()];
  return [...new Set(voters.map((ordinal) => world.claim(ordinal)?.storageClass))];
}

describe.each([1, 2, 3, 4, 5])('a group of %i', (replicas) => {
  it.each(SEEDS)('moves to another class, one voter at a time (seed %i)', (seed) => {
    const schedule = running(replicas, seed);
    setClass(schedule, 'fast');
    // The spare gives way to a member on its node if the volumes are bound to nodes.
    const mayLackSpare = replicas >= 3 && schedule.world.nodeBound;
    expect(run(schedule, 250)).toBeGreaterThanOrEqual(mayLackSpare ? replicas - 1 : replicas);
    expectToSettle(schedule);
    expect(classesOf(schedule)).toEqual(['fast']);
  });

  it.each(SEEDS)('returns to its class from any point of the move (seed %i)', (seed) => {
    const schedule = running(replicas, seed);
    setClass(schedule, 'fast');
    run(schedule, schedule.random.integer(1, 30 * replicas));
    setClass(schedule, DEFAULT_CLASS);
    expectToSettle(schedule);
    expect(classesOf(schedule)).not.toContain('fast');
  });

  it.each([undefined, DEFAULT_CLASS])(
    'keeps its voters and disks when a misspelt class is corrected to %s',
    (storageClass) => {
      const schedule = running(replicas, 1);
      const { claims } = schedule.world.objects;
      setClass(schedule, MISSPELT_CLASS);
      expect(run(schedule, 150)).toBe(replicas);
      expect(schedule.operators[0]?.last?.stalled?.reason).toBe('PodFailing');
      setClass(schedule, storageClass);
      run(schedule, 20);
      expectToSettle(schedule);
      expect(schedule.world.objects.claims).toEqual(claims);
      expect(schedule.world.objects.set?.storageClass).toBe(storageClass);
    },
  );
});

it.each([undefined, 'fast'])('a new cluster starts once its class is corrected to %s', (name) => {
  const schedule = create(3, 1);
  setClass(schedule, MISSPELT_CLASS);
  run(schedule, 40);
  setClass(schedule, name);
  run(schedule, 20);
  expectToSettle(schedule);
  expect(classesOf(schedule)).toEqual([name]);
});

it('a misspelt class does not keep a member with a wiped disk from rejoining', () => {
  const schedule = running(3, 1);
  setClass(schedule, MISSPELT_CLASS);
  run(schedule, 40);
  loseDiskOf(schedule, 1);
  expect(run(schedule, 250)).toBe(2);
  expect(schedule.world.group.voters().size).toBe(3);
});
