import type { Lineage } from '../../../proto/model/ids.ts';
import { RaftError } from '../../../proto/model/error.ts';
import type { Identity } from '../storage/meta/identity-storage.ts';

/** Why a node talks to nobody and serves nobody, although nothing has failed. */
export type Closure =
  /** A plan has gone on from this disk's history without it. */
  | { readonly type: 'superseded'; readonly by: Lineage }
  /** What a plan found on this disk must stay true until the plan is carried out. */
  | { readonly type: 'prepared'; readonly planHash: string }
  /** The history that a plan began is being given up. */
  | { readonly type: 'closed'; readonly planHash: string };

/** The one place that says which disks are closed; undefined: this one is open. */
export function closureOf({ supersededBy, prepared, reset }: Identity): Closure | undefined {
  if (supersededBy !== undefined) return { type: 'superseded', by: supersededBy };
  if (prepared !== undefined) return { type: 'prepared', planHash: prepared.planHash };
  const { planHash = '', phase } = reset?.planned ?? {};
  return phase === 'closed' || phase === 'undoing' ? { type: 'closed', planHash } : undefined;
}

/** What a caller is told of a closed disk. */
export function closedError(closure: Closure): RaftError {
  switch (closure.type) {
    case 'superseded': {
      const text = `this disk is superseded: the group has gone on as ${closure.by} without it`;
      return new RaftError('EPERM', `${text}; its data is kept, and serves nobody`);
    }
    case 'prepared': {
      const text = `a reset of plan ${closure.planHash} is prepared here`;
      return new RaftError('EBUSY', `${text}: commit or undo it first`);
    }
    case 'closed': {
      const text = `the reset of plan ${closure.planHash} is being given up here`;
      return new RaftError('EBUSY', `${text}: undo it, which brings the former history back`);
    }
  }
}

/** A plan that was committed and may still be taken back lets the group be read, not changed. */
export function readOnlyError({ reset }: Identity): RaftError | undefined {
  const { planHash, phase } = reset?.planned ?? {};
  if (planHash === undefined || phase !== 'committed') return undefined;
  const text = `the group is read-only since the recovery by plan ${planHash}`;
  return new RaftError('EREADONLY', `${text}: reopen it, or take it back`);
}
