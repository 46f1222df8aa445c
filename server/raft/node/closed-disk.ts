import type { Lineage } from '../../../common/model/ids.ts';
import { RaftError } from '../../../common/model/error.ts';
import type { Conflict, Identity } from '../storage/meta/identity-storage.ts';

/** Why a healthy node is isolated from its peers and serves no requests. */
export type ClosedReason =
  /** A planned reset started a new lineage without this disk. */
  | { readonly type: 'superseded'; readonly by: Lineage }
  /** A reset is prepared, and the disk must stay as the plan observed it until the commit. */
  | { readonly type: 'prepared'; readonly planHash: string }
  /** A committed reset is being rolled back. */
  | { readonly type: 'closed'; readonly planHash: string }
  /** A leader contradicted committed entries, and this disk may hold their only copy. */
  | { readonly type: 'conflict'; readonly conflict: Conflict };

/** Returns why the disk is closed, or undefined if it is open. */
export function closedReasonOf({
  supersededBy,
  prepared,
  reset,
  conflict,
}: Identity): ClosedReason | undefined {
  if (supersededBy !== undefined) return { type: 'superseded', by: supersededBy };
  if (prepared !== undefined) return { type: 'prepared', planHash: prepared.planHash };
  const { planHash = '', phase } = reset?.planned ?? {};
  if (phase === 'closed' || phase === 'undoing') return { type: 'closed', planHash };
  return conflict === undefined ? undefined : { type: 'conflict', conflict };
}

/** Describes a history conflict and the two ways to resolve it. */
export function conflictMessage({ leader, term, entry }: Conflict): string {
  return (
    `${leader}, the leader of term ${term}, lacks entry ${entry.index} of term ${entry.term}, ` +
    'which this member holds: the group has continued with another history, for example from an ' +
    'older copy of a disk. This disk may hold the only copy of acknowledged writes, so the member ' +
    'keeps it and serves no requests. Back it up offline, then choose one history: see ' +
    'docs/runbooks/history-conflict.md'
  );
}

/** Returns the error with which a closed disk rejects requests. */
export function closedError(reason: ClosedReason): RaftError {
  switch (reason.type) {
    case 'superseded': {
      const text = `this disk is superseded: the group continued as lineage ${reason.by} without it`;
      return new RaftError('EPERM', `${text}; its data is kept but not served`);
    }
    case 'prepared': {
      const text = `a reset of plan ${reason.planHash} is prepared on this member`;
      return new RaftError('EBUSY', `${text}: commit or undo it first`);
    }
    case 'closed': {
      const text = `the reset of plan ${reason.planHash} is being rolled back on this member`;
      return new RaftError('EBUSY', `${text}: undo it to restore the previous lineage`);
    }
    case 'conflict':
      return new RaftError('EPERM', conflictMessage(reason.conflict));
  }
}

/** Returns an error while a committed reset can still be rolled back: the group is read-only. */
export function readOnlyError({ reset }: Identity): RaftError | undefined {
  const { planHash, phase } = reset?.planned ?? {};
  if (planHash === undefined || phase !== 'committed') return undefined;
  const text = `the group is read-only after the recovery by plan ${planHash}`;
  return new RaftError(
    'EREADONLY',
    `${text}: reopen it for writes or roll it back; see kubectl atomic recover --help`,
  );
}
