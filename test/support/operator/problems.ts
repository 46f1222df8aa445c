// Reads the problems of an AtomicCluster for assertions.
import type { AtomicClusterStatus } from '../../../operator/api/cluster/cluster-status.ts';
import type { ClusterProblemKind } from '../../../operator/api/conditions/problem-kinds.ts';

type Status = Pick<AtomicClusterStatus, 'problems' | 'restore'> | undefined;

export const CERTIFICATE_PROBLEMS = [
  'CertificateExpired',
  'CertificateInvalid',
  'CertificateMissing',
  'AwaitingTrust',
  'PublicCertificateInvalid',
  'CertificateNotLoaded',
  'CertificateExpiring',
  'ClientsMayReject',
] as const;

export const BACKUP_PROBLEMS = [
  'BackupSettingsInvalid',
  'BackupDestinationOwned',
  'BackupDestinationShared',
  'BackupFailed',
  'BackupOverdue',
  'BackupSuspended',
  'NoBackup',
] as const;

export const SPREAD_PROBLEMS = [
  'SpreadUnsatisfied',
  'SpreadUnschedulable',
  'OneNode',
  'OneZone',
] as const;

/** Returns the messages and remedies of the problems of these kinds; empty if there is none. */
export function problemText(status: Status, ...kinds: readonly ClusterProblemKind[]): string {
  return (status?.problems ?? [])
    .filter(({ kind, resolved }) => resolved !== true && kinds.some((one) => one === kind))
    .map(({ message, remedy }) => `${message}; ${remedy}`)
    .join('\n');
}

/** Returns the state of the restore or, without one, the result of the check of the destination. */
export function restoreState(status: Status): string | undefined {
  return status?.restore?.state ?? status?.restore?.check?.result;
}
