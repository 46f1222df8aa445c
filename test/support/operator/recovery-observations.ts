import {
  recoverySpecSchema,
  type RecoveryPlan,
  type RecoveryReplica,
} from '../../../operator/api/atomic-cluster-recovery.ts';
import type {
  DiskReport,
  Inventory,
  ObservedMember,
} from '../../../operator/recovery/inventory/inventory.ts';
import type {
  Assessment,
  ObservedCluster,
  ObservedRecoveryGroup,
  RecoveryObservation,
} from '../../../operator/recovery/recovery-observation.ts';

/** Fixtures for a cluster `c` with one lineage, whose survivors have the lowest ordinals. */
export const HASH = '0123456789abcdef';
export const OTHER_HASH = 'fedcba9876543210';
export const LINEAGE = 'root';
export const NEW_LINEAGE = `${LINEAGE}.${HASH}`;
export const NOW = '2026-05-01T10:00:00Z';
export const EXPIRES = '2026-05-01T10:30:00Z';
const LAST_LOG = { term: 3, index: 100 };

export const nameOf = (ordinal: number): string => `c-${String(ordinal)}`;

export function planOf(survivors: number, more: Partial<RecoveryPlan> = {}): RecoveryPlan {
  return {
    hash: HASH,
    expiresAt: EXPIRES,
    clusterID: 'id',
    lineage: LINEAGE,
    newLineage: NEW_LINEAGE,
    term: 4,
    leader: nameOf(0),
    lastLog: LAST_LOG,
    survivors: ordinals(survivors).map(nameOf),
    uncommitted: 0,
    loss: 'nothing',
    kept: { what: 'Everything', index: 9 },
    losslessAlternatives: [],
    needsAcceptMissing: [],
    needsAcceptUnfenced: [],
    ...more,
  };
}

export function diskReport(ordinal: number, more: Partial<DiskReport> = {}): DiskReport {
  return {
    incarnation: `disk-${String(ordinal)}`,
    clusterId: 'id',
    lineage: LINEAGE,
    joined: true,
    supersededBy: '',
    term: 3,
    lastLog: LAST_LOG,
    snapshot: { term: 0, index: 0 },
    commitIndex: 100,
    voters: [0, 1, 2],
    outgoing: [],
    configurationIndex: 1,
    reset: undefined,
    corruption: '',
    verified: true,
    serving: true,
    stateHash: undefined,
    ...more,
  };
}

type Phase = 'PREPARED' | 'COMMITTED' | 'CLOSED';

/** Returns the disk report of a survivor in the middle of a reset. */
export function inReset(
  ordinal: number,
  phase: Phase,
  {
    hash = HASH,
    voters = [0, 1],
  }: { readonly hash?: string; readonly voters?: readonly number[] } = {},
): DiskReport {
  const reset = { planHash: hash, phase };
  return phase === 'PREPARED'
    ? diskReport(ordinal, { reset })
    : diskReport(ordinal, { reset, lineage: `${LINEAGE}.${hash}`, voters });
}

/** Returns the disk report of a survivor that accepts writes again. */
export function reopened(ordinal: number, voters: readonly number[] = [0, 1]): DiskReport {
  return diskReport(ordinal, { lineage: NEW_LINEAGE, voters });
}

export function observedMember(ordinal: number, report: DiskReport | undefined): ObservedMember {
  const nothing = { pod: undefined, claim: undefined, volume: undefined };
  return { ordinal, name: nameOf(ordinal), votes: true, report, ...nothing };
}

/** Returns an inventory with the given disk reports, by ordinal. */
export function inventoryOf(reports: readonly (DiskReport | undefined)[]): Inventory {
  return {
    namespace: 'ns',
    name: 'c',
    clusterID: 'id',
    lineage: LINEAGE,
    watermark: undefined,
    configurationIndex: 0,
    replicas: reports.length,
    members: reports.map((report, ordinal) => observedMember(ordinal, report)),
    now: NOW,
  };
}

export function replica(ordinal: number, state: RecoveryReplica['state']): RecoveryReplica {
  const facts = { incarnation: `disk-${String(ordinal)}`, lineage: LINEAGE, lastLog: LAST_LOG };
  const read = state === 'Read' ? facts : {};
  return { name: nameOf(ordinal), state, reason: '', fenced: state === 'Lost', ...read };
}

export function planned(plan: RecoveryPlan, replicas: readonly RecoveryReplica[] = []): Assessment {
  return { replicas, outcome: { type: 'planned', plan } };
}

export function observedCluster(more: Partial<ObservedCluster> = {}): ObservedCluster {
  return {
    paused: false,
    hibernate: false,
    deleting: false,
    replicas: 3,
    graceMs: 15_000,
    noLeaderForMs: 60_000,
    ...more,
  };
}

export function groupOf(
  lineage: string,
  voters: readonly number[],
  more: Partial<ObservedRecoveryGroup> = {},
): ObservedRecoveryGroup {
  return {
    lineage,
    leader: voters[0],
    term: 4,
    commitIndex: 101,
    voters: voters.map((ordinal) => ({ ordinal, participating: true })),
    ...more,
  };
}

export function spec(input: object = {}): RecoveryObservation['spec'] {
  return recoverySpecSchema.parse({ clusterName: 'c', ...input });
}

/** Returns an observation with two of four members lost and a plan waiting for approval. */
export function observationOf(more: Partial<RecoveryObservation> = {}): RecoveryObservation {
  const reports = [diskReport(0), diskReport(1), undefined, undefined];
  const replicas = [replica(0, 'Read'), replica(1, 'Read'), replica(2, 'Lost'), replica(3, 'Lost')];
  const plan = planOf(2);
  return {
    name: 'c-recovery-1',
    spec: spec(),
    now: NOW,
    status: { state: 'Planned', plan, replicas },
    olderUnfinished: undefined,
    lastCall: undefined,
    cluster: observedCluster(),
    inventory: inventoryOf(reports),
    assessment: planned(plan, replicas),
    approvalRejection: undefined,
    group: undefined,
    ...more,
  };
}

export function ordinals(count: number): readonly number[] {
  return Array.from({ length: count }, (_, ordinal) => ordinal);
}
