// Measures the progress of a cluster towards its spec. The times are kept in the status, so that
// the deadlines for Stalled survive a restart of the operator.
import { createHash } from 'node:crypto';
import type { AtomicClusterStatus } from '../api/cluster/cluster-status.ts';
import { timestamp } from '../controller/kubernetes-time.ts';
import { recordedVoters } from './group/membership.ts';
import type { Observed } from './observed.ts';
import { claimsOfOtherClass, undersizedClaims } from './pods/claim-state.ts';
import { outdatedPods } from './template/template-state.ts';

export type Progress = NonNullable<AtomicClusterStatus['progress']>;

const HASH_LENGTH = 12;

/** PodFailing is among these reasons because a crashing pod seems to recover at each start. */
const UNBLOCKED = ['Progressing', 'ProgressDeadlineExceeded', 'PodFailing'];

/** Returns `status.progress`. `stall` is the reason of the Stalled condition. */
export function progressOf(observed: Observed, stall = 'Progressing'): Progress {
  const before = observed.status.progress;
  const step = stepOf(observed, stall);
  const kept = before?.step === step ? before : undefined;
  const specChangedAt = specChangeTime(observed);
  // A copy pauses between attempts, which must not shorten its deadline.
  const copiesData = kept?.copiesData === true || isCopyingData(observed);
  return {
    step,
    since: kept?.since ?? timestamp(new Date(observed.now)),
    ...(specChangedAt !== undefined && { specChangedAt }),
    ...(copiesData && { copiesData }),
  };
}

/** Returns `status.progress` of a healthy group that waits for these settings. */
export function settingsProgressOf(
  { status, generation, now }: Observed,
  settings: readonly string[],
): Progress {
  const step = hashOf([generation, settings]);
  return status.progress?.step === step
    ? status.progress
    : { step, since: timestamp(new Date(now)) };
}

/** Returns how long ago the spec changed; Infinity if it never has, or the cluster was Ready since. */
export function sinceSpecChangeMs(observed: Observed): number {
  const time = specChangeTime(observed);
  return time === undefined ? Infinity : Date.parse(observed.now) - Date.parse(time);
}

function specChangeTime({ status, generation, now }: Observed): string | undefined {
  const { observedGeneration = generation, progress } = status;
  return observedGeneration === generation ? progress?.specChangedAt : timestamp(new Date(now));
}

/**
 * Hashes what changes when an operation completes a step. It omits what also changes in a crash
 * loop or at a restart of the operator: readiness, the UIDs of pods, the leader and the log.
 */
function stepOf(observed: Observed, stall: string): string {
  const { generation, statefulSet, group, claims, recovery, status } = observed;
  const voters = group?.voters.map(({ ordinal }) => ordinal) ?? recordedVoters(observed);
  const state = [
    generation,
    // Work that was blocked gets a new deadline when it can continue.
    UNBLOCKED.includes(stall),
    [statefulSet?.uid, statefulSet?.templateHash, statefulSet?.replicas],
    voters.toSorted((a, b) => a - b),
    outdatedPods(observed).filter(({ deleting }) => !deleting).length,
    claims.filter(({ bound, lost }) => bound && !lost).length,
    undersizedClaims(observed).length,
    claimsOfOtherClass(observed).length,
    [recovery?.name, recovery?.state],
    [status.restore?.check?.result, status.restore?.source],
  ];
  return hashOf(state);
}

function hashOf(state: readonly unknown[]): string {
  return createHash('sha256').update(JSON.stringify(state)).digest('hex').slice(0, HASH_LENGTH);
}

/** Returns whether the cluster waits for work whose duration depends on the amount of data. */
function isCopyingData({ group, restore, recovery }: Observed): boolean {
  if (restore !== undefined) return restore.jobs.length > 0 || restore.backup?.phase === 'Running';
  const isRecoveryCopying = ['Detected', 'Approved', 'SafetyCopy'].includes(recovery?.state ?? '');
  return isRecoveryCopying || group?.sendsSnapshot === true;
}
