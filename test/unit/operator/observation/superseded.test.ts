// After a recovery the new lineage is active. Its only member is unreachable, and the old majority,
// which was partitioned, is observed again.
import { describe, expect, it } from '@jest/globals';
import { statusOf } from '../../../../operator/cluster/status/status.ts';
import {
  lineageOf,
  withoutSupersededGroup,
} from '../../../../operator/observation/group/lineage.ts';
import type { Observed } from '../../../../operator/observation/observed.ts';
import { plan } from '../../../../operator/cluster/plan/plan.ts';
import * as world from '../../../support/operator/observed.ts';

const OLD = 'root';
const NEW = 'root.c0ffee0123456789';
const recovery: NonNullable<Observed['recovery']> = {
  name: 'c-recovery-1',
  state: 'Rejoining',
  message: '',
  lineage: OLD,
  newLineage: NEW,
};

function seen(more: Partial<Observed> = {}): Observed {
  const report = (ordinal: number) => world.report(ordinal, { lineage: OLD });
  const observation = world.observed(3, {
    status: { clusterID: 'cluster', lineage: { id: NEW, sequence: 1 } },
    group: world.group([world.voter(0, { participating: false }), 1, 2], {
      lineage: OLD,
      leader: 1,
    }),
    recovery,
    pods: [
      world.pod(0, { report: undefined }),
      ...[1, 2].map((ordinal) => world.pod(ordinal, { report: report(ordinal) })),
    ],
    ...more,
  });
  return withoutSupersededGroup(observation, observation.recovery);
}

describe('an old majority that returns while no member of the new lineage responds', () => {
  it("does not cause the removal of the new lineage's member for a corrupt disk", () => {
    const corruption = { incarnation: world.diskOf(0), reason: 'a checksum' };
    const facts = world.facts(`diskCorrupt:0:${world.diskOf(0)}`);
    const pods = seen().pods.map((one) => (one.ordinal === 0 ? { ...one, corruption } : one));
    expect(plan(seen({ pods, facts })).action).toBeUndefined();
  });

  it('does not cause the deletion of the only volume of the new lineage', () => {
    const facts = world.facts('absent:0', 'claimLost:0:claim-0');
    const { pods, claims: all } = seen();
    const claims = all.map((one) => (one.ordinal === 0 ? { ...one, lost: true } : one));
    const group = world.group([1, 2], { lineage: OLD, leader: 1 });
    const nowhere = world.pod(0, { node: undefined, report: undefined });
    const first = plan(seen({ pods: pods.slice(1), claims, facts }));
    const then = plan(seen({ pods: [nowhere, ...pods.slice(1)], claims, facts, group }));
    expect([first.action, then.action]).toEqual([undefined, undefined]);
  });

  it('is not reported as available, even if the status was lost', () => {
    for (const status of [seen().status, { clusterID: 'cluster' }]) {
      const observation = seen({ status });
      const available = statusOf(observation, plan(observation)).conditions.find(
        ({ type }) => type === 'Available',
      );
      expect(available).toMatchObject({ status: 'False' });
    }
  });
});

it('an old majority is active again after an administrator deletes all records of the new lineage', () => {
  const observation = seen({ status: { clusterID: 'cluster' }, recovery: undefined });
  expect(observation.group).toMatchObject({ lineage: OLD });
  expect(lineageOf(observation)).toBe(OLD);
});

it('a group whose recovery was rolled back is active again, whatever the status records', () => {
  const observation = seen({ recovery: { ...recovery, state: 'RolledBack' } });
  expect(observation.group).toMatchObject({ lineage: OLD });
  expect(lineageOf(observation)).toBe(OLD);
});

it('a plan that was rolled back, recreated and executed is active although only the first recovery remains', () => {
  const rolledBack = { ...recovery, state: 'RolledBack' } as const;
  const pods = [0, 1].map((one) => world.pod(one, { report: world.report(one, { lineage: NEW }) }));
  expect(lineageOf(seen({ pods, group: undefined, recovery: rolledBack }))).toBe(NEW);
  // The lineage stays active while all pods are down.
  expect(lineageOf(seen({ pods: [], group: undefined, recovery: rolledBack }))).toBe(NEW);
});
