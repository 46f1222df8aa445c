import { describe, expect, it } from '@jest/globals';
import { conditionOf } from '../../operator/api/conditions/condition.ts';
import { DEADLINE_MINUTES } from '../../operator/api/conditions/stall-rules.ts';
import { plan } from '../../operator/cluster/plan/plan.ts';
import { budget } from '../support/budget.ts';
import { edit, OPERATIONS } from './correction.ts';
import { injectFault, loseDiskOf } from './faults.ts';
import { Schedule } from './schedule.ts';
import { FAULTY_TEMPLATES } from './templates.ts';

const DEADLINE_SECONDS = DEADLINE_MINUTES.step * 60;
/** Includes the steps that are still possible before the cluster is stuck. */
const STALLED_WITHIN_SECONDS = DEADLINE_SECONDS + 240;
const SEEDS = Array.from({ length: budget({ short: 10, long: 300 }) }, (_, at) => at + 1);

function newCluster(seed = 1): Schedule {
  return new Schedule({ seed, plan, replicas: 3, nodeBound: seed % 2 === 0, unattended: true });
}

function runningCluster(seed = 1): Schedule {
  const schedule = newCluster(seed);
  expect(schedule.settle()).toBeUndefined();
  return schedule;
}

/** Runs the cluster, and returns every stall that it has reported meanwhile. */
function stallsDuring(schedule: Schedule, seconds: number): readonly string[] {
  const stalls = new Set<string>();
  for (let second = 0; second < seconds; second++) {
    schedule.step({ syncChance: 1, both: false });
    const { stalled } = schedule;
    if (stalled !== undefined) stalls.add(`${stalled.reason}: ${stalled.message}`);
  }
  expect(schedule.checker.violations).toEqual([]);
  return [...stalls];
}

function isReady({ world }: Schedule): boolean {
  return conditionOf(world.objects.cluster?.status, 'Ready')?.status === 'True';
}

function freezeMember({ world }: Schedule): void {
  world.frozen.add(world.pod(2)?.uid ?? '');
}

describe('a cluster that cannot progress becomes Stalled', () => {
  it.each(SEEDS)('after random faults that nobody repairs, seed %i', (seed) => {
    const schedule = seed % 3 === 0 ? newCluster(seed) : runningCluster(seed);
    for (let faults = 0; faults < 6; faults++) {
      injectFault(schedule);
      stallsDuring(schedule, schedule.random.integer(0, 10));
    }
    edit(schedule, () => ({ paused: false }));
    stallsDuring(schedule, STALLED_WITHIN_SECONDS);
    const { status } = schedule.world.objects.cluster ?? {};
    // Every retry of a rejected expansion is reported as work by the model.
    const isReported = isReady(schedule) || stallsDuring(schedule, 3).length > 0;
    expect(isReported ? undefined : status).toBeUndefined();
  });

  it.each(Object.keys(FAULTY_TEMPLATES))('if it is created with the template %s', (version) => {
    const schedule = newCluster();
    edit(schedule, () => ({ version }));
    stallsDuring(schedule, STALLED_WITHIN_SECONDS);
    expect(schedule.stalled).toBeDefined();
  });

  it('although the operator keeps restarting, and only until the repair', () => {
    const schedule = runningCluster();
    freezeMember(schedule);
    for (let minute = 0; minute <= DEADLINE_MINUTES.step; minute++) {
      schedule.operators[0]?.restart();
      stallsDuring(schedule, 60);
    }
    expect(schedule.stalled?.message).toMatch(/^no progress for 15 minutes: .*c-2.*NetworkPolicy/);
    schedule.world.frozen.clear();
    expect(schedule.settle()).toBeUndefined();
    expect(schedule.world.objects.cluster?.status.progress).toBeUndefined();
  });

  it('again after a change of the spec, but only after a whole deadline', () => {
    const schedule = runningCluster();
    freezeMember(schedule);
    expect(stallsDuring(schedule, STALLED_WITHIN_SECONDS)).not.toEqual([]);
    edit(schedule, () => ({ allowAnonymous: true }));
    expect(stallsDuring(schedule, DEADLINE_SECONDS - 1)).toEqual([]);
    expect(stallsDuring(schedule, 10)).not.toEqual([]);
  });

  it('without a deadline if an administrator must replace a disk', () => {
    const schedule = runningCluster();
    edit(schedule, ({ storage }) => ({ storage: { ...storage, onMemberDiskLoss: 'Manual' } }));
    loseDiskOf(schedule, 1);
    expect(stallsDuring(schedule, 60)).toEqual([expect.stringMatching(/^ActionRequired.*Replace/)]);
  });
});

describe('a cluster that needs no administrator is never Stalled', () => {
  const operations = Object.entries(OPERATIONS).filter(([name]) => name !== 'rollback');

  it.each(operations)('during the operation %s, while the operator is killed', (name, start) => {
    for (const seed of SEEDS.slice(0, SEEDS.length / 5)) {
      const schedule = name === 'create' ? newCluster(seed) : runningCluster(seed);
      schedule.killChance = 0.05;
      start(schedule);
      expect(stallsDuring(schedule, 200)).toEqual([]);
      expect(isReady(schedule)).toBe(true);
    }
  });

  it.each([280, 1_000])(
    'during a long rolling update with minReadySeconds %i',
    (minReadySeconds) => {
      const schedule = runningCluster();
      edit(schedule, () => ({ replicas: 5 }));
      schedule.settle();
      edit(schedule, ({ updateStrategy }) => ({
        version: 'v2',
        updateStrategy: { ...updateStrategy, minReadySeconds },
      }));
      expect(stallsDuring(schedule, DEADLINE_SECONDS + 60)).toEqual([]);
      expect(isReady(schedule)).toBe(false);
      expect(stallsDuring(schedule, 4 * minReadySeconds)).toEqual([]);
      expect(isReady(schedule)).toBe(true);
    },
  );

  it('if a member returns after ten minutes', () => {
    const schedule = runningCluster();
    freezeMember(schedule);
    expect(stallsDuring(schedule, 600)).toEqual([]);
    schedule.world.frozen.clear();
    expect(stallsDuring(schedule, 600)).toEqual([]);
  });

  it('during or after a long pause', () => {
    const schedule = runningCluster();
    edit(schedule, () => ({ paused: true, replicas: 5 }));
    expect(stallsDuring(schedule, STALLED_WITHIN_SECONDS)).toEqual([]);
    edit(schedule, () => ({ paused: false }));
    expect(stallsDuring(schedule, 100)).toEqual([]);
  });

  it.each([2, 5, 8, 11])(
    'if the operator is down for long, %i seconds into an update',
    (seconds) => {
      const schedule = runningCluster();
      OPERATIONS.roll(schedule);
      stallsDuring(schedule, seconds);
      for (let second = 0; second < STALLED_WITHIN_SECONDS; second++) schedule.world.step();
      schedule.operators[0]?.restart();
      expect(stallsDuring(schedule, 100)).toEqual([]);
    },
  );

  describe.each([
    ['new', newCluster],
    ['running', runningCluster],
  ])('once the spec of a %s cluster is corrected', (_, create) => {
    it.each(Object.keys(FAULTY_TEMPLATES))('from the template %s', (version) => {
      const schedule = create();
      edit(schedule, () => ({ version }));
      stallsDuring(schedule, 150);
      edit(schedule, ({ updateStrategy }) => ({
        version: 'v3',
        updateStrategy: { ...updateStrategy, canaryDeadline: '120s' },
      }));
      expect(stallsDuring(schedule, 400)).toEqual([]);
      expect(isReady(schedule)).toBe(true);
    });
  });
});
