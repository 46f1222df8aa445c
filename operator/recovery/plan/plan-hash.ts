import { createHash } from 'node:crypto';
import type { RecoveryPlan, RecoveryReplica } from '../../api/atomic-cluster-recovery.ts';
import type { Readable } from '../inventory/readable.ts';

const HASH_LENGTH = 16;

/** The inputs that an approval covers. A change to any of them yields a different plan. */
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

/** Merges states that differ only in the pod, so that pod restarts do not change the hash. */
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
 * Returns the hash that identifies a plan. Values that change without affecting the outcome are
 * left out: pods, nodes, commit indexes, the time, and the terms of members left behind.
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
  return hashOfFacts(safe);
}

/** Returns a plan hash that does not depend on the order of the fields. */
export function hashOfFacts(facts: object): string {
  return createHash('sha256').update(canonical(facts)).digest('hex').slice(0, HASH_LENGTH);
}

function canonical(value: unknown): string {
  return JSON.stringify(value, (_, field: unknown) => {
    if (typeof field !== 'object' || field === null || Array.isArray(field)) return field;
    const entries = Object.entries(field).sort(([a], [b]) => (a < b ? -1 : 1));
    return Object.fromEntries(entries);
  });
}
