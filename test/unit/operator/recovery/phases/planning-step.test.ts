import { describe, expect, it } from '@jest/globals';
import type { RecoveryObservation } from '../../../../../operator/recovery/recovery-observation.ts';
import { recoveryStep } from '../../../../../operator/recovery/phases/recovery-step.ts';
import {
  observedCluster,
  diskReport,
  EXPIRES,
  groupOf,
  HASH,
  inReset,
  inventoryOf,
  LINEAGE,
  observationOf,
  NEW_LINEAGE,
  NOW,
  OTHER_HASH,
  planned,
  planOf,
  replica,
  spec,
} from '../../../../support/operator/recovery-observations.ts';

const approved = (more: object = {}) => spec({ approvedPlanHash: HASH, ...more });

describe('a recovery without an approval', () => {
  it('waits for the grace period', () => {
    const cluster = observedCluster({ noLeaderForMs: 4_000 });
    const { state, message, plan } = recoveryStep(observationOf({ status: {}, cluster }));
    expect({ state, plan }).toEqual({ state: 'Detected', plan: undefined });
    expect(message).toBe('no leader for 4 s; the disks will be read after 15 s');
  });

  it('keeps its plan when a restarted operator counts the grace period from zero', () => {
    const cluster = observedCluster({ noLeaderForMs: 0 });
    expect(recoveryStep(observationOf({ cluster })).state).toBe('Planned');
  });

  it('creates a plan that is valid for half an hour, and says how to approve it', () => {
    const plan = planOf(2, { needsAcceptMissing: ['c-2'], needsAcceptUnfenced: ['c-2', 'c-3'] });
    const accepts = spec({ acceptUnfenced: ['c-3'] });
    const step = recoveryStep(
      observationOf({ status: {}, assessment: planned(plan), spec: accepts }),
    );
    expect(step).toMatchObject({ state: 'Planned', plan: { hash: HASH, expiresAt: EXPIRES } });
    expect(step.message).toBe(
      `plan ${HASH} is waiting for approval until ${EXPIRES}. Run kubectl atomic recover plan c -n ns to review it and see how to approve it. You must accept the loss of data that only missing members hold (acceptMissing: c-2). You must accept that members outside the plan may still serve clients (acceptUnfenced: c-2)`,
    );
  });

  it.each([
    { expiresAt: '2026-05-01T10:00:01Z', then: '2026-05-01T10:00:01Z', what: 'expires' },
    { expiresAt: NOW, then: EXPIRES, what: 'expired' },
  ])(
    'renews the expiry time only after it has passed: a plan that $what at $expiresAt',
    ({ expiresAt, then }) => {
      const status = { state: 'Planned', plan: planOf(2, { expiresAt }) } as const;
      expect(recoveryStep(observationOf({ status })).plan?.expiresAt).toBe(then);
    },
  );

  it('replaces the plan when the observed state changes', () => {
    const assessment = planned(planOf(2, { hash: OTHER_HASH }));
    const stale = recoveryStep(observationOf({ assessment }));
    expect(stale).toMatchObject({ state: 'Stale', plan: undefined });
    const again = recoveryStep(observationOf({ assessment, status: { state: stale.state } }));
    expect(again).toMatchObject({ state: 'Planned', plan: { hash: OTHER_HASH } });
  });

  it.each<{
    outcome: RecoveryObservation['assessment']['outcome'];
    state: string;
    message: string;
    losslessAlternatives?: string[];
  }>([
    {
      outcome: {
        type: 'incomplete',
        message: 'c-2 is Starting',
        losslessAlternatives: ['wait for c-2'],
      },
      state: 'Incomplete',
      message: 'c-2 is Starting',
      losslessAlternatives: ['wait for c-2'],
    },
    { outcome: { type: 'rejected', message: 'no' }, state: 'Incomplete', message: 'no' },
    { outcome: { type: 'notNeeded', message: 'there' }, state: 'Inventory', message: 'there' },
  ])('reports why there is no plan: $outcome.type', ({ outcome, ...expected }) => {
    const step = recoveryStep(observationOf({ assessment: { replicas: [], outcome } }));
    expect(step).toMatchObject({ ...expected, plan: undefined, call: undefined, finished: false });
    expect(step.rejected).toBe(outcome.type === 'rejected' ? 'Rejected' : undefined);
  });

  it.each<{ what: string; more: Partial<RecoveryObservation>; message: string }>([
    {
      what: 'the group has a leader again',
      more: { group: groupOf(LINEAGE, [2, 3]) },
      message: 'no longer needed: c-2 is the leader and has a quorum; nothing was changed',
    },
    {
      what: 'an administrator aborts it',
      more: { spec: spec({ resolution: 'Abort' }) },
      message: 'aborted by an administrator; nothing was changed',
    },
    {
      what: 'the cluster is deleted',
      more: { cluster: observedCluster({ deleting: true }) },
      message: 'the cluster is being deleted; nothing was changed',
    },
  ])('ends when $what', ({ more, message }) => {
    expect(recoveryStep(observationOf(more))).toMatchObject({
      state: 'Aborted',
      message,
      finished: true,
    });
  });
});

describe('a reset left unfinished by another recovery', () => {
  const replicas = [replica(0, 'Read'), replica(1, 'Starting'), replica(2, 'Lost')];
  const assessment = planned(planOf(2), replicas);
  const left = inventoryOf([inReset(0, 'PREPARED', { hash: OTHER_HASH }), undefined, undefined]);

  it('is reverted if it was only prepared', () => {
    const inventory = inventoryOf([inReset(0, 'PREPARED', { hash: OTHER_HASH }), diskReport(1)]);
    const step = recoveryStep(observationOf({ status: {}, inventory }));
    expect(step.state).toBe('Inventory');
    expect(step.call).toEqual({ type: 'undo', planHash: OTHER_HASH, members: [0] });
  });

  it('is not reverted while an unresponsive member may have committed it', () => {
    const step = recoveryStep(observationOf({ status: {}, inventory: left, assessment }));
    expect(step).toMatchObject({ state: 'Incomplete', call: undefined });
    expect(step.message).toBe(
      `c-0 is prepared for plan ${OTHER_HASH} of another recovery; waiting for c-1, which may have committed the reset of plan ${OTHER_HASH}: it will restart automatically. To give up a missing member and the data that only it holds, list it in spec.acceptMissing`,
    );
    const accepted = spec({ acceptMissing: ['c-1'] });
    const after = recoveryStep(
      observationOf({ status: {}, inventory: left, assessment, spec: accepted }),
    );
    expect(after.call?.type).toBe('undo');
  });

  it('is left to an administrator once it is committed', () => {
    const inventory = inventoryOf([inReset(0, 'COMMITTED', { hash: OTHER_HASH }), diskReport(1)]);
    const step = recoveryStep(observationOf({ status: {}, inventory }));
    expect(step).toMatchObject({ state: 'Incomplete', call: undefined });
    expect(step.message).toBe(
      `c-0 has committed the reset of plan ${OTHER_HASH} from another recovery. Continue that recovery, or create a recovery with spec.approvedPlanHash: ${OTHER_HASH}. To undo the reset, also set spec.resolution: RollBack`,
    );
  });

  it('is ignored on a corrupt disk', () => {
    const corrupt = {
      ...inReset(0, 'PREPARED', { hash: OTHER_HASH }),
      corruption: 'a bit flipped',
    };
    const inventory = inventoryOf([corrupt, diskReport(1)]);
    expect(recoveryStep(observationOf({ inventory })).state).toBe('Planned');
  });
});

describe('an approval', () => {
  it('leads through Approved and Fencing to the prepare call while the plan still matches', () => {
    const first = recoveryStep(observationOf({ spec: approved() }));
    expect(first).toMatchObject({ state: 'Approved', call: undefined, requeueAfterMs: 500 });
    const status = { ...observationOf().status, state: first.state };
    const second = recoveryStep(observationOf({ spec: approved(), status }));
    expect(second).toMatchObject({ state: 'Fencing', call: undefined });
    const third = recoveryStep(
      observationOf({ spec: approved(), status: { ...status, state: second.state } }),
    );
    expect(third).toMatchObject({ state: 'SafetyCopy', call: { type: 'prepare', planHash: HASH } });
    if (third.call?.type !== 'prepare') throw new Error('not a prepare');
    expect(third.call.requests.map(({ ordinal }) => ordinal)).toEqual([0, 1]);
    expect(third.call.requests[1]).toEqual({
      ordinal: 1,
      planHash: HASH,
      peerId: 'c-1.ns.svc:8100:0:0',
      term: 4,
      newPeers: ['c-0.ns.svc:8100:0:0', 'c-1.ns.svc:8100:0:0'],
      lineage: NEW_LINEAGE,
      expectedLineage: LINEAGE,
      expectedIncarnation: 'disk-1',
      expectedLastLog: { term: 3, index: 100 },
      lastLog: { term: 3, index: 100 },
    });
  });

  it.each(['WrongHash', 'Expired', 'NotAccepted'] as const)(
    'fails the recovery when it is rejected as %s',
    (reason) => {
      const approvalRejection = { reason, message: 'why' };
      const step = recoveryStep(observationOf({ spec: approved(), approvalRejection }));
      expect(step).toMatchObject({
        state: 'Failed',
        message: 'why',
        rejected: reason,
        call: undefined,
      });
    },
  );

  it('waits for the guard policy without expiring', () => {
    const approvalRejection = { reason: 'ApprovalUnguarded', message: 'no policy' } as const;
    const plan = planOf(2, { expiresAt: NOW });
    const status = { state: 'Planned', plan } as const;
    const step = recoveryStep(observationOf({ spec: approved(), status, approvalRejection }));
    expect(step).toMatchObject({
      state: 'Planned',
      message: 'no policy',
      rejected: 'ApprovalUnguarded',
      finished: false,
      plan: { hash: HASH, expiresAt: EXPIRES },
    });
  });

  it('is not validated again once it was accepted', () => {
    const status = { ...observationOf().status, state: 'Approved' } as const;
    const approvalRejection = { reason: 'Expired', message: 'late' } as const;
    const step = recoveryStep(observationOf({ spec: approved(), status, approvalRejection }));
    expect(step.state).toBe('Fencing');
  });

  it.each(['Planned', 'Approved', 'Fencing', 'SafetyCopy'] as const)(
    'is invalid if the observed state changes before the first call: %s',
    (state) => {
      const status = { ...observationOf().status, state };
      const assessment = planned(planOf(2, { hash: OTHER_HASH }));
      const step = recoveryStep(observationOf({ spec: approved(), status, assessment }));
      expect(step).toMatchObject({ state: 'Failed', rejected: 'FactsChanged', call: undefined });
      expect(step.message).toBe(
        `the observed state no longer matches plan ${HASH}: the current plan would be ${OTHER_HASH}; nothing was changed; an approval can be used only once, so create a new recovery`,
      );
    },
  );

  it('waits for an unresponsive survivor', () => {
    const inventory = inventoryOf([diskReport(0), undefined]);
    const step = recoveryStep(
      observationOf({ spec: approved({ resolution: 'Abort' }), inventory }),
    );
    expect(step).toMatchObject({ state: 'Planned', call: undefined, finished: false });
    expect(step.message).toContain(
      `waiting for c-1 to respond, because the operator must check whether plan ${HASH} has already started there`,
    );
  });

  it.each<{ what: string; more: Partial<RecoveryObservation>; message: string }>([
    {
      what: 'a majority is back',
      more: { assessment: { replicas: [], outcome: { type: 'notNeeded', message: '3 of 4' } } },
      message: 'no longer needed: 3 of 4; nothing was changed',
    },
    {
      what: 'there is a leader',
      more: { group: groupOf(LINEAGE, [3]) },
      message: 'no longer needed: c-3 is the leader and has a quorum; nothing was changed',
    },
    {
      what: 'an administrator aborts',
      more: { spec: approved({ resolution: 'RollBack' }) },
      message: 'aborted by an administrator; nothing was changed',
    },
  ])('is aborted when $what before the first call', ({ more, message }) => {
    const step = recoveryStep(observationOf({ spec: approved(), ...more }));
    expect(step).toMatchObject({ state: 'Aborted', message, call: undefined });
  });

  it('fails the recovery when the status has no such plan', () => {
    const step = recoveryStep(observationOf({ spec: approved(), status: {} }));
    expect(step).toMatchObject({ state: 'Failed', call: undefined, rejected: 'WrongHash' });
    expect(step.message).toContain(`plan ${HASH} was approved, but this recovery has no such plan`);
    const status = { state: 'Planned', plan: planOf(2, { hash: OTHER_HASH }) } as const;
    const other = recoveryStep(observationOf({ spec: approved(), status }));
    expect(other.message).toBe(
      `plan ${HASH} was approved, but the current plan is ${OTHER_HASH}; no action is taken; create a new recovery`,
    );
  });
});
