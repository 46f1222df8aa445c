import { createHash } from 'node:crypto';
import type { JobResult } from '../../../../common/backup/job-result.ts';
import type { BackupLocation } from '../../../api/cluster/backup-spec.ts';
import type { ClaimView } from '../../../observation/observed.ts';
import {
  hasSameAccess,
  locationRejection,
  locationText,
  reportedLocation,
} from '../../../resources/backup-location.ts';
import { claimName } from '../../../api/names.ts';
import {
  previousDataPath,
  type StagingSource,
  type StagingTask,
} from '../../../jobs/kinds/restore-job.ts';
import type { Plan } from '../action.ts';
import { planExpansion } from '../volumes.ts';
import { gate } from '../waiting.ts';
import { ignoreChoice, recordCheck } from './destination.ts';
import {
  deletion,
  desiredJob,
  failure,
  planJobs,
  planOtherJobs,
  RECREATE,
  step,
  type DesiredJob,
  type Restoring,
} from './steps.ts';
import { resultOf } from '../../../observation/jobs/job-state.ts';

export type Staging = {
  /** The member that becomes the first voter. */
  readonly ordinal: number;
  readonly from: StagingSource;
  /** The claims whose previous data must be moved aside first. */
  readonly occupied: readonly ClaimView[];
};

type StagingClaims = { readonly seed: ClaimView; readonly occupied: readonly ClaimView[] };

const HASH_LENGTH = 16;

/** Plans the steps that end with the restored data on a claim that has this cluster's ID. */
export function planStaging(observed: Restoring, { ordinal, from, occupied }: Staging): Plan {
  const { name, uid, spec, restore } = observed;
  const rules = spec.bootstrap?.raises ?? [];
  const into = rules.length === 0 ? undefined : spec.backup?.destination;
  const rejection = rules.length === 0 ? undefined : raiseRejection(from, into);
  if (rejection !== undefined) return failure('Failed', `spec.bootstrap.raises: ${rejection}`);
  const task = { type: 'restore', ordinal, from, ...(into && { raise: { rules, into } }) } as const;
  const hash = createHash('sha256').update(JSON.stringify([uid, task]));
  const staging = hash.digest('hex').slice(0, HASH_LENGTH);
  const discard = planAbandonedClaims(observed, staging);
  if (discard !== undefined) return discard;
  const seed = restore.claims.find((claim) => claim.ordinal === ordinal);
  if (seed !== undefined) return planOnClaim(observed, task, { seed, occupied });
  const message = `creating the claim ${claimName(name, ordinal)}`;
  return step({ type: 'createClaim', ordinal, staging }, message);
}

/**
 * Deletes the claims that were created for another restore than `current`, such as one whose spec
 * has been edited. They hold only a copy of a source, which no server has used.
 */
export function planAbandonedClaims(observed: Restoring, current?: string): Plan | undefined {
  const claim = observed.restore.claims.find(
    ({ staging, clusterId }) =>
      staging !== undefined && staging !== current && clusterId === undefined,
  );
  if (claim === undefined) return undefined;
  const { ordinal, uid, deleting } = claim;
  const name = claimName(observed.name, ordinal);
  const message = `deleting the claim ${name} of an abandoned restore`;
  if (observed.status.restore?.source !== undefined) {
    return step({ type: 'recordRestore', restore: undefined }, message);
  }
  return (
    planOtherJobs(observed, []) ??
    (deleting ? gate('Restore', message) : step({ type: 'deleteClaim', ordinal, uid }, message))
  );
}

/** One Job reads the source and writes the raised state, with one set of settings for each kind. */
function raiseRejection(from: StagingSource, into: BackupLocation | undefined): string | undefined {
  if (into === undefined) return 'set spec.backup.destination, or remove the raises';
  const source = 'location' in from ? from.location : into;
  const isSameKind = (source.s3 === undefined) === (into.s3 === undefined);
  if (!isSameKind || hasSameAccess(source, into)) return locationRejection(into);
  const settings = into.s3 === undefined ? 'claimName' : 'endpoint, region and secretName';
  return (
    'the restore reads its source and backs up the raised counters with the same settings. ' +
    `Until it is complete, give spec.backup.destination the ${settings} of the source, or ` +
    'remove the raises'
  );
}

function planOnClaim(
  observed: Restoring,
  task: StagingTask,
  { seed, occupied }: StagingClaims,
): Plan {
  const { name } = observed;
  const { from } = task;
  const moves = occupied.map(({ ordinal: moved, uid }) => {
    const claim = claimName(name, moved);
    const doing = `moving the previous data on ${claim} aside`;
    return desiredJob(observed, { task: { type: 'move', claim }, claimUid: uid, doing });
  });
  const job = stagingJob(observed, task, seed);
  const unmoved = moves.filter(({ view }) => view?.phase !== 'succeeded');
  const first =
    planOtherJobs(observed, [...moves, job]) ??
    planTerminatingClaims(observed) ??
    planExpansion({ ...observed, claims: observed.claims.filter(({ uid }) => uid === seed.uid) }) ??
    planJobs(observed, unmoved);
  return first ?? planStagingJob(observed, { job, from }, { seed, occupied });
}

function planStagingJob(
  observed: Restoring,
  { job, from }: { readonly job: DesiredJob; readonly from: StagingSource },
  { seed, occupied }: StagingClaims,
): Plan {
  const result = resultOf(job.view);
  if (result?.ok !== true) {
    return planJobs(observed, [job]) ?? gate('Restore', job.doing);
  }
  if (isOptional(from) && result.empty === true) return planEmptyResult(from.location, seed);
  return planResult(observed, from, result) ?? planTakeOver(observed, seed, occupied);
}

function stagingJob(observed: Restoring, task: StagingTask, seed: ClaimView): DesiredJob {
  const source = sourceText(task.from);
  const target = claimName(observed.name, seed.ordinal);
  if (!isOptional(task.from)) {
    const doing = `verifying ${source} and copying its data to ${target}`;
    return desiredJob(observed, { task, claimUid: seed.uid, doing });
  }
  const doing = `restoring the newest backup in ${source} to ${target}, if there is one`;
  const another = `To restore another backup, ${RECREATE} with spec.bootstrap.restoreFrom.location`;
  const choices = [another, ignoreChoice(observed)];
  return { ...desiredJob(observed, { task, claimUid: seed.uid, doing }), choices };
}

function isOptional(
  from: StagingSource,
): from is StagingSource & { readonly location: BackupLocation; readonly ifPresent: true } {
  return 'location' in from && from.ifPresent === true;
}

/** The first member keeps the claim, on which the Job has written nothing. */
function planEmptyResult(destination: BackupLocation, { ordinal, uid, staging }: ClaimView): Plan {
  if (staging === undefined) return recordCheck(destination, 'Empty');
  return step({ type: 'takeClaim', ordinal, uid, isSeed: false }, 'there is nothing to restore');
}

function planResult(
  { status }: Restoring,
  from: StagingSource,
  { location, index, counters, startedAt, raised, warnings }: Extract<JobResult, { ok: true }>,
): Plan | undefined {
  const source = sourceText(from, location);
  if (status.restore?.source === source && status.restore.index === index) return undefined;
  // The command warns about any single volume, but the selection has compared them all.
  const ofVolumes = [
    ...(status.restore?.warnings ?? []),
    ...(raised === undefined ? [] : warnings.slice(0, raised.ownWarnings)),
  ];
  const details =
    'location' in from ? { backupStartedAt: startedAt, warnings } : { warnings: ofVolumes };
  const restore = { source, index, counters, raisedCounters: raised?.counters, ...details };
  return step({ type: 'recordRestore', restore }, `verified ${source}`);
}

/** The seed comes last, because its annotation ends the staging. */
function planTakeOver(observed: Restoring, seed: ClaimView, occupied: readonly ClaimView[]): Plan {
  const previousData = previousDataPath(observed.uid);
  const other = occupied.find((one) => one.uid !== seed.uid && one.previousData !== previousData);
  const { ordinal, uid } = other ?? seed;
  const moved = occupied.length > 0 && { previousData };
  return step(
    { type: 'takeClaim', ordinal, uid, isSeed: other === undefined, ...moved },
    `${claimName(observed.name, ordinal)} now belongs to this cluster`,
  );
}

function planTerminatingClaims({ name, restore }: Restoring): Plan | undefined {
  const claim = restore.claims.find(({ deleting }) => deleting);
  if (claim === undefined) return undefined;
  const message = `waiting for the deletion of ${claimName(name, claim.ordinal)}`;
  // The pod of a Job keeps its claim from being deleted.
  const [job] = restore.jobs;
  if (job === undefined) return gate('Restore', message);
  return step(deletion(job), message);
}

/** `reported` is the backup that the Job found within the location. */
function sourceText(from: StagingSource, reported = ''): string {
  if ('claim' in from) return `the volume ${from.claim}`;
  return locationText(reportedLocation(from.location, reported) ?? from.location);
}
