import type { JobResult } from '../../../../proto/backup/job-result.ts';
import type { ClaimView } from '../../../observation/observed.ts';
import { locationText, reportedLocation } from '../../../resources/backup-location.ts';
import { claimName } from '../../../api/names.ts';
import { previousDataPath, type StagingSource } from '../../../resources/restore-job.ts';
import type { Plan } from '../action.ts';
import { planExpansion } from '../volumes.ts';
import { gate } from '../waiting.ts';
import { desiredJob, planJobs, planOtherJobs, step, type Restoring } from './steps.ts';

export type Staging = {
  /** The member that becomes the first voter. */
  readonly ordinal: number;
  readonly from: StagingSource;
  /** The claims whose previous data must be moved aside first. */
  readonly occupied: readonly ClaimView[];
};

/** Plans the steps that end with the restored data on a claim that has this cluster's ID. */
export function planStaging(observed: Restoring, staging: Staging): Plan {
  const { name, restore } = observed;
  const { ordinal, from, occupied } = staging;
  const target = claimName(name, ordinal);
  const seed = restore.claims.find((claim) => claim.ordinal === ordinal);
  if (seed === undefined) {
    return step({ type: 'createClaim', ordinal }, `creating the claim ${target}`);
  }
  const moves = occupied.map(({ ordinal: moved, uid }) => {
    const claim = claimName(name, moved);
    const doing = `moving the previous data on ${claim} aside`;
    return desiredJob(observed, { task: { type: 'move', claim }, claimUid: uid, doing });
  });
  const job = desiredJob(observed, {
    task: { type: 'restore', ordinal, from },
    claimUid: seed.uid,
    doing: `verifying ${sourceText(from)} and copying its data to ${target}`,
  });
  const unmoved = moves.filter(({ view }) => view?.succeeded !== true);
  const first =
    planOtherJobs(observed, [...moves, job]) ??
    planTerminatingClaims(observed) ??
    planExpansion({ ...observed, claims: observed.claims.filter(({ uid }) => uid === seed.uid) }) ??
    planJobs(observed, unmoved);
  if (first !== undefined) return first;
  const outcome = job.view?.outcome;
  if (outcome?.type !== 'finished' || !outcome.result.ok) {
    return planJobs(observed, [job]) ?? gate('Restore', job.doing);
  }
  return planResult(observed, from, outcome.result) ?? planTakeOver(observed, seed, occupied);
}

function planResult(
  { status }: Restoring,
  from: StagingSource,
  { location, index, counters, startedAt, warnings }: Extract<JobResult, { ok: true }>,
): Plan | undefined {
  const source = sourceText(from, location);
  if (status.restore?.source === source && status.restore.index === index) return undefined;
  // The command warns about any single volume, but the selection has compared them all.
  const ofBackup = 'location' in from ? { backupStartedAt: startedAt, warnings } : {};
  const restore = { source, index, counters, ...ofBackup };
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
  return step({ type: 'deleteRestoreJob', job: job.name, uid: job.uid }, message);
}

/** `reported` is the backup that the Job found within the location. */
function sourceText(from: StagingSource, reported = ''): string {
  if ('claim' in from) return `the volume ${from.claim}`;
  return locationText(reportedLocation(from.location, reported) ?? from.location);
}
