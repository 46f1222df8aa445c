import { describe, expect, it } from '@jest/globals';
import type { Plan } from '../../operator/cluster/plan/action.ts';
import { plan } from '../../operator/cluster/plan/plan.ts';
import type { Observed } from '../../operator/observation/observed.ts';
import { budget } from '../support/budget.ts';
import { ancestor } from './raft-group.ts';
import { Schedule } from './schedule.ts';

const SEEDS = Array.from({ length: budget({ short: 20, long: 200 }) }, (_, at) => at + 1);
/** Longer than the watermark's interval, so that it records entries that the copies lack. */
const STEPS_AFTER_COPY = 70;
/** Long enough for the commit index to pass the watermark, and for a quarantine to expire. */
const STEPS_UNDECIDED = 250;

type Planner = (observed: Observed) => Plan;

function run(schedule: Schedule, steps: number): void {
  for (let i = 0; i < steps; i++) schedule.step({ syncChance: 1, both: false });
}

/** Puts older copies of two of three disks back. They form a majority while the third is frozen. */
function regress(schedule: Schedule): void {
  const { world, checker } = schedule;
  const disks = [0, 1].flatMap((ordinal) => world.claim(ordinal)?.disk ?? []);
  const copies = disks.map((disk) => ({ ...disk }));
  const { index = 0 } = world.group.committed ?? {};
  run(schedule, STEPS_AFTER_COPY);
  disks.forEach((disk, at) => Object.assign(disk, copies[at]));
  world.group.committed = ancestor(world.group.committed, index);
  for (const { uid } of world.objects.pods) world.group.stop(uid);
  world.frozen.add(world.pod(2)?.uid ?? '');
  checker.disaster = true;
  checker.awaitsDecision = true;
  run(schedule, 20);
  world.frozen.clear();
}

/** Gives the operator a reason to discard the intact disk, or none. */
function provoke({ world }: Schedule, seed: number): void {
  const { spec } = world.objects.cluster ?? {};
  const disk = world.claim(2)?.disk;
  if (spec === undefined || disk === undefined) throw new Error('the cluster does not exist');
  if (seed % 3 === 0) world.patchCluster({ spec: { ...spec, replicas: 1 } });
  if (seed % 3 === 1) {
    disk.corrupt = true;
    world.group.stop(world.pod(2)?.uid ?? '');
  }
}

function undecided(seed: number, planner: Planner) {
  const schedule = new Schedule({ seed, plan: planner, replicas: 3, nodeBound: false });
  expect(schedule.settle()).toBeUndefined();
  regress(schedule);
  const status = () => schedule.world.objects.cluster?.status ?? {};
  const { watermark } = status();
  provoke(schedule, seed);
  for (let step = 0; step < STEPS_UNDECIDED; step++) {
    if (schedule.random.chance(0.01)) schedule.operators[0]?.restart();
    run(schedule, 1);
  }
  return { schedule, status, watermark };
}

describe('after older copies of disks have formed a majority', () => {
  it.each(SEEDS)(
    'the operator keeps all disks until an administrator decides (seed %i)',
    (seed) => {
      const { schedule, status, watermark } = undecided(seed, plan);
      const { world, checker } = schedule;
      expect(checker.violations).toEqual([]);
      expect(world.group.committed?.index).toBeGreaterThan(watermark?.commitIndex ?? Infinity);
      expect(status().watermark).toEqual(watermark);
      expect(schedule.operators[0]?.last?.stalled?.reason).toBe('HistoryConflict');

      checker.awaitsDecision = false;
      world.patchCluster({ acceptHistory: status().historyConflict?.id ?? '' });
      schedule.killChance = 0.2;
      expect(schedule.settle()).toBeUndefined();
      expect(checker.violations).toEqual([]);
      expect(status().watermark?.commitIndex).toBeGreaterThan(watermark?.commitIndex ?? Infinity);
    },
  );

  it('the model detects a planner that forgets the conflict once the log has grown', () => {
    const forgetful: Planner = (observed) =>
      plan({ ...observed, status: { ...observed.status, historyConflict: undefined } });
    const violations = [1, 3, 4].flatMap(
      (seed) => undecided(seed, forgetful).schedule.checker.violations,
    );
    expect(violations).toContain('removePeer before an administrator has chosen a history');
  });
});
