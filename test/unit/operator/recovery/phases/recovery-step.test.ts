import { describe, expect, it } from '@jest/globals';
import type { RecoveryState } from '../../../../../operator/api/atomic-cluster-recovery.ts';
import type { DiskReport } from '../../../../../operator/recovery/inventory/inventory.ts';
import type {
  LastCall,
  RecoveryLook,
} from '../../../../../operator/recovery/recovery-observation.ts';
import { recoveryStep } from '../../../../../operator/recovery/phases/recovery-step.ts';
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
  planned,
  planOf,
  replica,
  reopened,
  spec,
} from '../../../../support/operator/recovery-looks.ts';

const approved = (more: object = {}) => spec({ approvedPlanHash: HASH, ...more });
const LOST = [undefined, undefined];

/** Of four members two are left: what is on their disks, and how far the recovery was. */
function running(
  state: RecoveryState,
  disks: readonly (DiskReport | undefined)[],
  more: Partial<RecoveryLook> = {},
): RecoveryLook {
  const status = { ...lookOf().status, state };
  return lookOf({ spec: approved(), status, inventory: inventoryOf([...disks, ...LOST]), ...more });
}

const prepared = (ordinal: number): DiskReport => inReset(ordinal, 'PREPARED');
const committed = (ordinal: number): DiskReport => inReset(ordinal, 'COMMITTED');
const closed = (ordinal: number): DiskReport => inReset(ordinal, 'CLOSED');

function answered(type: LastCall['type'], failure?: LastCall['failure']): LastCall {
  return { type, planHash: HASH, members: [0, 1], failure };
}

const undo = (...members: number[]) => ({ type: 'undo', planHash: HASH, members });

describe('survivors that are untouched', () => {
  it('end the recovery when one refuses: its disk is not what was approved', () => {
    const failure = { member: 'c-1', code: 'EIO', message: 'it is damaged', refused: true };
    const disks = [diskReport(0), diskReport(1)];
    const look = running('SafetyCopy', disks, { lastCall: answered('prepare', failure) });
    expect(recoveryStep(look)).toMatchObject({
      state: 'Failed',
      call: undefined,
      refused: 'FactsChanged',
      message: `c-1 refuses plan ${HASH}: it is damaged; an approval counts once: make another recovery`,
    });
  });
});

describe('survivors that are prepared', () => {
  it('are asked again until all have answered, for only then their copies are whole', () => {
    const look = running('SafetyCopy', [prepared(0), prepared(1)]);
    expect(recoveryStep(look)).toMatchObject({ state: 'SafetyCopy', call: { type: 'prepare' } });
    const failure = { member: 'c-1', code: 'EIO', message: 'no room', refused: false };
    const repeated = recoveryStep({ ...look, lastCall: answered('prepare', failure) });
    expect(repeated).toMatchObject({ state: 'SafetyCopy', call: { members: [0, 1] } });
    expect(repeated.message).toBe('closing and copying c-0, c-1; c-1: no room');
    const on = recoveryStep({ ...look, lastCall: answered('prepare') });
    expect(on).toMatchObject({ state: 'Resetting', call: { type: 'commit', members: [0, 1] } });
  });

  it('do not go over while one does not answer, whatever was answered before', () => {
    const lastCall = answered('prepare');
    const step = recoveryStep(running('SafetyCopy', [prepared(0), undefined], { lastCall }));
    expect(step).toMatchObject({ state: 'SafetyCopy', call: undefined });
    expect(step.message).toBe('c-0 stays closed until c-1 answers: it starts again by itself');
  });

  it.each<{ what: string; more: Partial<RecoveryLook>; state: string; message: string }>([
    {
      what: 'a server refuses',
      more: {
        lastCall: answered('prepare', {
          member: 'c-1',
          code: 'ESTALE',
          message: 'it has moved',
          refused: true,
        }),
      },
      state: 'Stale',
      message: `c-1 refuses plan ${HASH}: it has moved`,
    },
    {
      what: 'others of the old history lead',
      more: { group: groupOf(LINEAGE, [2, 3]) },
      state: 'SafetyCopy',
      message: 'not needed any more: c-2 leads with a quorum; opening c-0, c-1 again',
    },
    {
      what: 'a majority is there',
      more: { assessment: { replicas: [], outcome: { type: 'notNeeded', message: '3 of 4' } } },
      state: 'SafetyCopy',
      message: 'not needed any more: 3 of 4; opening c-0, c-1 again',
    },
    {
      what: 'a person gives up',
      more: { spec: approved({ resolution: 'Abort' }) },
      state: 'SafetyCopy',
      message: 'given up by a person; opening c-0, c-1 again',
    },
    {
      what: 'the cluster goes away',
      more: { cluster: clusterSeen({ deleting: true }) },
      state: 'SafetyCopy',
      message: 'the cluster is being deleted; opening c-0, c-1 again',
    },
    {
      what: 'another member holds more',
      more: { assessment: planned(planOf(2, { hash: OTHER_HASH, leader: 'c-1' })) },
      state: 'Stale',
      message: `the facts are no longer those of plan ${HASH}: now they make plan ${OTHER_HASH}`,
    },
    {
      what: 'another acceptance is needed',
      more: { assessment: planned(planOf(2, { hash: OTHER_HASH, needsAcceptUnfenced: ['c-2'] })) },
      state: 'Stale',
      message: `the facts are no longer those of plan ${HASH}: now they make plan ${OTHER_HASH}`,
    },
  ])('are opened again when $what', ({ more, state, message }) => {
    const disks = [prepared(0), prepared(1)];
    const step = recoveryStep(
      running('SafetyCopy', disks, { lastCall: answered('prepare'), ...more }),
    );
    expect(step).toMatchObject({ state, message, call: undo(0, 1) });
  });

  it('are opened again when the disk of another is gone, and the reason stays', () => {
    const replicas = [replica(0, 'Read'), replica(1, 'Lost')];
    const outcome = { type: 'incomplete', message: 'no', losslessAlternatives: [] } as const;
    const look = running('SafetyCopy', [prepared(0), undefined], {
      assessment: { replicas, outcome },
    });
    const step = recoveryStep(look);
    const message = 'the disk of c-1 cannot be used any more';
    expect(step).toMatchObject({ state: 'Stale', message, call: undo(0) });
    const status = { ...look.status, state: step.state, message: step.message };
    const again = recoveryStep({ ...look, status });
    expect(again).toMatchObject({ state: 'Stale', message, call: undo(0) });
    const inventory = inventoryOf([diskReport(0), undefined, ...LOST]);
    expect(recoveryStep({ ...look, status, inventory })).toMatchObject({
      state: 'Failed',
      finished: true,
      call: undefined,
      message: `${message}; an approval counts once: make another recovery`,
    });
  });

  it('go on when others come and go, as long as they hold nothing more', () => {
    const disks = [prepared(0), prepared(1)];
    const assessment = planned(planOf(2, { hash: OTHER_HASH }));
    const look = running('SafetyCopy', disks, { assessment, lastCall: answered('prepare') });
    expect(recoveryStep(look).call?.type).toBe('commit');
    const first = running('SafetyCopy', [prepared(0), diskReport(1)], { assessment });
    expect(recoveryStep(first)).toMatchObject({ state: 'Stale', call: undo(0) });
  });

  it('are left as they are when their disk is damaged', () => {
    const disks = [{ ...prepared(0), damage: 'a bit flipped' }, prepared(1)];
    const step = recoveryStep(running('SafetyCopy', disks));
    expect(step).toMatchObject({ state: 'Stale', call: undo(1) });
    expect(step.message).toBe('the disk of c-0 cannot be used any more');
  });
});

describe('survivors of which some have gone over', () => {
  it('all go over, if need be one after the other', () => {
    const look = running('Resetting', [committed(0), prepared(1)]);
    const asked = recoveryStep(look);
    expect(asked).toMatchObject({ state: 'Resetting', call: { type: 'prepare', members: [1] } });
    const lastCall = { ...answered('prepare'), members: [1] };
    const step = recoveryStep({ ...look, lastCall });
    expect(step).toMatchObject({ state: 'Resetting', call: { type: 'commit', members: [1] } });
    expect(step.message).toBe(`c-1 must still go over to ${NEW_LINEAGE}`);
  });

  it('are waited for, and what was reached stays', () => {
    const step = recoveryStep(running('ReadOnly', [committed(0), undefined]));
    expect(step).toMatchObject({ state: 'ReadOnly', call: undefined });
    expect(step.message).toBe(
      `waiting for c-1: every survivor must have gone over to ${NEW_LINEAGE}; it starts again by itself`,
    );
  });

  it('go on although it is too late for Abort', () => {
    const look = running('Resetting', [committed(0), undefined]);
    const step = recoveryStep({ ...look, spec: approved({ resolution: 'Abort' }) });
    expect(step.message).toMatch(
      /; too late for Abort, survivors have gone over: RollBack goes back$/,
    );
  });

  it.each<{ what: string; disk: DiskReport | undefined; message: string }>([
    {
      what: 'empty',
      disk: diskReport(1, { joined: false, lineage: '' }),
      message: 'the disk of c-1 is gone',
    },
    {
      what: 'damaged',
      disk: diskReport(1, { damage: 'a bit flipped' }),
      message: 'the disk of c-1: a bit flipped',
    },
    { what: 'back', disk: diskReport(1), message: 'c-1 is not in the new history' },
  ])('leave it to a person when one is $what', ({ disk, message }) => {
    const step = recoveryStep(running('Resetting', [committed(0), disk]));
    expect(step).toMatchObject({ state: 'Resetting', call: undefined, finished: false });
    expect(step.message).toBe(
      `${message}: plan ${HASH} cannot be completed; resolution RollBack brings history ${LINEAGE} back, and loses nothing`,
    );
  });

  it('end with the cluster', () => {
    const cluster = clusterSeen({ deleting: true });
    const step = recoveryStep(running('ReadOnly', [committed(0), committed(1)], { cluster }));
    expect(step).toMatchObject({ state: 'Failed', call: undefined });
  });
});

describe('a group in its new history', () => {
  const disks = [committed(0), committed(1)];
  const group = groupOf(NEW_LINEAGE, [0, 1]);
  const hashes = (one: string, other: string, at = 100) =>
    groupOf(NEW_LINEAGE, [0, 1], {
      voters: [
        { ordinal: 0, participating: true, stateHash: { hash: one, index: 100 } },
        { ordinal: 1, participating: true, stateHash: { hash: other, index: at } },
      ],
    });

  it('is called well when all hold the same, though one counts an entry more', () => {
    const seen = { group: hashes('a', 'a', 99) };
    expect(recoveryStep(running('Verifying', disks, seen)).state).toBe('ReadOnly');
  });

  it.each<{ what: string; seen: RecoveryLook['group']; message: string }>([
    {
      what: 'nobody leads',
      seen: undefined,
      message: `waiting for a leader of history ${NEW_LINEAGE}`,
    },
    {
      what: 'the old history is led',
      seen: groupOf(LINEAGE, [0, 1]),
      message: `waiting for a leader of history ${NEW_LINEAGE}`,
    },
    {
      what: 'no survivor leads',
      seen: { ...group, leader: 3 },
      message: `waiting for a leader of history ${NEW_LINEAGE}`,
    },
    {
      what: 'one takes no part',
      seen: groupOf(NEW_LINEAGE, [0], {}),
      message: 'waiting for c-1 to take part',
    },
    {
      what: 'not all is committed',
      seen: { ...group, commitIndex: 99 },
      message: 'waiting for index 100 to be committed, 99 is',
    },
    {
      what: 'one has applied less',
      seen: hashes('a', 'b', 99),
      message: 'waiting for c-0 and c-1 to have applied the same: they are at index 100 and 99',
    },
    {
      what: 'they differ',
      seen: hashes('a', 'b'),
      message:
        'c-0 and c-1 hold different counters at index 100: set resolution RollBack, and name one of them in survivors of a new recovery',
    },
  ])('is not called well, nor reopened, while $what', ({ seen, message }) => {
    const both = { group: seen, spec: approved({ resolution: 'Reopen', reopen: 'Automatic' }) };
    for (const [from, to] of [
      ['Resetting', 'Verifying'],
      ['ReadOnly', 'ReadOnly'],
    ] as const) {
      const step = recoveryStep(running(from, disks, both));
      expect(step).toMatchObject({ state: to, message, call: undefined });
    }
  });

  it('serves reads until a person decides', () => {
    const step = recoveryStep(running('Verifying', disks, { group: hashes('a', 'a') }));
    expect(step).toMatchObject({ state: 'ReadOnly', call: undefined, requeueAfterMs: 2_000 });
    expect(step.message).toBe(
      `reads are served by c-0, c-1 in history ${NEW_LINEAGE}: resolution Reopen takes writes again, RollBack goes back`,
    );
    expect(recoveryStep(running('ReadOnly', disks, { group }))).toMatchObject({ call: undefined });
  });

  it('says who came back with what the plan gave up, before a person decides', () => {
    const inventory = inventoryOf([...disks, diskReport(2), undefined]);
    const step = recoveryStep(running('ReadOnly', disks, { group, inventory }));
    expect(step.message).toContain('c-2 came back with all they held, which RollBack keeps');
  });

  it.each([{ resolution: 'Reopen' }, { reopen: 'Automatic' }])('takes writes again: %j', (more) => {
    const look = running('ReadOnly', disks, { group, spec: approved(more) });
    const call = { type: 'reopen', planHash: HASH, members: [0, 1] };
    expect(recoveryStep(look)).toMatchObject({ state: 'Reopened', call });
  });
});

describe('a group that is to be reopened by itself', () => {
  it('is not after a person wanted to give it up, which is too late', () => {
    const both = approved({ reopen: 'Automatic', resolution: 'Abort' });
    const group = groupOf(NEW_LINEAGE, [0, 1]);
    const look = running('ReadOnly', [committed(0), committed(1)], { group, spec: both });
    expect(recoveryStep(look)).toMatchObject({ state: 'ReadOnly', call: undefined });
  });
});

describe('a roll-back', () => {
  const back = { spec: approved({ resolution: 'RollBack' }) };
  const superseded = diskReport(2, { supersededBy: NEW_LINEAGE });

  it('closes everywhere before it undoes anywhere', () => {
    const one = recoveryStep(running('ReadOnly', [committed(0), closed(1)], back));
    const close = { type: 'close', planHash: HASH, members: [0] };
    expect(one).toMatchObject({
      state: 'ReadOnly',
      message: 'rolling back: closing c-0',
      call: close,
    });
    const other = recoveryStep(running('ReadOnly', [closed(0), closed(1)], back));
    expect(other).toMatchObject({ state: 'ReadOnly', call: undo(0, 1) });
    expect(other.message).toBe('rolling back: c-0, c-1 get back what they held');
  });

  it('waits for whoever does not answer', () => {
    const step = recoveryStep(running('ReadOnly', [committed(0), undefined], back));
    expect(step).toMatchObject({ state: 'ReadOnly', call: undefined });
    expect(step.message).toMatch(/^rolling back: waiting for c-1, which must be closed too/);
  });

  it('opens one that was only prepared first: a closed one tells meanwhile where it goes', () => {
    const step = recoveryStep(running('Resetting', [closed(0), prepared(1)], back));
    expect(step).toMatchObject({ state: 'ReadOnly', call: undo(1) });
  });

  it('goes on once a disk is closed, whatever is asked for then', () => {
    const look = running('ReadOnly', [closed(0), diskReport(1)]);
    const step = recoveryStep({ ...look, spec: approved({ resolution: 'Reopen' }) });
    expect(step.call).toEqual(undo(0));
  });

  it('takes with it those that were turned away by the new history alone', () => {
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
    'is done when all are back: %s',
    (state) => {
      const step = recoveryStep(running(state, [diskReport(0), diskReport(1)], back));
      expect(step).toMatchObject({ state: 'RolledBack', call: undefined, finished: true });
      expect(step.message).toBe(
        `history ${LINEAGE} is in force again on c-0, c-1, as plan ${HASH} found it; if a majority is still missing, a new recovery makes a new plan`,
      );
    },
  );

  it.each<{ what: string; state: RecoveryState; disks: readonly DiskReport[] }>([
    { what: 'seen on a disk', state: 'ReadOnly', disks: [reopened(0), committed(1)] },
    { what: 'noted', state: 'Reopened', disks: [committed(0), committed(1)] },
  ])('is refused after a reopening that is $what', ({ state, disks }) => {
    const step = recoveryStep(running(state, disks, back));
    expect(step).toMatchObject({ state: 'Reopened', call: { type: 'reopen' } });
    expect(step.message).toMatch(/; too late for RollBack: writes may have been taken$/);
  });
});

describe('a group that takes writes again', () => {
  const both = [reopened(0), reopened(1)];
  const joined = inventoryOf([...both, reopened(2)]);
  const whole = groupOf(NEW_LINEAGE, [0, 1, 2]);

  it('waits for a survivor that may still have to be reopened', () => {
    const step = recoveryStep(running('Reopened', [reopened(0), undefined]));
    expect(step).toMatchObject({ state: 'Reopened', call: undefined });
    expect(step.message).toBe('waiting for c-1, which may still have to be reopened');
  });

  it('gets its size again', () => {
    const group = groupOf(NEW_LINEAGE, [0, 1]);
    const step = recoveryStep(running('Reopened', both, { group }));
    expect(step).toMatchObject({ state: 'Rejoining', finished: false });
    expect(step.message).toBe('2 of 3 members take part; the others join anew, one by one');
    const last = recoveryStep(running('Rejoining', [], { group: whole, inventory: joined }));
    expect(last).toMatchObject({ state: 'Completed', finished: true });
    expect(last.message).toBe(`3 members take part in history ${NEW_LINEAGE}`);
  });

  it('is not complete while a voter is not seen to be whole', () => {
    const inventory = inventoryOf([...both, undefined]);
    const step = recoveryStep(running('Rejoining', [], { group: whole, inventory }));
    expect(step.state).toBe('Rejoining');
  });

  it('leaves it to a new recovery when its majority is lost again', () => {
    const look = running('Rejoining', both);
    expect(recoveryStep(look)).toMatchObject({ state: 'Failed', finished: true });
    const cluster = clusterSeen({ noLeaderForMs: 14_000 });
    expect(recoveryStep({ ...look, cluster })).toMatchObject({ state: 'Rejoining' });
  });

  it('says what to do with one that was closed meanwhile', () => {
    const step = recoveryStep(running('Reopened', [reopened(0), closed(1)]));
    expect(step).toMatchObject({ state: 'Failed', call: undefined });
    expect(step.message).toMatch(/^c-1 was closed while others may have taken writes/);
  });
});
