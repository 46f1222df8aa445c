import { describe, expect, it } from '@jest/globals';
import type { RecoveryObservation } from '../../../../operator/recovery/recovery-observation.ts';
import { recoveryStep } from '../../../../operator/recovery/phases/recovery-step.ts';
import {
  observedCluster,
  diskReport,
  groupOf,
  HASH,
  inReset,
  inventoryOf,
  LINEAGE,
  observationOf,
  NEW_LINEAGE,
  OTHER_HASH,
  planOf,
  reopened,
  spec,
} from '../../../support/operator/recovery-observations.ts';

const approved = (more: object = {}) => spec({ approvedPlanHash: HASH, ...more });

describe('a recovery whose status was lost', () => {
  const lost = (more: Partial<RecoveryObservation>) =>
    observationOf({ spec: approved(), status: {}, ...more });

  it('reverts prepared survivors when none has committed the reset', () => {
    const inventory = inventoryOf([inReset(0, 'PREPARED'), diskReport(1)]);
    const step = recoveryStep(lost({ inventory }));
    expect(step.call).toEqual({ type: 'undo', planHash: HASH, members: [0] });
    const hidden = inventoryOf([inReset(0, 'PREPARED'), undefined]);
    expect(recoveryStep(lost({ inventory: hidden }))).toMatchObject({
      call: undefined,
      finished: false,
      message: `waiting for c-1, which may have committed the reset of plan ${HASH}: it will restart automatically`,
    });
  });

  it('rebuilds the plan from a disk that committed the reset, and continues', () => {
    const inventory = inventoryOf([inReset(0, 'PREPARED'), inReset(1, 'COMMITTED')]);
    const step = recoveryStep(lost({ inventory }));
    expect(step).toMatchObject({ state: 'Resetting', call: { type: 'prepare', members: [0] } });
    expect(step.plan).toMatchObject({
      hash: HASH,
      lineage: LINEAGE,
      newLineage: NEW_LINEAGE,
      survivors: ['c-0', 'c-1'],
      loss: 'not known: the text of the plan was lost after its approval',
    });
  });

  it('warns that a lost survivor may have accepted writes', () => {
    const inventory = inventoryOf([inReset(0, 'COMMITTED'), diskReport(1, { joined: false })]);
    expect(recoveryStep(lost({ inventory })).message).toContain(
      'writes may have been accepted since the reset. A rollback would lose those writes',
    );
  });

  it('completes when the disks show that the plan was executed', () => {
    const inventory = inventoryOf([0, 1, 2].map((ordinal) => reopened(ordinal, [0, 1, 2])));
    const group = groupOf(NEW_LINEAGE, [0, 1, 2]);
    expect(recoveryStep(lost({ inventory, group })).state).toBe('Completed');
    const later = inventoryOf(
      [0, 1, 2].map((one) => diskReport(one, { lineage: `${NEW_LINEAGE}~x` })),
    );
    const other = groupOf(`${NEW_LINEAGE}~x`, [0, 1, 2]);
    expect(recoveryStep(lost({ inventory: later, group: other })).state).toBe('Completed');
  });

  it('does not touch a later plan', () => {
    const lineage = `${NEW_LINEAGE}.${OTHER_HASH}`;
    const reset = { planHash: OTHER_HASH, phase: 'COMMITTED' } as const;
    const inventory = inventoryOf([0, 1].map((one) => diskReport(one, { lineage, reset })));
    const step = recoveryStep(lost({ inventory, spec: approved({ resolution: 'RollBack' }) }));
    expect(step).toMatchObject({ state: 'Rejoining', call: undefined });
  });

  it('does not rebuild a plan from a lineage that only shares a prefix', () => {
    const inventory = inventoryOf([diskReport(0, { lineage: `${NEW_LINEAGE}0` }), diskReport(1)]);
    expect(recoveryStep(lost({ inventory })).state).toBe('Failed');
  });
});

describe.each([undefined, 'c-recovery-0'])(
  'a restored recovery (older one: %s)',
  (olderUnfinished) => {
    const restored = (more: Partial<RecoveryObservation>) =>
      recoveryStep(
        observationOf({ isRestored: true, olderUnfinished, spec: approved(), status: {}, ...more }),
      );
    const UNKNOWN = { state: 'Unknown', finished: true, call: undefined, rejected: undefined };

    it.each([
      spec({}),
      approved(),
      approved({ resolution: 'Reopen' }),
      approved({ resolution: 'RollBack' }),
    ])('has an unknown outcome without its status: %#', (request) => {
      expect(restored({ spec: request })).toMatchObject(UNKNOWN);
      expect(restored({ spec: request, group: groupOf(LINEAGE, [0, 1, 2]) })).toMatchObject(
        UNKNOWN,
      );
    });

    it.each(['Planned', 'Approved', 'Fencing', 'SafetyCopy', 'ReadOnly', 'Rejoining'] as const)(
      'does not apply its plan to older disks in state %s',
      (state) => {
        expect(restored({ status: { ...observationOf().status, state } })).toMatchObject(UNKNOWN);
      },
    );

    it('is Completed if the disks show that', () => {
      const inventory = inventoryOf([0, 1, 2].map((ordinal) => reopened(ordinal, [0, 1, 2])));
      expect(restored({ inventory, group: groupOf(NEW_LINEAGE, [0, 1, 2]) }).state).toBe(
        'Completed',
      );
    });

    it('waits for its survivors, and finishes a reset that their disks have begun', () => {
      const status = { ...observationOf().status, state: 'Resetting' } as const;
      expect(restored({ status, inventory: inventoryOf([undefined, undefined]) })).toMatchObject({
        state: 'Resetting',
        plan: status.plan,
        call: undefined,
      });
      const inventory = inventoryOf([inReset(0, 'PREPARED'), inReset(1, 'COMMITTED')]);
      expect(restored({ status, inventory })).toMatchObject({
        state: 'Resetting',
        call: { members: [0] },
      });
    });
  },
);

describe('a finished or obsolete recovery', () => {
  it.each(['Completed', 'Aborted', 'RolledBack', 'Failed'] as const)('stays %s', (state) => {
    const status = { ...observationOf().status, state, message: 'as it was' };
    const inventory = inventoryOf([inReset(0, 'COMMITTED'), inReset(1, 'PREPARED')]);
    const step = recoveryStep(observationOf({ spec: approved(), status, inventory }));
    expect(step).toMatchObject({ ...status, finished: true, call: undefined });
    expect(step.replicas).toEqual(status.replicas);
  });

  it('fails while an older one is in progress', () => {
    const step = recoveryStep(observationOf({ olderUnfinished: 'c-recovery-0' }));
    expect(step).toMatchObject({ state: 'Failed', call: undefined });
    expect(step.message).toMatch(/^c-recovery-0 is still in progress for the same cluster/);
  });

  it.each<{ what: string; more: Partial<RecoveryObservation> }>([
    { what: 'its state', more: { status: { ...observationOf().status, state: 'SafetyCopy' } } },
    { what: 'a disk', more: { inventory: inventoryOf([inReset(0, 'PREPARED'), diskReport(1)]) } },
  ])('continues beside an older one when $what shows that it has started', ({ more }) => {
    const observation = observationOf({
      spec: approved(),
      olderUnfinished: 'c-recovery-0',
      ...more,
    });
    expect(recoveryStep(observation).call?.type).toBe('prepare');
  });

  it('fails when its cluster was replaced by one of the same name', () => {
    const status = { state: 'SafetyCopy', plan: planOf(2, { clusterID: 'other' }) } as const;
    const other = recoveryStep(observationOf({ spec: approved(), status }));
    expect(other).toMatchObject({ state: 'Failed', call: undefined });
    expect(other.message).toContain('is for cluster ID other, but c now has ID id');
  });
});

describe('the recovery of a paused or hibernating cluster', () => {
  it.each([{ paused: true }, { hibernate: true }])('only reports the next state: %j', (more) => {
    const cluster = observedCluster(more);
    const observation = observationOf({ spec: approved(), cluster });
    const why = 'paused' in more ? 'spec.paused is set' : 'the cluster is hibernating';
    expect(recoveryStep(observation)).toMatchObject({
      state: 'Planned',
      message: `${why}, so no action is taken; next state: Approved`,
      call: undefined,
    });
    const inventory = inventoryOf([inReset(0, 'COMMITTED'), inReset(1, 'COMMITTED')]);
    const status = { ...observation.status, state: 'ReadOnly' } as const;
    const back = approved({ resolution: 'RollBack' });
    const step = recoveryStep({ ...observation, spec: back, status, inventory });
    expect(step).toMatchObject({ state: 'ReadOnly', call: undefined });
  });

  it('can still be planned and aborted', () => {
    const cluster = observedCluster({ paused: true });
    expect(recoveryStep(observationOf({ cluster }))).toMatchObject({ state: 'Planned' });
    const observation = observationOf({ cluster, spec: spec({ resolution: 'Abort' }) });
    expect(recoveryStep(observation)).toMatchObject({ state: 'Aborted' });
  });
});

describe('a plan whose hash is not the approved one', () => {
  it.each(['PREPARED', 'COMMITTED'] as const)('is never executed: %s', (phase) => {
    const options = { hash: OTHER_HASH };
    const inventory = inventoryOf([inReset(0, phase, options), inReset(1, phase, options)]);
    const status = { state: 'Resetting', plan: planOf(2, { hash: OTHER_HASH }) } as const;
    const step = recoveryStep(observationOf({ spec: approved(), status, inventory }));
    expect(step).toMatchObject({ state: 'Failed', call: undefined });
  });
});
