import { describe, expect, it } from '@jest/globals';
import type { RecoveryState } from '../../../../../operator/api/atomic-cluster-recovery.ts';
import { CONDITIONS } from '../../../../../operator/api/condition-reasons.ts';
import type { Plan } from '../../../../../operator/cluster/plan/action.ts';
import { conditionsOf } from '../../../../../operator/cluster/status/conditions.ts';
import type { Observed } from '../../../../../operator/observation/observed.ts';
import { observed } from '../../../../support/operator/observed.ts';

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
  conditionsOf(
    observed(3, { group: undefined, recovery: state && recovery(state, message) }),
    plan,
  ).find(({ type }) => type === 'RecoveryRequired');

describe('a cluster', () => {
  it('has every defined condition, each with one of its valid reasons', () => {
    const conditions = conditionsOf(observed(), IDLE);
    expect(conditions.map(({ type }) => type).sort()).toEqual(Object.keys(CONDITIONS).sort());
    for (const { type, reason } of conditions) {
      expect(Object.keys(CONDITIONS[type].reasons)).toContain(reason);
    }
  });
});

it('does not report Hibernated for a group that a paused operator left running', () => {
  const seen = observed();
  const spec = { ...seen.spec, paused: true, hibernate: true };
  const ready = (now: Observed) => conditionsOf(now, IDLE).find(({ type }) => type === 'Ready');
  expect(ready({ ...seen, spec })).toMatchObject({ status: 'False', reason: 'Paused' });
  expect(ready({ ...seen, spec, group: undefined })).toMatchObject({ reason: 'Hibernated' });
});

it('is Ready in hibernation only once all pods have stopped', () => {
  const seen = observed(3, { group: undefined });
  const stopping = { ...seen, spec: { ...seen.spec, hibernate: true } };
  const ready = (now: Observed) => conditionsOf(now, IDLE).find(({ type }) => type === 'Ready');
  expect(ready(stopping)).toMatchObject({ status: 'False', reason: 'Hibernated' });
  expect(ready({ ...stopping, pods: [] })).toMatchObject({ status: 'True', reason: 'Hibernated' });
});

it('reports Recovering rather than quorum loss for a recovering group with a leader', () => {
  const operation = { type: 'Recover', message: 'c-recovery-1 is ReadOnly: all is well' } as const;
  const ready = (now: Observed) =>
    conditionsOf(now, { ...IDLE, operation }).find(({ type }) => type === 'Ready');
  expect(ready(observed())).toMatchObject({ status: 'False', reason: 'Recovering' });
  expect(ready(observed(3, { group: undefined }))).toMatchObject({ reason: 'NoLeader' });
});

it('reports no missing members for a paused cluster with a pending scale-down', () => {
  const seen = observed(5);
  const spec = { ...seen.spec, paused: true, replicas: 3 };
  const ready = conditionsOf({ ...seen, spec }, IDLE).find(({ type }) => type === 'Ready');
  expect(ready).toMatchObject({
    status: 'False',
    reason: 'Paused',
    message: '5 members are participating, 3 are desired',
  });
});

describe('RecoveryRequired', () => {
  it('is False unless a majority is known to be lost', () => {
    expect(required(undefined, { plan: IDLE })).toMatchObject({
      status: 'False',
      reason: 'NotNeeded',
    });
  });

  it('gives the remedy when a majority is lost and no recovery exists', () => {
    expect(required(undefined)).toMatchObject({
      status: 'True',
      reason: 'MajorityLost',
      message: 'restore members, or create a plan: kubectl atomic recover plan c -n demo',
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
      expect(required(state, { plan: IDLE })).toMatchObject({ reason: 'NotNeeded' });
      const after = required(state);
      expect(after).toMatchObject({ status: 'True', reason: 'MajorityLost' });
      expect(after?.message).toContain(`c-recovery-1 is ${state}`);
    },
  );
});
