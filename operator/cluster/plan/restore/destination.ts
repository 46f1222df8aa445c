// Keeps a new cluster from counting from the start while its destination holds a later state.
import { changeCommand } from '../../../api/field-manager.ts';
import type { JobResult } from '../../../../common/backup/job-result.ts';
import type { BackupLocation, DestinationCheck } from '../../../api/cluster/backup-spec.ts';
import type { Observed } from '../../../observation/observed.ts';
import {
  isWithin,
  locationRejection,
  locationText,
  reportedLocation,
  destinationText,
} from '../../../resources/backup-location.ts';
import type { Plan } from '../action.ts';
import {
  desiredJob,
  failure,
  planJobs,
  planOtherJobs,
  RECREATE,
  reportedStep,
  restoringOf,
  step,
  type Restoring,
} from './steps.ts';
import { resultOf } from '../../../observation/jobs/job-state.ts';

const FINDINGS: Readonly<Record<DestinationCheck['result'], string>> = {
  Empty: 'holds no backups',
  Ignored: 'is not checked for backups, because spec.bootstrap.ignoreBackupsFor names this cluster',
  Source: 'holds no newer backup than that of spec.bootstrap.restoreFrom',
};

/** Returns the destination of the backups, unless the status records that it permits the start. */
export function uncheckedDestination(observed: Observed): BackupLocation | undefined {
  const { spec, status, statefulSet } = observed;
  const destination = spec.backup?.destination;
  const check = status.restore?.check;
  if (destination === undefined || check?.destination !== destinationText(destination)) {
    return destination;
  }
  const isRevoked =
    check.result === 'Ignored' && statefulSet === undefined && !ignoresBackups(observed);
  return isRevoked ? destination : undefined;
}

/**
 * Returns whether an administrator has waived the check. Once pods exist, the field no longer
 * counts: it may be left from the first start of a group that has lost its status and its volumes.
 */
export function ignoresBackups({ spec, uid, statefulSet }: Observed): boolean {
  return statefulSet === undefined && uid !== undefined && spec.bootstrap?.ignoreBackupsFor === uid;
}

/**
 * Plans the check until its result is recorded. A failed check is repeated. After a waiver only
 * another owner stalls the cluster, so that it can start while the storage is down.
 */
export function planDestinationCheck(observed: Restoring, destination: BackupLocation): Plan {
  const plan = planCheckJob(observed, destination);
  const isWaived = ignoresBackups(observed) && plan.restoreFailure !== 'DestinationOwned';
  return isWaived && plan.blockedBy !== undefined ? recordCheck(destination, 'Ignored') : plan;
}

function planCheckJob(observed: Restoring, destination: BackupLocation): Plan {
  const choices = choicesOf(observed, destination);
  const rejection = locationRejection(destination);
  if (rejection !== undefined) {
    return failure('Failed', `spec.backup.destination: ${rejection}`, 'check');
  }
  const source = sourceWithin(observed, destination);
  const claimsInUse = source !== undefined || ignoresBackups(observed);
  const job = desiredJob(observed, {
    task: { type: 'check', destination, claimsInUse },
    claimUid: '',
    doing: `checking ${locationText(destination)} for backups of an earlier cluster`,
  });
  const result = resultOf(job.view);
  const finding = result && findingOf(result, source);
  if (finding !== undefined) return recordCheck(destination, finding);
  return (
    planOtherJobs(observed, [job]) ??
    planJobs(observed, [{ ...job, choices }]) ??
    reportedStep(observed)
  );
}

function findingOf(
  result: JobResult,
  source: BackupLocation | undefined,
): DestinationCheck['result'] | undefined {
  if (result.ok) return result.empty && 'Empty';
  return source && reportedLocation(source, result.newest ?? '') && 'Source';
}

/** Plans what must precede the creation of an empty group on pods that already run. */
export function planCheckBeforeBootstrap(observed: Observed): Plan | undefined {
  const destination = uncheckedDestination(observed);
  const restoring = restoringOf(observed);
  if (destination === undefined) return restoring && planOtherJobs(restoring, []);
  return restoring === undefined
    ? reportedStep(observed)
    : planDestinationCheck(restoring, destination);
}

export function recordCheck(destination: BackupLocation, result: DestinationCheck['result']): Plan {
  const check = { destination: destinationText(destination), result };
  const message = `${locationText(destination)} ${FINDINGS[result]}`;
  return step({ type: 'recordRestore', restore: { check } }, message);
}

/** Returns how to continue without the backups in the destination. */
export function ignoreChoice(observed: Restoring): string {
  const { spec, uid } = observed;
  const goal = spec.bootstrap?.restoreFrom === undefined ? 'start empty' : 'use restoreFrom anyway';
  const command = `${changeCommand('patch', observed)} --type=merge -p 'spec: {bootstrap: {ignoreBackupsFor: ${uid}}}'`;
  return `To ${goal}, at the risk of repeating an earlier cluster's numbers, run ${command}`;
}

function choicesOf(observed: Restoring, { s3 }: BackupLocation): readonly string[] {
  const { name, spec, statefulSet } = observed;
  if (statefulSet !== undefined) {
    const claims = `delete the AtomicCluster and the claims data-${name}-*, which are empty`;
    return [`To restore or to start empty, ${claims}, and create the AtomicCluster again`];
  }
  const policy = 'spec.bootstrap.policy: RestoreIfPresent';
  const canEdit = s3 !== undefined && spec.bootstrap?.restoreFrom === undefined;
  const source =
    s3 === undefined
      ? 'the destination in spec.bootstrap.restoreFrom.location'
      : `${policy} instead of restoreFrom`;
  const restore = canEdit ? `set ${policy}` : `${RECREATE} with ${source}`;
  const sequences =
    "In the same change, set the earlier cluster's spec.sequences, because other counters " +
    'can repeat numbers';
  return [
    `To restore the newest backup, if there is one, ${restore}`,
    sequences,
    ignoreChoice(observed),
  ];
}

/**
 * A `restoreFrom` that was left in a manifest may select an older state than the destination has. So
 * may a location above the destination, because a restore searches only two levels of folders.
 */
function sourceWithin(
  { spec, restore }: Restoring,
  destination: BackupLocation,
): BackupLocation | undefined {
  const source = spec.bootstrap?.restoreFrom?.location ?? restore.backup?.location;
  return source !== undefined && isWithin(source, destination) ? source : undefined;
}
