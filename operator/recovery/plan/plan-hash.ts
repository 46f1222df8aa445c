import { createHash } from 'node:crypto';
import type { RecoveryPlan, RecoveryReplica } from '../../api/atomic-cluster-recovery.ts';
import type { Readable } from '../inventory/readable.ts';

const HASH_LENGTH = 16;

/** What an approval stands for: another value of any of it is another plan. */
export type PlanFacts = {
  readonly clusterID: string;
  readonly lineage: string;
  readonly term: number;
  readonly survivors: readonly Readable[];
  readonly leader: string;
  readonly others: readonly RecoveryReplica[];
  readonly needsAcceptMissing: readonly string[];
  readonly needsAcceptUnfenced: readonly string[];
  readonly kept: RecoveryPlan['kept'];
};

/** Pods come and go while a person reads: what counts is what can be known of the disk. */
const CLASSES: Readonly<Record<RecoveryReplica['state'], string>> = {
  Read: 'Read',
  Corrupt: 'Corrupt',
  Superseded: 'Superseded',
  Silent: 'Unread',
  Starting: 'Unread',
  Empty: 'Gone',
  Lost: 'Gone',
};

/**
 * Names a plan. What moves without a meaning is left out: pods and nodes, commit indexes, the time,
 * the terms of members that are left behind.
 */
export function planHash(facts: PlanFacts): string {
  const { survivors, others, needsAcceptMissing, needsAcceptUnfenced, kept, ...rest } = facts;
  const safe = {
    ...rest,
    survivors: survivors
      .map(({ name, report: { incarnation, lastLog } }) => [name, incarnation, lastLog])
      .sort(),
    others: others.map(({ name, state, fenced }) => [name, CLASSES[state], fenced]).sort(),
    needs: [[...needsAcceptMissing].sort(), [...needsAcceptUnfenced].sort()],
    kept: [kept.what, kept.index ?? null],
  };
  return createHash('sha256').update(canonical(safe)).digest('hex').slice(0, HASH_LENGTH);
}

function canonical(value: unknown): string {
  return JSON.stringify(value, (_, field: unknown) => {
    if (typeof field !== 'object' || field === null || Array.isArray(field)) return field;
    const entries = Object.entries(field).sort(([a], [b]) => (a < b ? -1 : 1));
    return Object.fromEntries(entries);
  });
}
