import { describe, expect, it } from '@jest/globals';
import type { DiskReport } from '../../../../../operator/recovery/inventory/inventory.ts';
import { readmitCall } from '../../../../../operator/recovery/phases/superseded-members.ts';
import {
  diskReport,
  HASH,
  inReset,
  inventoryOf,
  NEW_LINEAGE,
  OTHER_HASH,
  planOf,
  reopened,
} from '../../../../support/operator/recovery-observations.ts';

const EMPTY = { joined: false, lineage: '', lastLog: { term: 0, index: 0 } };
const RECOVERIES = [{ status: { plan: planOf(2) } }, {}];

/** Returns an inventory of five members, of which the first two are the survivors of the plan. */
function membersWith(second: DiskReport | undefined) {
  const superseded = { supersededBy: NEW_LINEAGE };
  const other = { supersededBy: 'root.abcdef' };
  return inventoryOf([
    diskReport(0),
    second,
    diskReport(2, superseded),
    diskReport(3, superseded),
    diskReport(4, other),
  ]);
}

describe('a member that a plan has superseded', () => {
  it('is readmitted once all survivors are back in the old lineage', () => {
    const call = readmitCall(RECOVERIES, membersWith(diskReport(1)));
    expect(call).toEqual({ type: 'undo', planHash: HASH, members: [2, 3] });
  });

  it.each([
    ['accepts writes in the new lineage', reopened(1)],
    ['is in the new lineage', inReset(1, 'COMMITTED')],
    ['is prepared again', inReset(1, 'PREPARED')],
    ['is unresponsive', undefined],
  ])('stays superseded while a survivor %s', (_, second) => {
    expect(readmitCall(RECOVERIES, membersWith(second))).toBeUndefined();
  });

  it.each([
    ['has lost its disk', undefined],
    ['has an empty disk', diskReport(1, EMPTY)],
  ])('is readmitted after a rollback when a survivor %s', (_, second) => {
    const rolledBack = [{ status: { plan: planOf(2), state: 'RolledBack' as const } }];
    const call = readmitCall(rolledBack, membersWith(second));
    expect(call).toEqual({ type: 'undo', planHash: HASH, members: [2, 3] });
    expect(readmitCall(RECOVERIES, membersWith(second))).toBeUndefined();
  });

  it('stays superseded after a rollback while a survivor may still be in the new lineage', () => {
    const rolledBack = [{ status: { plan: planOf(2), state: 'RolledBack' as const } }];
    const { members, ...inventory } = membersWith(undefined);
    const claim = { uid: 'u', bound: true, lost: false, quarantined: false, deleting: false };
    const unresponsive = members.map((one) => (one.ordinal === 1 ? { ...one, claim } : one));
    expect(readmitCall(rolledBack, { ...inventory, members: unresponsive })).toBeUndefined();
    expect(readmitCall(rolledBack, membersWith(reopened(1)))).toBeUndefined();
  });

  it('stays superseded when the new lineage continues and a survivor has an old volume copy', () => {
    const old = diskReport(0, { supersededBy: NEW_LINEAGE });
    const members = inventoryOf([old, reopened(1), reopened(2)]);
    expect(readmitCall([{ status: { plan: planOf(1) } }], members)).toBeUndefined();
  });

  it('stays superseded when the lineage that the rollback restored is no longer active', () => {
    const rolledBack = [{ status: { plan: planOf(2), state: 'RolledBack' as const } }];
    for (const second of [undefined, diskReport(1)]) {
      for (const lineage of [NEW_LINEAGE, `root.${OTHER_HASH}`]) {
        const inventory = { ...membersWith(second), lineage };
        expect(readmitCall(rolledBack, inventory)).toBeUndefined();
      }
    }
  });

  it('stays superseded when no recovery has the plan', () => {
    expect(readmitCall([], membersWith(diskReport(1)))).toBeUndefined();
  });
});
