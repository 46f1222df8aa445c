import { describe, expect, it } from '@jest/globals';
import type { RecoveryState } from '../../../../../operator/api/atomic-cluster-recovery.ts';
import { plan } from '../../../../../operator/cluster/plan/plan.ts';
import { notReadyFact } from '../../../../../operator/observation/evidence.ts';
import type { Plan } from '../../../../../operator/cluster/plan/action.ts';
import { conditionsAndProgress } from '../../../../../operator/cluster/status/conditions.ts';
import type { Observed } from '../../../../../operator/observation/observed.ts';
import { contradictionIn } from '../../../../support/operator/contradictions.ts';
import { brokenPod, facts, observed, pod, spec } from '../../../../support/operator/observed.ts';

const IDLE: Plan = { requeueAfterMs: 1 };
const LOST: Plan = { ...IDLE, stalled: { reason: 'QuorumLost', message: 'c-1 and c-2 are gone' } };

const recovery = (state: RecoveryState, message = 'all is well'): Observed['recovery'] => ({
  name: 'c-recovery-1',
  state,
  message,
  lineage: undefined,
  newLineage: undefined,
});

const required = (
  state: RecoveryState | undefined,
  { plan = LOST, message }: { readonly plan?: Plan; readonly message?: string } = {},
): { readonly status: string; readonly reason: string; readonly message: string } | undefined =>
  conditionsAndProgress(
    observed(3, { group: undefined, recovery: state && recovery(state, message) }),
    plan,
  ).conditions.find(({ type }) => type === 'RecoveryRequired');

describe('a cluster', () => {
  const planned = (seen: Observed) => conditionsAndProgress(seen, plan(seen)).conditions;
  const stall = (seen: Observed) => plan(seen).stalled?.reason;

  it('has no conditions for unused features and absent problems', () => {
    expect(planned(observed()).map(({ type }) => type)).toEqual([
      'Ready',
      'Available',
      'Degraded',
      'Reconciling',
      'Stalled',
      'DataIntact',
      'StorageReady',
      'SpreadDegraded',
      'UsersReady',
    ]);
  });

  it.each([LOST, IDLE])('has consistent conditions without its status and a leader: %j', (next) => {
    const conditions = conditionsAndProgress(
      observed(3, { group: undefined, status: {} }),
      next,
    ).conditions;
    expect(contradictionIn(conditions)).toBeUndefined();
    const others = conditions.filter(({ status }) => status !== 'True');
    expect(contradictionIn(others)).toContain('requires');
  });

  it('reports no missing members while only an object is repaired', () => {
    const operation = { type: 'Repair', message: 'the Service is terminating' } as const;
    expect(conditionsAndProgress(observed(), { ...IDLE, operation }).conditions[0]?.reason).toBe(
      'Repairing',
    );
  });

  it.each([
    ['AwaitingTrust', { secretName: 'members' }],
    ['SecretMissing', {}],
  ] as const)('restarts no member but is not stalled during %s with TLS %j', (reason, tls) => {
    const pods = [0, 1, 2].map((ordinal) => pod(ordinal, { revision: 'old' }));
    const seen = observed(3, { spec: spec({ tls }), certificate: { reason, message: '' }, pods });
    expect(plan(seen).action).toBeUndefined();
    expect(stall(seen)).toBeUndefined();
    expect(contradictionIn(planned(seen))).toBeUndefined();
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
    conditionsAndProgress(now, IDLE).conditions.find(({ type }) => type === 'Ready');
  expect(ready({ ...seen, spec })).toMatchObject({ status: 'False', reason: 'Paused' });
  expect(ready({ ...seen, spec, group: undefined })).toMatchObject({ reason: 'Hibernated' });
});

it('is Ready in hibernation only once all pods have stopped', () => {
  const seen = observed(3, { group: undefined });
  const stopping = { ...seen, spec: { ...seen.spec, hibernate: true } };
  const ready = (now: Observed) =>
    conditionsAndProgress(now, IDLE).conditions.find(({ type }) => type === 'Ready');
  expect(ready(stopping)).toMatchObject({ status: 'False', reason: 'Hibernated' });
  expect(ready({ ...stopping, pods: [] })).toMatchObject({ status: 'True', reason: 'Hibernated' });
});

it('reports Recovering rather than quorum loss for a recovering group with a leader', () => {
  const operation = { type: 'Recover', message: 'c-recovery-1 is ReadOnly: all is well' } as const;
  const ready = (now: Observed) =>
    conditionsAndProgress(now, { ...IDLE, operation }).conditions.find(
      ({ type }) => type === 'Ready',
    );
  expect(ready(observed())).toMatchObject({ status: 'False', reason: 'Recovering' });
  expect(ready(observed(3, { group: undefined }))).toMatchObject({ reason: 'NoLeader' });
});

it('reports no missing members for a paused cluster with a pending scale-down', () => {
  const seen = observed(5);
  const spec = { ...seen.spec, paused: true, replicas: 3 };
  const ready = conditionsAndProgress({ ...seen, spec }, IDLE).conditions.find(
    ({ type }) => type === 'Ready',
  );
  expect(ready).toMatchObject({
    status: 'False',
    reason: 'Paused',
    message:
      '5 members are participating, but spec.replicas is 3; remove spec.paused to let the operator continue',
  });
});

describe('RecoveryRequired', () => {
  it('is absent unless a majority is known to be lost', () => {
    expect(required(undefined, { plan: IDLE })).toBeUndefined();
  });

  it('gives the remedy when a majority is lost and no recovery exists', () => {
    expect(required(undefined)).toMatchObject({
      status: 'True',
      reason: 'MajorityLost',
      message:
        'a majority of the members is unavailable. Bring them back, or create a recovery plan: ' +
        'kubectl atomic recover plan c -n demo',
    });
  });

  it.each([
    ['Detected', 'Planning'],
    ['Incomplete', 'Incomplete'],
    ['Planned', 'PlanReady'],
    ['Resetting', 'Running'],
    ['ReadOnly', 'ReadOnly'],
    ['Rejoining', 'Running'],
  ] as const)('names a recovery that is %s', (state, reason) => {
    for (const plan of [IDLE, LOST]) {
      expect(required(state, { plan })).toMatchObject({
        status: 'True',
        reason,
        message: `c-recovery-1 is ${state}: all is well`,
      });
    }
  });

  it.each(['Completed', 'Aborted', 'RolledBack', 'Failed'] as const)(
    'is cleared by a recovery that is %s, unless the majority is still lost',
    (state) => {
      expect(required(state, { plan: IDLE })).toBeUndefined();
      const after = required(state);
      expect(after).toMatchObject({ status: 'True', reason: 'MajorityLost' });
      expect(after?.message).toContain(`c-recovery-1 is ${state}`);
    },
  );
});
