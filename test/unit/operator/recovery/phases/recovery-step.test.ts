import { describe, expect, it } from '@jest/globals';
import type { RecoveryState } from '../../../../../operator/api/atomic-cluster-recovery.ts';
import type { DiskReport } from '../../../../../operator/recovery/inventory/inventory.ts';
import type {
  LastCall,
  RecoveryObservation,
} from '../../../../../operator/recovery/recovery-observation.ts';
import { recoveryStep } from '../../../../../operator/recovery/phases/recovery-step.ts';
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
  planned,
  planOf,
  replica,
  reopened,
  spec,
} from '../../../../support/operator/recovery-observations.ts';

const SHORT_LINEAGE = `${LINEAGE}.${HASH.slice(0, 8)}`;

const approved = (more: object = {}) => spec({ approvedPlanHash: HASH, ...more });
const LOST = [undefined, undefined];

/** Returns an observation of an approved recovery in `state`, with two of four members lost. */
function running(
  state: RecoveryState,
  disks: readonly (DiskReport | undefined)[],
  more: Partial<RecoveryObservation> = {},
): RecoveryObservation {
  const status = { ...observationOf().status, state };
  return observationOf({
    spec: approved(),
    status,
    inventory: inventoryOf([...disks, ...LOST]),
    ...more,
  });
}

const prepared = (ordinal: number): DiskReport => inReset(ordinal, 'PREPARED');
const committed = (ordinal: number): DiskReport => inReset(ordinal, 'COMMITTED');
const closed = (ordinal: number): DiskReport => inReset(ordinal, 'CLOSED');

function lastCallOf(type: LastCall['type'], failure?: LastCall['failure']): LastCall {
  return { type, planHash: HASH, members: [0, 1], failure };
}

const undo = (...members: number[]) => ({ type: 'undo', planHash: HASH, members });

describe('untouched survivors', () => {
  it('fail the recovery when one rejects the prepare call', () => {
    const failure = { member: 'c-1', code: 'EIO', message: 'the disk is corrupt', rejected: true };
    const disks = [diskReport(0), diskReport(1)];
    const observation = running('SafetyCopy', disks, { lastCall: lastCallOf('prepare', failure) });
    expect(recoveryStep(observation)).toMatchObject({
      state: 'Failed',
      call: undefined,
      rejected: 'FactsChanged',
      message: `c-1 rejected plan ${HASH}: the disk is corrupt; an approval can be used only once, so create a new recovery`,
    });
  });
});

describe('prepared survivors', () => {
  it('are called again until all confirm that their safety copies are complete', () => {
    const observation = running('SafetyCopy', [prepared(0), prepared(1)]);
    expect(recoveryStep(observation)).toMatchObject({
      state: 'SafetyCopy',
      call: { type: 'prepare' },
    });
    const failure = { member: 'c-1', code: 'EIO', message: 'disk full', rejected: false };
    const repeated = recoveryStep({ ...observation, lastCall: lastCallOf('prepare', failure) });
    expect(repeated).toMatchObject({ state: 'SafetyCopy', call: { members: [0, 1] } });
    expect(repeated.message).toBe(
      'taking c-0, c-1 out of service and making a safety copy of the data; c-1: disk full',
    );
    const on = recoveryStep({ ...observation, lastCall: lastCallOf('prepare') });
    expect(on).toMatchObject({ state: 'Resetting', call: { type: 'commit', members: [0, 1] } });
  });

  it('do not commit while one is unresponsive, even after a successful prepare', () => {
    const lastCall = lastCallOf('prepare');
    const step = recoveryStep(running('SafetyCopy', [prepared(0), undefined], { lastCall }));
    expect(step).toMatchObject({ state: 'SafetyCopy', call: undefined });
    expect(step.message).toBe(
      'c-0 stays out of service until c-1 responds: it will restart automatically',
    );
  });

  it.each<{ what: string; more: Partial<RecoveryObservation>; state: string; message: string }>([
    {
      what: 'a server rejects the plan',
      more: {
        lastCall: lastCallOf('prepare', {
          member: 'c-1',
          code: 'ESTALE',
          message: 'it has moved',
          rejected: true,
        }),
      },
      state: 'Stale',
      message: `c-1 rejected plan ${HASH}: it has moved`,
    },
    {
      what: 'the old lineage has a leader',
      more: { group: groupOf(LINEAGE, [2, 3]) },
      state: 'SafetyCopy',
      message: 'no longer needed: c-2 is the leader and has a quorum; reverting c-0, c-1',
    },
    {
      what: 'a majority is available',
      more: { assessment: { replicas: [], outcome: { type: 'notNeeded', message: '3 of 4' } } },
      state: 'SafetyCopy',
      message: 'no longer needed: 3 of 4; reverting c-0, c-1',
    },
    {
      what: 'an administrator aborts',
      more: { spec: approved({ resolution: 'Abort' }) },
      state: 'SafetyCopy',
      message: 'aborted by an administrator; reverting c-0, c-1',
    },
    {
      what: 'the cluster is deleted',
      more: { cluster: observedCluster({ deleting: true }) },
      state: 'SafetyCopy',
      message: 'the cluster is being deleted; reverting c-0, c-1',
    },
    {
      what: 'another member has a newer log',
      more: { assessment: planned(planOf(2, { hash: OTHER_HASH, leader: 'c-1' })) },
      state: 'Stale',
      message: `the observed state no longer matches plan ${HASH}: the current plan would be ${OTHER_HASH}`,
    },
    {
      what: 'another acceptance is needed',
      more: { assessment: planned(planOf(2, { hash: OTHER_HASH, needsAcceptUnfenced: ['c-2'] })) },
      state: 'Stale',
      message: `the observed state no longer matches plan ${HASH}: the current plan would be ${OTHER_HASH}`,
    },
  ])('are reverted when $what', ({ more, state, message }) => {
    const disks = [prepared(0), prepared(1)];
    const step = recoveryStep(
      running('SafetyCopy', disks, { lastCall: lastCallOf('prepare'), ...more }),
    );
    expect(step).toMatchObject({ state, message, call: undo(0, 1) });
  });

  it('are reverted when another survivor loses its disk, and the reason is kept', () => {
    const replicas = [replica(0, 'Read'), replica(1, 'Lost')];
    const outcome = { type: 'incomplete', message: 'no', losslessAlternatives: [] } as const;
    const observation = running('SafetyCopy', [prepared(0), undefined], {
      assessment: { replicas, outcome },
    });
    const step = recoveryStep(observation);
    const message = 'the disk of c-1 can no longer be used';
    expect(step).toMatchObject({ state: 'Stale', message, call: undo(0) });
    const status = { ...observation.status, state: step.state, message: step.message };
    const again = recoveryStep({ ...observation, status });
    expect(again).toMatchObject({ state: 'Stale', message, call: undo(0) });
    const inventory = inventoryOf([diskReport(0), undefined, ...LOST]);
    expect(recoveryStep({ ...observation, status, inventory })).toMatchObject({
      state: 'Failed',
      finished: true,
      call: undefined,
      message: `${message}; an approval can be used only once, so create a new recovery`,
    });
  });

  it('continue when other members come and go without newer data', () => {
    const disks = [prepared(0), prepared(1)];
    const assessment = planned(planOf(2, { hash: OTHER_HASH }));
    const observation = running('SafetyCopy', disks, {
      assessment,
      lastCall: lastCallOf('prepare'),
    });
    expect(recoveryStep(observation).call?.type).toBe('commit');
    const first = running('SafetyCopy', [prepared(0), diskReport(1)], { assessment });
    expect(recoveryStep(first)).toMatchObject({ state: 'Stale', call: undo(0) });
  });

  it('are not reverted when their disk is corrupt', () => {
    const disks = [{ ...prepared(0), corruption: 'a bit flipped' }, prepared(1)];
    const step = recoveryStep(running('SafetyCopy', disks));
    expect(step).toMatchObject({ state: 'Stale', call: undo(1) });
    expect(step.message).toBe('the disk of c-0 can no longer be used');
  });
});

describe('survivors of which some have committed the reset', () => {
  it('all commit, one after the other if necessary', () => {
    const observation = running('Resetting', [committed(0), prepared(1)]);
    const asked = recoveryStep(observation);
    expect(asked).toMatchObject({ state: 'Resetting', call: { type: 'prepare', members: [1] } });
    const lastCall = { ...lastCallOf('prepare'), members: [1] };
    const step = recoveryStep({ ...observation, lastCall });
    expect(step).toMatchObject({ state: 'Resetting', call: { type: 'commit', members: [1] } });
    expect(step.message).toBe(`c-1 must still commit the reset to ${SHORT_LINEAGE}`);
  });

  it('wait for an unresponsive one and keep the state that was reached', () => {
    const step = recoveryStep(running('ReadOnly', [committed(0), undefined]));
    expect(step).toMatchObject({ state: 'ReadOnly', call: undefined });
    expect(step.message).toBe(
      `waiting for c-1: every survivor must commit the reset to ${SHORT_LINEAGE}; it will restart automatically`,
    );
  });

  it('report that it is too late for Abort', () => {
    const observation = running('Resetting', [committed(0), undefined]);
    const step = recoveryStep({ ...observation, spec: approved({ resolution: 'Abort' }) });
    expect(step.message).toMatch(
      /too late for Abort, because survivors have committed the reset: set spec.resolution to RollBack instead$/,
    );
  });

  it.each<{ what: string; disk: DiskReport | undefined; message: string }>([
    {
      what: 'empty',
      disk: diskReport(1, { joined: false, lineage: '' }),
      message: 'the disk of c-1 is gone',
    },
    {
      what: 'corrupt',
      disk: diskReport(1, { corruption: 'a bit flipped' }),
      message: 'the disk of c-1: a bit flipped',
    },
    {
      what: 'in the old lineage',
      disk: diskReport(1),
      message: 'c-1 does not have the new lineage',
    },
  ])('wait for an administrator when one is $what', ({ disk, message }) => {
    const step = recoveryStep(running('Resetting', [committed(0), disk]));
    expect(step).toMatchObject({ state: 'Resetting', call: undefined, finished: false });
    expect(step.message).toBe(
      `${message}: plan ${HASH} cannot be completed. You can roll back without data loss. ` +
        'To return to the data from before the recovery, set spec.resolution: RollBack',
    );
  });

  it('fail the recovery when the cluster is deleted', () => {
    const cluster = observedCluster({ deleting: true });
    const step = recoveryStep(running('ReadOnly', [committed(0), committed(1)], { cluster }));
    expect(step).toMatchObject({ state: 'Failed', call: undefined });
  });
});

describe('a group in its new lineage', () => {
  const disks = [committed(0), committed(1)];
  const group = groupOf(NEW_LINEAGE, [0, 1]);
  const hashes = (one: string, other: string, at = 100) =>
    groupOf(NEW_LINEAGE, [0, 1], {
      voters: [
        { ordinal: 0, participating: true, stateHash: { hash: one, index: 100 } },
        { ordinal: 1, participating: true, stateHash: { hash: other, index: at } },
      ],
    });

  it('is verified when the state hashes match, even at different indexes', () => {
    const seen = { group: hashes('a', 'a', 99) };
    expect(recoveryStep(running('Verifying', disks, seen)).state).toBe('ReadOnly');
  });

  it.each<{ what: string; seen: RecoveryObservation['group']; message: string }>([
    {
      what: 'there is no leader',
      seen: undefined,
      message: `waiting for a leader in lineage ${SHORT_LINEAGE}`,
    },
    {
      what: 'the leader is in the old lineage',
      seen: groupOf(LINEAGE, [0, 1]),
      message: `waiting for a leader in lineage ${SHORT_LINEAGE}`,
    },
    {
      what: 'the leader is not a survivor',
      seen: { ...group, leader: 3 },
      message: `waiting for a leader in lineage ${SHORT_LINEAGE}`,
    },
    {
      what: 'a survivor is not participating',
      seen: groupOf(NEW_LINEAGE, [0], {}),
      message: 'waiting for c-1 to participate',
    },
    {
      what: 'the kept log is not fully committed',
      seen: { ...group, commitIndex: 99 },
      message: 'waiting for index 100 to be committed; the commit index is 99',
    },
    {
      what: 'a survivor has applied fewer entries',
      seen: hashes('a', 'b', 99),
      message: 'waiting for c-0 and c-1 to apply the same entries: they are at index 100 and 99',
    },
    {
      what: 'the state hashes differ',
      seen: hashes('a', 'b'),
      message:
        'c-0 and c-1 hold different counters at index 100. Set spec.resolution to RollBack. Then create a new recovery with only one of these members in spec.survivors',
    },
  ])('is neither verified nor reopened while $what', ({ seen, message }) => {
    const both = { group: seen, spec: approved({ resolution: 'Reopen', reopen: 'Automatic' }) };
    for (const [from, to] of [
      ['Resetting', 'Verifying'],
      ['ReadOnly', 'ReadOnly'],
    ] as const) {
      const step = recoveryStep(running(from, disks, both));
      expect(step).toMatchObject({ state: to, message, call: undefined });
    }
  });

  it('stays read-only until an administrator decides', () => {
    const step = recoveryStep(running('Verifying', disks, { group: hashes('a', 'a') }));
    expect(step).toMatchObject({ state: 'ReadOnly', call: undefined, requeueAfterMs: 2_000 });
    expect(step.message).toBe(
      'c-0, c-1 can serve reads, but writes are disabled. Check the data. Then run ' +
        'kubectl atomic recover reopen c -n ns to enable writes, which is final, or ' +
        'kubectl atomic recover rollback c -n ns to undo the recovery',
    );
    expect(recoveryStep(running('ReadOnly', disks, { group }))).toMatchObject({ call: undefined });
  });

  it('reports members that returned with data that the plan gave up', () => {
    const inventory = inventoryOf([...disks, diskReport(2), undefined]);
    const step = recoveryStep(running('ReadOnly', disks, { group, inventory }));
    expect(step.message).toContain('c-2 came back with all their data. A rollback keeps that data');
  });

  it.each([{ resolution: 'Reopen' }, { reopen: 'Automatic' }])('enables writes: %j', (more) => {
    const observation = running('ReadOnly', disks, { group, spec: approved(more) });
    const call = { type: 'reopen', planHash: HASH, members: [0, 1] };
    expect(recoveryStep(observation)).toMatchObject({ state: 'Reopened', call });
  });
});

describe('a group with automatic reopening', () => {
  it('stays read-only after an Abort that came too late', () => {
    const both = approved({ reopen: 'Automatic', resolution: 'Abort' });
    const group = groupOf(NEW_LINEAGE, [0, 1]);
    const observation = running('ReadOnly', [committed(0), committed(1)], { group, spec: both });
    expect(recoveryStep(observation)).toMatchObject({ state: 'ReadOnly', call: undefined });
  });
});

describe('a rollback', () => {
  const back = { spec: approved({ resolution: 'RollBack' }) };
  const superseded = diskReport(2, { supersededBy: NEW_LINEAGE });

  it('closes all survivors before it restores any', () => {
    const one = recoveryStep(running('ReadOnly', [committed(0), closed(1)], back));
    const close = { type: 'close', planHash: HASH, members: [0] };
    expect(one).toMatchObject({
      state: 'ReadOnly',
      message: 'rolling back: taking c-0 out of service',
      call: close,
    });
    const other = recoveryStep(running('ReadOnly', [closed(0), closed(1)], back));
    expect(other).toMatchObject({ state: 'ReadOnly', call: undo(0, 1) });
    expect(other.message).toBe('rolling back: restoring the previous data on c-0, c-1');
  });

  it('waits for an unresponsive survivor', () => {
    const step = recoveryStep(running('ReadOnly', [committed(0), undefined], back));
    expect(step).toMatchObject({ state: 'ReadOnly', call: undefined });
    expect(step.message).toMatch(
      /^rolling back: waiting for c-1, which must be taken out of service too/,
    );
  });

  it('reverts a prepared survivor first, while the closed one still marks the rollback', () => {
    const step = recoveryStep(running('Resetting', [closed(0), prepared(1)], back));
    expect(step).toMatchObject({ state: 'ReadOnly', call: undo(1) });
  });

  it('continues once a disk is closed, even if the resolution changes', () => {
    const observation = running('ReadOnly', [closed(0), diskReport(1)]);
    const step = recoveryStep({ ...observation, spec: approved({ resolution: 'Reopen' }) });
    expect(step.call).toEqual(undo(0));
  });

  it('readmits only the members that the new lineage superseded', () => {
    const other = diskReport(3, { supersededBy: `${LINEAGE}.${OTHER_HASH}` });
    const inventory = inventoryOf([closed(0), closed(1), superseded, other]);
    expect(recoveryStep(running('ReadOnly', [], { ...back, inventory })).call).toEqual(
      undo(0, 1, 2),
    );
    const left = inventoryOf([diskReport(0), diskReport(1), superseded, other]);
    const last = recoveryStep(running('ReadOnly', [], { inventory: left }));
    expect(last.call).toEqual(undo(2));
  });

  it.each(['Verifying', 'ReadOnly', 'Resetting'] as const)(
    'is complete when all survivors are restored: %s',
    (state) => {
      const step = recoveryStep(running(state, [diskReport(0), diskReport(1)], back));
      expect(step).toMatchObject({ state: 'RolledBack', call: undefined, finished: true });
      expect(step.message).toBe(
        `plan ${HASH} was rolled back, and the previous history (lineage ${LINEAGE}) is active ` +
          `again on c-0, c-1; if the majority is still missing, create a new recovery`,
      );
    },
  );

  it.each<{ what: string; state: RecoveryState; disks: readonly DiskReport[] }>([
    { what: 'shown by a disk', state: 'ReadOnly', disks: [reopened(0), committed(1)] },
    { what: 'recorded in the status', state: 'Reopened', disks: [committed(0), committed(1)] },
  ])('is rejected after a reopen that is $what', ({ state, disks }) => {
    const step = recoveryStep(running(state, disks, back));
    expect(step).toMatchObject({ state: 'Reopened', call: { type: 'reopen' } });
    expect(step.message).toMatch(/; too late for RollBack: writes may have been accepted$/);
  });
});

describe('a reopened group', () => {
  const both = [reopened(0), reopened(1)];
  const joined = inventoryOf([...both, reopened(2)]);
  const whole = groupOf(NEW_LINEAGE, [0, 1, 2]);

  it('waits for a survivor that may still have to be reopened', () => {
    const step = recoveryStep(running('Reopened', [reopened(0), undefined]));
    expect(step).toMatchObject({ state: 'Reopened', call: undefined });
    expect(step.message).toBe('waiting for c-1, which may still have to be reopened');
  });

  it('grows back to its desired size', () => {
    const group = groupOf(NEW_LINEAGE, [0, 1]);
    const step = recoveryStep(running('Reopened', both, { group }));
    expect(step).toMatchObject({ state: 'Rejoining', finished: false });
    expect(step.message).toBe('2 of 3 members are participating; the others rejoin one at a time');
    const last = recoveryStep(running('Rejoining', [], { group: whole, inventory: joined }));
    expect(last).toMatchObject({ state: 'Completed', finished: true });
    expect(last.message).toBe(`3 members are participating in lineage ${SHORT_LINEAGE}`);
  });

  it('is not complete while a voter has no disk report', () => {
    const inventory = inventoryOf([...both, undefined]);
    const step = recoveryStep(running('Rejoining', [], { group: whole, inventory }));
    expect(step.state).toBe('Rejoining');
  });

  it('fails the recovery when it loses its majority again', () => {
    const observation = running('Rejoining', both);
    expect(recoveryStep(observation)).toMatchObject({ state: 'Failed', finished: true });
    const cluster = observedCluster({ noLeaderForMs: 14_000 });
    expect(recoveryStep({ ...observation, cluster })).toMatchObject({ state: 'Rejoining' });
  });

  it('reports the remedy for a survivor that was closed in the meantime', () => {
    const step = recoveryStep(running('Reopened', [reopened(0), closed(1)]));
    expect(step).toMatchObject({ state: 'Failed', call: undefined });
    expect(step.message).toMatch(
      /^c-1 began a rollback while other survivors may have accepted writes/,
    );
  });
});
