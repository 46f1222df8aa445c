import { describe, expect, it } from '@jest/globals';
import { plan } from '../../../../../operator/cluster/plan/plan.ts';
import {
  claim,
  emptyReport,
  group,
  observed,
  pod,
  spec,
  statefulSet,
  voter,
} from '../../../../support/operator/observed.ts';

const size = (replicas: number) => ({ spec: spec({ replicas }) });
const guard = { configurationIndex: 10, fence: 1 };
const fresh = (ordinal: number) => pod(ordinal, { report: emptyReport(ordinal) });
const silent = (ordinal: number) => voter(ordinal, { participating: false });
const pods = (...ordinals: readonly number[]) => ordinals.map((ordinal) => pod(ordinal));

describe('growing', () => {
  it('starts the pods first, two at a time', () => {
    expect(plan(observed(1, size(5))).action).toEqual({ type: 'setReplicas', replicas: 3 });
    expect(plan(observed(3, size(4))).action).toEqual({ type: 'setReplicas', replicas: 4 });
  });

  it('adds empty disks in one membership change', () => {
    const seen = { pods: [pod(0), fresh(1), fresh(2)], group: group([0]) };
    const next = plan(observed(3, { ...seen, ...size(3) }));
    expect(next.action).toEqual({ type: 'changePeers', voters: [0, 1, 2], ...guard });
  });

  it('quarantines the data of a former member', () => {
    const next = plan(observed(3, { ...size(3), group: group([0, 1]) }));
    expect(next.action).toEqual({ type: 'joinFresh', ordinal: 2, incarnation: 'disk-2' });
  });

  it('releases a quarantined volume before its member votes', () => {
    const kept = claim(2, { quarantinedAt: '2029-12-31T00:00:00Z' });
    const seen = { pods: [pod(0), pod(1), fresh(2)], group: group([0, 1]) };
    const next = plan(observed(3, { ...size(3), ...seen, claims: [claim(0), claim(1), kept] }));
    expect(next.action).toEqual({ type: 'releaseClaim', ordinal: 2, uid: 'claim-2' });
  });

  it('does not reset a learner that the leader is catching up', () => {
    const seen = {
      group: group([0, 1], { learners: [{ incarnation: 'disk-2', responsive: true }] }),
    };
    expect(plan(observed(3, { ...size(3), ...seen })).action?.type).toBe('addPeer');
  });

  it('waits while the larger group would have no quorum without the new members', () => {
    const next = plan(observed(3, { ...size(5), group: group([0, 1, silent(2)]) }));
    expect(next.action).toBeUndefined();
  });
});

describe('shrinking', () => {
  it('removes members before stopping their pods', () => {
    const next = plan(observed(5, size(1)));
    expect(next.action).toEqual({ type: 'changePeers', voters: [0, 1, 2], ...guard });
    const removed = observed(5, { ...size(3), group: group([0, 1, 2]) });
    expect(plan(removed).action).toEqual({ type: 'setReplicas', replicas: 3 });
  });

  it('transfers leadership to a remaining member', () => {
    const seen = { group: group([0, voter(1, { matchIndex: 200 }), 2], { leader: 2 }) };
    const next = plan(observed(3, { ...size(2), ...seen }));
    expect(next.action).toEqual({ type: 'transferLeader', to: 1 });
  });

  it('removes no member when the remaining ones have no quorum', () => {
    const seen = { group: group([0, silent(1), 2]) };
    const next = plan(observed(3, { ...size(2), ...seen }));
    expect(next.action).toBeUndefined();
    expect(next.operation?.message).toContain(': waiting for c-1 to participate');
  });
});

describe('a gap in the ordinals', () => {
  const gap = { ...size(3), statefulSet: statefulSet(4) };

  it('is filled in the same change that removes the highest member', () => {
    const seen = { group: group([0, 1, 3]), pods: [pod(0), pod(1), fresh(2), pod(3)] };
    const next = plan(observed(4, { ...gap, ...seen }));
    expect(next.action).toEqual({ type: 'changePeers', voters: [0, 1, 2], ...guard });
  });

  it('keeps the only voter until clients can reach its successor', () => {
    const before = { ...size(1), group: group([1], { leader: 1 }), pods: [fresh(0), pod(1)] };
    expect(plan(observed(2, before)).action).toMatchObject({ type: 'addPeer', ordinal: 0 });

    const both = { ...size(1), group: group([0, 1], { leader: 1 }) };
    const waits = plan(observed(2, { ...both, pods: [pod(0, { ready: false }), pod(1)] }));
    expect(waits.action).toBeUndefined();
    expect(waits.operation?.message).toBe('waiting until clients can reach c-0');
    expect(plan(observed(2, both)).action).toEqual({ type: 'transferLeader', to: 0 });
  });

  it('is filled by an empty disk', () => {
    const seen = { group: group([0, 1, 3]), pods: pods(0, 1, 2, 3) };
    expect(plan(observed(4, { ...gap, ...seen })).action?.type).toBe('joinFresh');
  });

  it('transfers leadership first', () => {
    const led = group([0, 1, 3], { leader: 3 });
    const seen = { group: led, pods: [pod(0), pod(1), fresh(2), pod(3)] };
    expect(plan(observed(4, { ...gap, ...seen })).action?.type).toBe('transferLeader');
  });

  it('waits for a quorum of the remaining members', () => {
    const seen = { group: group([0, silent(1), 3]), pods: [pod(0), pod(1), fresh(2), pod(3)] };
    expect(plan(observed(4, { ...gap, ...seen })).action).toBeUndefined();
  });
});

describe('volumes', () => {
  it.each([undefined, '2029-01-01T00:00:00Z'])(
    'of another cluster are not changed, quarantined or not (%s)',
    (quarantinedAt) => {
      const foreign = claim(3, { clusterId: 'other', quarantinedAt });
      const seen = observed(3, { claims: [claim(0), claim(1), claim(2), foreign] });
      expect(plan(seen).action).toBeUndefined();
    },
  );

  const spare = (quarantinedAt: string | undefined) =>
    observed(3, { claims: [claim(0), claim(1), claim(2), claim(3, { quarantinedAt })] });

  it('of removed members are quarantined and deleted after the TTL', () => {
    const target = { ordinal: 3, uid: 'claim-3' };
    expect(plan(spare(undefined)).action).toEqual({ type: 'quarantineClaim', ...target });
    expect(plan(spare('2029-12-31T00:00:00Z')).action).toBeUndefined();
    expect(plan(spare('2029-12-01T00:00:00Z')).action).toEqual({ type: 'deleteClaim', ...target });
  });

  it('of voters are released and never deleted', () => {
    const claims = [claim(0), claim(1), claim(2, { quarantinedAt: '2029-01-01T00:00:00Z' })];
    const next = plan(observed(3, { claims }));
    expect(next.action).toEqual({ type: 'releaseClaim', ordinal: 2, uid: 'claim-2' });
  });
});
