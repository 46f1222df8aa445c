import { describe, expect, it } from '@jest/globals';
import type { MemberState } from '../../../../../operator/api/cluster/cluster-status.ts';
import { plan } from '../../../../../operator/cluster/plan/plan.ts';
import { notReadyFact } from '../../../../../operator/observation/evidence.ts';
import type { Observed } from '../../../../../operator/observation/observed.ts';
import {
  brokenPod,
  emptyReport,
  facts,
  group,
  observed,
  pod,
  report,
  spec,
  statefulSet,
  voter,
} from '../../../../support/operator/observed.ts';

const pending = (ordinal: number) =>
  brokenPod(ordinal, { node: undefined, lacksRoom: true, problem: 'it cannot be scheduled' });
const newMember = (ordinal: number) => pod(ordinal, { report: emptyReport(ordinal) });
const absent = (ordinal: number) => voter(ordinal, { participating: false });
const stop = (replicas: number) => ({ type: 'setReplicas', replicas });

function withoutLeader(voters: number, pods: Observed['pods']): Observed {
  const base = observed(pods.length, { pods, group: undefined });
  const members = Array.from({ length: voters }, (_, at): MemberState => ({
    name: `c-${at}`,
    votes: true,
    role: 'Follower',
    state: 'Pending',
  }));
  return { ...base, status: { ...base.status, members } };
}

describe('a new member that took the node of a restarted voter', () => {
  const displaced = observed(5, {
    spec: spec({ replicas: 5 }),
    group: group([0, 1, absent(2)]),
    pods: [pod(0), pod(1), pending(2), newMember(3), pending(4)],
  });

  it('is stopped', () => {
    expect(plan(displaced).action).toEqual(stop(3));
  });

  it('is stopped during a rolling update, which waits for the voter', () => {
    const pods = displaced.pods.with(0, pod(0, { revision: 'old' }));
    expect(plan({ ...displaced, pods, spec: spec({ replicas: 3 }) }).action).toEqual(stop(3));
  });

  it('is stopped if the group has lost its quorum', () => {
    const pods = [pod(0), pending(1), pending(2), newMember(3), newMember(4)];
    expect(plan(withoutLeader(3, pods)).action).toEqual(stop(3));
  });

  it('stays stopped until the only voter has a node', () => {
    const before = withoutLeader(1, [pending(0), newMember(1), pending(2)]);
    expect(plan(before).action).toEqual(stop(1));
    const after = { ...before, statefulSet: statefulSet(1), pods: [pending(0)] };
    expect(plan(after).action).toBeUndefined();
  });

  it('stays stopped although the other voters would be a quorum of the larger group', () => {
    const five = observed(5, {
      spec: spec({ replicas: 7 }),
      group: group([0, 1, 2, 3, absent(4)]),
      pods: [pod(0), pod(1), pod(2), pod(3), pending(4)],
    });
    expect(plan(five).action).toBeUndefined();
  });

  it('keeps running if it may have become a voter', () => {
    const joining = group([0, 1, absent(2)], { stable: false });
    expect(plan({ ...displaced, group: joining }).action).toBeUndefined();
    const joined = pod(1, { report: report(1) });
    for (const other of [joined, brokenPod(1)]) {
      expect(plan(withoutLeader(1, [pending(0), other, pending(2)])).action).toBeUndefined();
    }
  });

  it('joins if it restores a replaced member', () => {
    const four = observed(5, {
      spec: spec({ replicas: 5 }),
      group: group([0, 1, 2, absent(3)]),
      pods: [pod(0), pod(1), pod(2), pending(3), newMember(4)],
    });
    expect(plan(four).action).toMatchObject({ type: 'addPeer', ordinal: 4 });
  });
});

describe('a rolling update whose pods do not all fit', () => {
  const stuck = observed(5, {
    spec: spec({ replicas: 3 }),
    group: group([0, absent(1), 2, 3, 4]),
    pods: [pod(0, { revision: 'old' }), pending(1), pod(2), pod(3), pod(4)],
    facts: facts(notReadyFact(pending(1))),
  });

  it('lets a scale-down make room', () => {
    expect(plan(stuck).action).toMatchObject({ type: 'changePeers', voters: [0, 1, 2] });
    const base = { ...stuck, group: group([0, absent(1), 2]) };
    const pods = base.pods.with(1, brokenPod(1));
    const overdue = facts(notReadyFact(brokenPod(1)));
    expect(plan({ ...base, pods, facts: overdue }).action).toEqual(stop(3));
  });

  it('keeps all voters while a member is only restarting', () => {
    expect(plan({ ...stuck, facts: facts() }).action).toBeUndefined();
  });
});
