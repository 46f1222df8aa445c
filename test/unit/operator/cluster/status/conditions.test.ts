import { describe, expect, it } from '@jest/globals';
import {
  RECOVERY_STATES,
  type RecoveryState,
} from '../../../../../operator/api/atomic-cluster-recovery.ts';
import { CONDITIONS } from '../../../../../operator/api/condition-reasons.ts';
import type { Plan } from '../../../../../operator/cluster/plan/action.ts';
import { conditionsOf } from '../../../../../operator/cluster/status/conditions.ts';
import type { Observed } from '../../../../../operator/observation/observed.ts';
import { observed } from '../../../../support/operator/observed.ts';

const WELL: Plan = { requeueAfterMs: 1 };
const LOST: Plan = { ...WELL, stalled: { reason: 'QuorumLost', message: 'c-1 and c-2 are gone' } };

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
  it('has every condition that the registry knows, each with a reason of its own', () => {
    const conditions = conditionsOf(observed(), WELL);
    expect(conditions.map(({ type }) => type).sort()).toEqual(Object.keys(CONDITIONS).sort());
    for (const { type, reason } of conditions) {
      expect(Object.keys(CONDITIONS[type].reasons)).toContain(reason);
    }
  });
});

it('does not call a group hibernated that a paused operator has left running', () => {
  const seen = observed();
  const spec = { ...seen.spec, paused: true, hibernate: true };
  const ready = (now: Observed) => conditionsOf(now, WELL).find(({ type }) => type === 'Ready');
  expect(ready({ ...seen, spec })).toMatchObject({ status: 'True', reason: 'Paused' });
  expect(ready({ ...seen, spec, group: undefined })).toMatchObject({ reason: 'Hibernated' });
});

it('says that a group with a leader is being recovered, and not that its majority is lost', () => {
  const operation = { type: 'Recover', message: 'c-recovery-1 is ReadOnly: all is well' } as const;
  const ready = (now: Observed) =>
    conditionsOf(now, { ...WELL, operation }).find(({ type }) => type === 'Ready');
  expect(ready(observed())).toMatchObject({ status: 'False', reason: 'Recovering' });
  expect(ready(observed(3, { group: undefined }))).toMatchObject({ reason: 'NoLeader' });
});

it('says of a paused cluster that is to be smaller that nobody is missing', () => {
  const seen = observed(5);
  const spec = { ...seen.spec, paused: true, replicas: 3 };
  const ready = conditionsOf({ ...seen, spec }, WELL).find(({ type }) => type === 'Ready');
  expect(ready).toMatchObject({
    status: 'False',
    reason: 'Paused',
    message: '5 members take part, spec asks for 3',
  });
});

describe('RecoveryRequired', () => {
  it('is not as long as no majority is known to be lost', () => {
    expect(required(undefined, { plan: WELL })).toMatchObject({
      status: 'False',
      reason: 'NotNeeded',
    });
  });

  it('says what to do when a majority is lost and nobody recovers it', () => {
    expect(required(undefined)).toMatchObject({
      status: 'True',
      reason: 'MajorityLost',
      message: 'bring members back, or make a plan: kubectl atomic recover plan c -n demo',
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
    for (const plan of [WELL, LOST]) {
      expect(required(state, { plan })).toMatchObject({
        status: 'True',
        reason,
        message: `c-recovery-1 is ${state}: all is well`,
      });
    }
  });

  it.each(['Completed', 'Aborted', 'RolledBack', 'Failed'] as const)(
    'ends with a recovery that is %s, unless the majority is lost still',
    (state) => {
      expect(required(state, { plan: WELL })).toMatchObject({ reason: 'NotNeeded' });
      const after = required(state);
      expect(after).toMatchObject({ status: 'True', reason: 'MajorityLost' });
      expect(after?.message).toContain(`c-recovery-1 is ${state}`);
    },
  );

  it('keeps within what the API takes, whatever a recovery tells', () => {
    for (const state of Object.keys(RECOVERY_STATES) as RecoveryState[]) {
      const { message = '' } = required(state, { message: 'x'.repeat(4_096) }) ?? {};
      expect(message.length).toBeLessThanOrEqual(4_096);
    }
  });
});
