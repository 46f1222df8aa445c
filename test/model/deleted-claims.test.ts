import { describe, expect, it } from '@jest/globals';
import { plan } from '../../operator/cluster/plan/plan.ts';
import { budget } from '../support/budget.ts';
import { edit } from './correction.ts';
import { Schedule } from './schedule.ts';
import {
  DELETED_CLAIMS,
  recordedProblem,
} from '../../operator/api/conditions/recorded-problems.ts';

const SEEDS = budget({ short: 2, long: 30 });

const CHANGES = {
  'no change': {},
  hibernation: { hibernate: true },
  'an update': { version: 'v2' },
  'a faulty update': { version: 'broken' },
  'a scale-down': { replicas: 1 },
} as const;

function run(schedule: Schedule, seconds: number): void {
  for (let second = 0; second < seconds; second++) schedule.step({ syncChance: 0.7, both: false });
}

function withDeletedClaims(seed: number, replicas: number, deleted: number): Schedule {
  const schedule = new Schedule({ seed, plan, replicas, nodeBound: false, unattended: true });
  expect(schedule.settle()).toBeUndefined();
  const { world, random } = schedule;
  for (const { uid } of random.shuffle(world.objects.claims).slice(0, deleted))
    world.patchClaim(uid, { deleting: true });
  return schedule;
}

/** Does what the status advises, until no claim is being deleted. */
function followRemedy(schedule: Schedule): void {
  const { world } = schedule;
  edit(schedule, ({ replicas }) => ({
    replicas: Math.max(3, replicas, world.group.voters().size),
  }));
  for (let round = 0; round < 6; round++) {
    run(schedule, 150);
    const claim = world.objects.claims.find(({ deleting }) => deleting);
    if (claim === undefined) return;
    world.patchPod(world.pod(claim.ordinal)?.uid ?? '', { deleting: true });
  }
}

describe.each(Object.entries(CHANGES))('with %s', (_, change) => {
  it.each([
    [1, 1],
    [1, 2],
    [2, 3],
    [3, 3],
    [3, 5],
    [5, 5],
  ])('the data outlasts the deletion of %i of %i claims', (deleted, replicas) => {
    for (let seed = 1; seed <= SEEDS; seed++) {
      const schedule = withDeletedClaims(seed, replicas, deleted);
      const { world, checker } = schedule;
      const doomed = world.objects.claims.flatMap(({ deleting, disk }) => (deleting && disk) || []);
      edit(schedule, () => change);
      run(schedule, 200);
      // A scale-down may keep the one member whose claim stays.
      if (world.group.voters().size === replicas) {
        expect(doomed.filter(({ lost }) => lost)).toEqual([]);
        expect(recordedProblem(world.objects.cluster?.status, ...DELETED_CLAIMS)).toBeDefined();
        expect(schedule.stalled?.reason).toBe('ClaimDeleted');
      }
      if ('version' in change) edit(schedule, () => ({ version: 'v2' }));
      // As with any lost disk, the last writes are on fewer disks until its member is replaced.
      checker.disaster = 'hibernate' in change;
      followRemedy(schedule);
      edit(schedule, () => ({ hibernate: false }));
      run(schedule, 150);
      checker.disaster = false;
      expect([schedule.settle(), ...checker.violations]).toEqual([undefined]);
    }
  });
});

it.each(['hibernation', 'an update'] as const)(
  '%s goes on if a quorum has claims that stay',
  (name) => {
    const schedule = withDeletedClaims(1, 3, 1);
    edit(schedule, () => CHANGES[name]);
    run(schedule, 200);
    expect(schedule.settle()).toBeUndefined();
    expect(schedule.checker.violations).toEqual([]);
  },
);
