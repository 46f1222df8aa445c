// After a recovery the history in force is that of its plan. Its only member is away, and the old
// majority, which was cut off, is seen again.
import { describe, expect, it } from '@jest/globals';
import { conditionsOf } from '../../../../operator/cluster/status/conditions.ts';
import { lineageOf, withoutOutlived } from '../../../../operator/observation/lineage.ts';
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
  const looked = world.observed(3, {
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
  return withoutOutlived(looked, looked.recovery);
}

describe('an old majority that comes back while nobody of the new history answers', () => {
  it('does not have the member of the new history removed for a disk that is damaged', () => {
    const damage = { incarnation: world.diskOf(0), reason: 'a checksum' };
    const facts = world.facts(`diskDamaged:0:${world.diskOf(0)}`);
    const pods = seen().pods.map((one) => (one.ordinal === 0 ? { ...one, damage } : one));
    expect(plan(seen({ pods, facts })).action).toBeUndefined();
  });

  it('does not have the only volume of the new history deleted', () => {
    const facts = world.facts('absent:0', 'claimLost:0:claim-0');
    const { pods, claims: all } = seen();
    const claims = all.map((one) => (one.ordinal === 0 ? { ...one, lost: true } : one));
    const group = world.group([1, 2], { lineage: OLD, leader: 1 });
    const nowhere = world.pod(0, { node: undefined, report: undefined });
    const first = plan(seen({ pods: pods.slice(1), claims, facts }));
    const then = plan(seen({ pods: [nowhere, ...pods.slice(1)], claims, facts, group }));
    expect([first.action, then.action]).toEqual([undefined, undefined]);
  });

  it('is no leader that anybody is told of, also when the status was lost', () => {
    for (const status of [seen().status, { clusterID: 'cluster' }]) {
      const looked = seen({ status });
      const available = conditionsOf(looked, plan(looked)).find(({ type }) => type === 'Available');
      expect(available).toMatchObject({ status: 'False' });
    }
  });
});

it('an old majority is in force again when a person has deleted what was noted of the new history', () => {
  const looked = seen({ status: { clusterID: 'cluster' }, recovery: undefined });
  expect(looked.group).toMatchObject({ lineage: OLD });
  expect(lineageOf(looked)).toBe(OLD);
});

it('a group whose recovery was taken back is in force again, whatever was noted meanwhile', () => {
  const looked = seen({ recovery: { ...recovery, state: 'RolledBack' } });
  expect(looked.group).toMatchObject({ lineage: OLD });
  expect(lineageOf(looked)).toBe(OLD);
});

it('a plan that was taken back, made again and carried out is in force, though only the first recovery is left', () => {
  const rolledBack = { ...recovery, state: 'RolledBack' } as const;
  const pods = [0, 1].map((one) => world.pod(one, { report: world.report(one, { lineage: NEW }) }));
  expect(lineageOf(seen({ pods, group: undefined, recovery: rolledBack }))).toBe(NEW);
  // Nor is it forgotten while all are off.
  expect(lineageOf(seen({ pods: [], group: undefined, recovery: rolledBack }))).toBe(NEW);
});
