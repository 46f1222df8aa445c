import { describe, expect, it } from '@jest/globals';
import type { RecoveryLook } from '../../../../../operator/recovery/recovery-observation.ts';
import { recoveryStep } from '../../../../../operator/recovery/phases/recovery-step.ts';
import {
  clusterSeen,
  diskReport,
  EXPIRES,
  groupOf,
  HASH,
  inReset,
  inventoryOf,
  LINEAGE,
  lookOf,
  NEW_LINEAGE,
  NOW,
  OTHER_HASH,
  planned,
  planOf,
  replica,
  spec,
} from '../../../../support/operator/recovery-looks.ts';

const approved = (more: object = {}) => spec({ approvedPlanHash: HASH, ...more });

describe('a recovery that nobody has approved', () => {
  it('waits for the grace period', () => {
    const cluster = clusterSeen({ noLeaderForMs: 4_000 });
    const { state, message, plan } = recoveryStep(lookOf({ status: {}, cluster }));
    expect({ state, plan }).toEqual({ state: 'Detected', plan: undefined });
    expect(message).toBe('no leader for 4 s; after 15 s the disks are read');
  });

  it('keeps what it knew when an operator starts anew, which counts from nothing', () => {
    const cluster = clusterSeen({ noLeaderForMs: 0 });
    expect(recoveryStep(lookOf({ cluster })).state).toBe('Planned');
  });

  it('makes a plan that holds for half an hour, and says how to approve it', () => {
    const plan = planOf(2, { needsAcceptMissing: ['c-2'], needsAcceptUnfenced: ['c-2', 'c-3'] });
    const accepts = spec({ acceptUnfenced: ['c-3'] });
    const step = recoveryStep(lookOf({ status: {}, assessment: planned(plan), spec: accepts }));
    expect(step).toMatchObject({ state: 'Planned', plan: { hash: HASH, expiresAt: EXPIRES } });
    expect(step.message).toBe(
      `plan ${HASH} waits for approval until ${EXPIRES}; kubectl atomic recover plan c -n ns tells what it does and how to approve it; it needs acceptMissing: c-2; it needs acceptUnfenced: c-2`,
    );
  });

  it.each([
    { expiresAt: '2026-05-01T10:00:01Z', then: '2026-05-01T10:00:01Z', what: 'holds' },
    { expiresAt: NOW, then: EXPIRES, what: 'has expired' },
  ])('keeps the time of a plan that $what: $expiresAt', ({ expiresAt, then }) => {
    const status = { state: 'Planned', plan: planOf(2, { expiresAt }) } as const;
    expect(recoveryStep(lookOf({ status })).plan?.expiresAt).toBe(then);
  });

  it('drops a plan whose facts have changed, and makes another', () => {
    const assessment = planned(planOf(2, { hash: OTHER_HASH }));
    const stale = recoveryStep(lookOf({ assessment }));
    expect(stale).toMatchObject({ state: 'Stale', plan: undefined });
    const again = recoveryStep(lookOf({ assessment, status: { state: stale.state } }));
    expect(again).toMatchObject({ state: 'Planned', plan: { hash: OTHER_HASH } });
  });

  it.each<{ outcome: RecoveryLook['assessment']['outcome']; state: string; message: string }>([
    {
      outcome: {
        type: 'incomplete',
        message: 'c-2 is Starting',
        losslessAlternatives: ['wait for c-2'],
      },
      state: 'Incomplete',
      message: 'c-2 is Starting; without any loss: wait for c-2',
    },
    { outcome: { type: 'refused', message: 'no' }, state: 'Incomplete', message: 'no' },
    { outcome: { type: 'notNeeded', message: 'there' }, state: 'Inventory', message: 'there' },
  ])('says what stands in the way of a plan: $outcome.type', ({ outcome, ...expected }) => {
    const step = recoveryStep(lookOf({ assessment: { replicas: [], outcome } }));
    expect(step).toMatchObject({ ...expected, plan: undefined, call: undefined, finished: false });
    expect(step.refused).toBe(outcome.type === 'refused' ? 'Rejected' : undefined);
  });

  it.each<{ what: string; more: Partial<RecoveryLook>; message: string }>([
    {
      what: 'the group is back',
      more: { group: groupOf(LINEAGE, [2, 3]) },
      message: 'not needed any more: c-2 leads with a quorum; nothing was changed',
    },
    {
      what: 'a person gives it up',
      more: { spec: spec({ resolution: 'Abort' }) },
      message: 'given up by a person; nothing was changed',
    },
    {
      what: 'the cluster goes away',
      more: { cluster: clusterSeen({ deleting: true }) },
      message: 'the cluster is being deleted; nothing was changed',
    },
  ])('ends when $what', ({ more, message }) => {
    expect(recoveryStep(lookOf(more))).toMatchObject({ state: 'Aborted', message, finished: true });
  });
});

describe('what another recovery has left behind', () => {
  const replicas = [replica(0, 'Read'), replica(1, 'Starting'), replica(2, 'Lost')];
  const assessment = planned(planOf(2), replicas);
  const left = inventoryOf([inReset(0, 'PREPARED', { hash: OTHER_HASH }), undefined, undefined]);

  it('is opened again when it was only prepared', () => {
    const inventory = inventoryOf([inReset(0, 'PREPARED', { hash: OTHER_HASH }), diskReport(1)]);
    const step = recoveryStep(lookOf({ status: {}, inventory }));
    expect(step.state).toBe('Inventory');
    expect(step.call).toEqual({ type: 'undo', planHash: OTHER_HASH, members: [0] });
  });

  it('is left alone while a member that does not answer may have gone over', () => {
    const step = recoveryStep(lookOf({ status: {}, inventory: left, assessment }));
    expect(step).toMatchObject({ state: 'Incomplete', call: undefined });
    expect(step.message).toBe(
      `c-0 is prepared for plan ${OTHER_HASH} of another recovery; waiting for c-1, which may have gone over by plan ${OTHER_HASH}: it starts again by itself, or name it in acceptMissing`,
    );
    const accepted = spec({ acceptMissing: ['c-1'] });
    const after = recoveryStep(lookOf({ status: {}, inventory: left, assessment, spec: accepted }));
    expect(after.call?.type).toBe('undo');
  });

  it('is left to a person when it has gone over', () => {
    const inventory = inventoryOf([inReset(0, 'COMMITTED', { hash: OTHER_HASH }), diskReport(1)]);
    const step = recoveryStep(lookOf({ status: {}, inventory }));
    expect(step).toMatchObject({ state: 'Incomplete', call: undefined });
    expect(step.message).toBe(
      `c-0 has gone over by plan ${OTHER_HASH} of another recovery: go on with that one, or make one with approvedPlanHash ${OTHER_HASH}, and resolution RollBack to go back`,
    );
  });

  it('is no concern when its disk is damaged', () => {
    const damaged = { ...inReset(0, 'PREPARED', { hash: OTHER_HASH }), damage: 'a bit flipped' };
    const inventory = inventoryOf([damaged, diskReport(1)]);
    expect(recoveryStep(lookOf({ inventory })).state).toBe('Planned');
  });
});

describe('an approval', () => {
  it('leads over Approved and Fencing to the first call, if the facts hold in every look', () => {
    const first = recoveryStep(lookOf({ spec: approved() }));
    expect(first).toMatchObject({ state: 'Approved', call: undefined, requeueAfterMs: 500 });
    const status = { ...lookOf().status, state: first.state };
    const second = recoveryStep(lookOf({ spec: approved(), status }));
    expect(second).toMatchObject({ state: 'Fencing', call: undefined });
    const third = recoveryStep(
      lookOf({ spec: approved(), status: { ...status, state: second.state } }),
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

  it.each(['WrongHash', 'Expired', 'NotAccepted'] as const)('is used up: %s', (reason) => {
    const approvalRefusal = { reason, message: 'why' };
    const step = recoveryStep(lookOf({ spec: approved(), approvalRefusal }));
    expect(step).toMatchObject({
      state: 'Failed',
      message: 'why',
      refused: reason,
      call: undefined,
    });
  });

  it('waits for a guard, and does not run out meanwhile', () => {
    const approvalRefusal = { reason: 'ApprovalUnguarded', message: 'no policy' } as const;
    const plan = planOf(2, { expiresAt: NOW });
    const status = { state: 'Planned', plan } as const;
    const step = recoveryStep(lookOf({ spec: approved(), status, approvalRefusal }));
    expect(step).toMatchObject({
      state: 'Planned',
      message: 'no policy',
      refused: 'ApprovalUnguarded',
      finished: false,
      plan: { hash: HASH, expiresAt: EXPIRES },
    });
  });

  it('is not looked at again once it counted', () => {
    const status = { ...lookOf().status, state: 'Approved' } as const;
    const approvalRefusal = { reason: 'Expired', message: 'late' } as const;
    const step = recoveryStep(lookOf({ spec: approved(), status, approvalRefusal }));
    expect(step.state).toBe('Fencing');
  });

  it.each(['Planned', 'Approved', 'Fencing', 'SafetyCopy'] as const)(
    'does not count for other facts, up to the first call: %s',
    (state) => {
      const status = { ...lookOf().status, state };
      const assessment = planned(planOf(2, { hash: OTHER_HASH }));
      const step = recoveryStep(lookOf({ spec: approved(), status, assessment }));
      expect(step).toMatchObject({ state: 'Failed', refused: 'FactsChanged', call: undefined });
      expect(step.message).toBe(
        `the facts are no longer those of plan ${HASH}: now they make plan ${OTHER_HASH}; nothing was changed; an approval counts once: make another recovery`,
      );
    },
  );

  it('waits for a survivor that does not answer', () => {
    const inventory = inventoryOf([diskReport(0), undefined]);
    const step = recoveryStep(lookOf({ spec: approved({ resolution: 'Abort' }), inventory }));
    expect(step).toMatchObject({ state: 'Planned', call: undefined, finished: false });
    expect(step.message).toContain(`waiting for c-1, which may be closed by plan ${HASH}`);
  });

  it.each<{ what: string; more: Partial<RecoveryLook>; message: string }>([
    {
      what: 'a majority is back',
      more: { assessment: { replicas: [], outcome: { type: 'notNeeded', message: '3 of 4' } } },
      message: 'not needed any more: 3 of 4; nothing was changed',
    },
    {
      what: 'there is a leader',
      more: { group: groupOf(LINEAGE, [3]) },
      message: 'not needed any more: c-3 leads with a quorum; nothing was changed',
    },
    {
      what: 'a person gives it up',
      more: { spec: approved({ resolution: 'RollBack' }) },
      message: 'given up by a person; nothing was changed',
    },
  ])('comes to nothing when $what before anything was done', ({ more, message }) => {
    const step = recoveryStep(lookOf({ spec: approved(), ...more }));
    expect(step).toMatchObject({ state: 'Aborted', message, call: undefined });
  });

  it('of a plan that this recovery does not hold leads to nothing', () => {
    const step = recoveryStep(lookOf({ spec: approved(), status: {} }));
    expect(step).toMatchObject({ state: 'Failed', call: undefined, refused: 'WrongHash' });
    expect(step.message).toContain(
      `plan ${HASH} was approved, but this recovery holds no such plan`,
    );
    const status = { state: 'Planned', plan: planOf(2, { hash: OTHER_HASH }) } as const;
    const other = recoveryStep(lookOf({ spec: approved(), status }));
    expect(other.message).toBe(
      `plan ${HASH} was approved, but the plan is ${OTHER_HASH}: nothing is done; make another recovery`,
    );
  });
});
