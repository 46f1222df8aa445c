import { describe, expect, it } from '@jest/globals';
import type { RecoveryLook } from '../../../../operator/recovery/recovery-observation.ts';
import { recoveryStep } from '../../../../operator/recovery/phases/recovery-step.ts';
import {
  clusterSeen,
  diskReport,
  groupOf,
  HASH,
  inReset,
  inventoryOf,
  LINEAGE,
  lookOf,
  NEW_LINEAGE,
  OTHER_HASH,
  planOf,
  reopened,
  spec,
} from '../../../support/operator/recovery-looks.ts';

const approved = (more: object = {}) => spec({ approvedPlanHash: HASH, ...more });

describe('a status that was lost', () => {
  const lost = (more: Partial<RecoveryLook>) => lookOf({ spec: approved(), status: {}, ...more });

  it('leads back when nobody has gone over', () => {
    const inventory = inventoryOf([inReset(0, 'PREPARED'), diskReport(1)]);
    const step = recoveryStep(lost({ inventory }));
    expect(step.call).toEqual({ type: 'undo', planHash: HASH, members: [0] });
    const hidden = inventoryOf([inReset(0, 'PREPARED'), undefined]);
    expect(recoveryStep(lost({ inventory: hidden }))).toMatchObject({
      call: undefined,
      finished: false,
      message: `waiting for c-1, which may have gone over by plan ${HASH}: it starts again by itself`,
    });
  });

  it('leads on when one has gone over: its disk knows the plan', () => {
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

  it('does not hide that a survivor which is gone may have taken writes', () => {
    const inventory = inventoryOf([inReset(0, 'COMMITTED'), diskReport(1, { joined: false })]);
    expect(recoveryStep(lost({ inventory })).message).toContain(
      'it is not known whether writes were taken since, which would be lost with them',
    );
  });

  it('leads to the end of what was done', () => {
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

  it('is not made up from a history whose name only begins alike', () => {
    const inventory = inventoryOf([diskReport(0, { lineage: `${NEW_LINEAGE}0` }), diskReport(1)]);
    expect(recoveryStep(lost({ inventory })).state).toBe('Failed');
  });
});

describe('a recovery that others end', () => {
  it.each(['Completed', 'Aborted', 'RolledBack', 'Failed'] as const)('stays %s', (state) => {
    const status = { ...lookOf().status, state, message: 'as it was' };
    const inventory = inventoryOf([inReset(0, 'COMMITTED'), inReset(1, 'PREPARED')]);
    const step = recoveryStep(lookOf({ spec: approved(), status, inventory, cluster: undefined }));
    expect(step).toMatchObject({ ...status, finished: true, call: undefined });
    expect(step.replicas).toEqual(status.replicas);
  });

  it('stands back for an older one', () => {
    const step = recoveryStep(lookOf({ olderUnfinished: 'c-recovery-0' }));
    expect(step).toMatchObject({ state: 'Failed', call: undefined });
    expect(step.message).toMatch(/^c-recovery-0 of the same cluster is not at its end/);
  });

  it.each<{ what: string; more: Partial<RecoveryLook> }>([
    { what: 'its state', more: { status: { ...lookOf().status, state: 'SafetyCopy' } } },
    { what: 'a disk', more: { inventory: inventoryOf([inReset(0, 'PREPARED'), diskReport(1)]) } },
  ])('goes on beside an older one once it has begun, by $what', ({ more }) => {
    const look = lookOf({ spec: approved(), olderUnfinished: 'c-recovery-0', ...more });
    expect(recoveryStep(look).call?.type).toBe('prepare');
  });

  it('has nothing to do without its cluster, or in another of the same name', () => {
    const gone = recoveryStep(lookOf({ cluster: undefined }));
    expect(gone).toMatchObject({ state: 'Failed', message: 'there is no AtomicCluster c' });
    const status = { state: 'SafetyCopy', plan: planOf(2, { clusterID: 'other' }) } as const;
    const other = recoveryStep(lookOf({ spec: approved(), status }));
    expect(other).toMatchObject({ state: 'Failed', call: undefined });
    expect(other.message).toContain('is of cluster other, and c is id now');
  });
});

describe('a cluster that is to be left alone', () => {
  it.each([{ paused: true }, { hibernate: true }])('is only looked at: %j', (more) => {
    const cluster = clusterSeen(more);
    const look = lookOf({ spec: approved(), cluster });
    const why = 'paused' in more ? 'spec.paused is set' : 'the cluster hibernates';
    expect(recoveryStep(look)).toMatchObject({
      state: 'Planned',
      message: `${why}: nothing is done; next: Approved`,
      call: undefined,
    });
    const inventory = inventoryOf([inReset(0, 'COMMITTED'), inReset(1, 'COMMITTED')]);
    const status = { ...look.status, state: 'ReadOnly' } as const;
    const back = approved({ resolution: 'RollBack' });
    const step = recoveryStep({ ...look, spec: back, status, inventory });
    expect(step).toMatchObject({ state: 'ReadOnly', call: undefined });
  });

  it('may still be planned for, and given up', () => {
    const cluster = clusterSeen({ paused: true });
    expect(recoveryStep(lookOf({ cluster }))).toMatchObject({ state: 'Planned' });
    const look = lookOf({ cluster, spec: spec({ resolution: 'Abort' }) });
    expect(recoveryStep(look)).toMatchObject({ state: 'Aborted' });
  });
});

describe('a plan that does not have the hash that was approved', () => {
  it.each(['PREPARED', 'COMMITTED'] as const)('is never carried out: %s', (phase) => {
    const options = { hash: OTHER_HASH };
    const inventory = inventoryOf([inReset(0, phase, options), inReset(1, phase, options)]);
    const status = { state: 'Resetting', plan: planOf(2, { hash: OTHER_HASH }) } as const;
    const step = recoveryStep(lookOf({ spec: approved(), status, inventory }));
    expect(step).toMatchObject({ state: 'Failed', call: undefined });
  });
});
