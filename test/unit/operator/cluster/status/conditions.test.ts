import { describe, expect, it } from '@jest/globals';
import type { RecoveryState } from '../../../../../operator/api/atomic-cluster-recovery.ts';
import { plan } from '../../../../../operator/cluster/plan/plan.ts';
import { notReadyFact } from '../../../../../operator/observation/evidence.ts';
import type { Plan } from '../../../../../operator/cluster/plan/action.ts';
import { statusOf } from '../../../../../operator/cluster/status/status.ts';
import type { Observed } from '../../../../../operator/observation/observed.ts';
import { contradictionIn } from '../../../../support/operator/contradictions.ts';
import {
  brokenPod,
  facts,
  observed,
  pod,
  spec,
  statefulSet,
} from '../../../../support/operator/observed.ts';
import { planned } from '../../../../support/operator/planned.ts';

const IDLE: Plan = { requeueAfterMs: 1 };
const LOST: Plan = { ...IDLE, blockedBy: { kind: 'QuorumLost', message: 'c-1 and c-2 are gone' } };

const recovery = (state: RecoveryState, message = 'all is well'): Observed['recovery'] => ({
  name: 'c-recovery-1',
  state,
  message,
  lineage: undefined,
  newLineage: undefined,
});

/** Returns the status without a leader, after the grace period unless the majority is only late. */
function leaderless(state: RecoveryState | undefined, { isLost = true } = {}) {
  const known = facts(...(isLost ? ['noLeader'] : []));
  const seen = observed(3, { group: undefined, recovery: state && recovery(state), facts: known });
  const status = statusOf(seen, plan(seen));
  const problems = (status.problems ?? []).filter(({ kind }) => kind !== 'MemberUnhealthy');
  return { ...status, problems };
}

describe('a cluster', () => {
  const reported = (seen: Observed) => statusOf(seen, plan(seen));
  const stall = (seen: Observed) => planned(seen).stalled?.reason;

  it('has no conditions for unused features and absent problems', () => {
    expect(reported(observed()).problems).toBeUndefined();
    expect(reported(observed()).conditions.map(({ type }) => type)).toEqual([
      'Ready',
      'Available',
      'Reconciling',
      'Stalled',
      'UsersReady',
    ]);
  });

  it.each([LOST, IDLE])('has consistent conditions without its status and a leader: %j', (next) => {
    const status = statusOf(observed(3, { group: undefined, status: {} }), next);
    expect(contradictionIn(status)).toBeUndefined();
    const conditions = status.conditions.filter((one) => one.status !== 'True');
    expect(contradictionIn({ conditions })).toContain('requires');
  });

  it('reports no missing members while only an object is repaired', () => {
    const operation = { type: 'Repair', message: 'the Service is terminating' } as const;
    expect(statusOf(observed(), { ...IDLE, operation }).conditions[0]?.reason).toBe('Repairing');
  });

  it.each([
    ['AwaitingTrust', { secretName: 'members' }],
    ['SecretMissing', {}],
  ] as const)('restarts no member but is not stalled during %s with TLS %j', (reason, tls) => {
    const pods = [0, 1, 2].map((ordinal) => pod(ordinal, { revision: 'old' }));
    const seen = observed(3, { spec: spec({ tls }), certificate: { reason, message: '' }, pods });
    expect(plan(seen).action).toBeUndefined();
    expect(stall(seen)).toBeUndefined();
    expect(contradictionIn(reported(seen))).toBeUndefined();
  });

  it('is stalled by a pod without a node only after ten minutes', () => {
    const pending = brokenPod(2, { lacksRoom: true, problem: 'Insufficient cpu' });
    const after = (heldMs: number) =>
      observed(3, {
        pods: [pod(0), pod(1), pending],
        facts: facts([notReadyFact(pending), { heldMs, observations: 100 }]),
      });
    expect(stall(after(599_000))).toBeUndefined();
    expect(stall(after(600_000))).toBe('PodFailing');
  });
});

it('does not report Hibernated for a group that a paused operator left running', () => {
  const seen = observed();
  const spec = { ...seen.spec, paused: true, hibernate: true };
  const ready = (now: Observed) =>
    statusOf(now, IDLE).conditions.find(({ type }) => type === 'Ready');
  expect(ready({ ...seen, spec })).toMatchObject({ status: 'False', reason: 'Paused' });
  expect(ready({ ...seen, spec, group: undefined })).toMatchObject({ reason: 'Hibernated' });
});

it('is Ready in hibernation only once all pods have stopped', () => {
  const seen = observed(3, { group: undefined });
  const stopping = { ...seen, spec: { ...seen.spec, hibernate: true } };
  const ready = (now: Observed) =>
    statusOf(now, IDLE).conditions.find(({ type }) => type === 'Ready');
  expect(ready(stopping)).toMatchObject({ status: 'False', reason: 'Hibernated' });
  expect(ready({ ...stopping, pods: [] })).toMatchObject({ status: 'True', reason: 'Hibernated' });
});

it('reports Recovering rather than quorum loss for a recovering group with a leader', () => {
  const operation = { type: 'Recover', message: 'c-recovery-1 is ReadOnly: all is well' } as const;
  const ready = (now: Observed) =>
    statusOf(now, { ...IDLE, operation }).conditions.find(({ type }) => type === 'Ready');
  expect(ready(observed())).toMatchObject({ status: 'False', reason: 'Recovering' });
  expect(ready(observed(3, { group: undefined }))).toMatchObject({ reason: 'NoLeader' });
});

it('reports no missing members for a paused cluster with a pending scale-down', () => {
  const seen = observed(5);
  const spec = { ...seen.spec, paused: true, replicas: 3 };
  const ready = statusOf({ ...seen, spec }, IDLE).conditions.find(({ type }) => type === 'Ready');
  expect(ready).toMatchObject({
    status: 'False',
    reason: 'Paused',
    message:
      '5 members are participating, but spec.replicas is 3; remove spec.paused to let the operator continue',
  });
});

describe('the need for a recovery', () => {
  it('is absent unless a majority is known to be lost', () => {
    expect(leaderless(undefined, { isLost: false }).problems).toEqual([]);
  });

  it('has the remedy when a majority is lost and no recovery exists', () => {
    expect(leaderless(undefined).problems).toMatchObject([
      {
        kind: 'QuorumLost',
        remedy: expect.stringContaining('kubectl atomic recover plan c -n demo'),
      },
    ]);
  });

  it.each([
    ['Detected', 'RecoveryRunning'],
    ['Incomplete', 'RecoveryIncomplete'],
    ['Planned', 'RecoveryPlanReady'],
    ['Resetting', 'RecoveryRunning'],
    ['ReadOnly', 'RecoveryReadOnly'],
    ['Rejoining', 'RecoveryRunning'],
  ] as const)('names a recovery that is %s, as does the operation', (state, kind) => {
    for (const isLost of [false, true]) {
      const { problems, operation } = leaderless(state, { isLost });
      const message = `c-recovery-1 is ${state}: all is well`;
      expect(problems.at(-1)).toMatchObject({ kind, message });
      expect(operation).toMatchObject({ type: 'Recover', message });
    }
  });

  it.each(['Completed', 'Aborted', 'RolledBack', 'Failed'] as const)(
    'is cleared by a recovery that is %s, unless the majority is still lost',
    (state) => {
      expect(leaderless(state, { isLost: false }).problems).toEqual([]);
      expect(leaderless(state).problems).toMatchObject([
        { kind: 'QuorumLost', message: expect.stringContaining(`c-recovery-1 is ${state}`) },
      ]);
    },
  );
});

describe.each([false, true])('silent pods (ready: %s)', (ready) => {
  const pods = [0, 1, 2].map((one) =>
    pod(one, { ready, report: undefined, callFailure: 'timeout' }),
  );
  const silent = observed(3, { group: undefined, pods, facts: facts('silent') });
  const after = (before: Observed, seen: Observed): Observed => {
    const status = statusOf(before, plan(before));
    const conditions = status.conditions.map((one) => ({ ...one, lastTransitionTime: '' }));
    return { ...seen, status: { ...status, conditions } };
  };
  const textOf = (seen: Observed) => JSON.stringify(statusOf(seen, plan(seen)));

  it('are not blamed on the network for two minutes after hibernation', () => {
    expect(textOf(silent)).toMatch(/networkPolicy/i);
    const asleep = observed(3, { group: undefined, pods: [], spec: spec({ hibernate: true }) });
    const waking = after(asleep, silent);
    const later = (time: string) => after(waking, { ...silent, now: `2030-01-01T${time}Z` });
    for (const seen of [waking, later('00:01:59')]) {
      expect(textOf(seen)).toContain('"kind":"Waking"');
      expect(textOf(seen)).not.toMatch(/networkPolicy/i);
    }
    expect(textOf(later('00:02:00'))).toMatch(/networkPolicy/i);
  });
});

it('stays Scaling while the StatefulSet controller notices a scale-down', () => {
  const operation = { type: 'ScaleDown', message: '', startedAt: '' };
  const seen = observed(3, {
    status: { ...observed().status, operation },
    statefulSet: statefulSet(3, { updateRevision: undefined }),
  });
  expect(statusOf(seen, plan(seen)).conditions[0]?.reason).toBe('Scaling');
});
