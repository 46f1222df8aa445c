import { ATOMIC_CLUSTER_RECOVERY } from '../api/atomic-cluster-recovery.ts';
import { durationMs } from '../api/fields/duration.ts';
import { ApiError } from '../controller/api-error.ts';
import { isMajorityReady } from '../observation/group/reachability.ts';
import type { Fact } from '../observation/observed.ts';
import { hasOnlyBackups, restoresByPolicy } from './from-backup/empty-volumes.ts';
import type { BackupContext } from './from-backup/jobs.ts';
import { isRestored, newRecovery, nextName, type RecoveryObject } from './recovery-object.ts';

/** Empty disks are certain, so this only lets a tool finish restoring the namespace. */
const EMPTY_GRACE_MS = 30_000;
const POLICY_ATTEMPTS_MAX = 3;

type Context = BackupContext & { readonly facts: ReadonlyMap<string, Fact> };

/** Creates a recovery after the majority is lost. It only plans, unless RestoreIfPresent applies. */
export async function createIfNeeded(
  context: Context,
  all: readonly RecoveryObject[],
): Promise<void> {
  if (!isLost(context) || isMajorityReady(context.observation)) return;
  if (wasAborted(context, all.at(-1))) return;
  const failed = all.filter(({ status }) => status?.state === 'Failed' && status.plan?.byPolicy);
  if (restoresByPolicy(context.observation) && failed.length >= POLICY_ATTEMPTS_MAX) return;
  const { observation, api, objects } = context;
  const { name } = observation;
  const object = newRecovery(objects.cluster, {
    name: nextName(name, all),
    spec: { clusterName: name },
  });
  try {
    await api.create(ATOMIC_CLUSTER_RECOVERY, object);
  } catch (error) {
    // A conflict means that the recovery was created concurrently.
    if (!(error instanceof ApiError && error.isConflict)) throw error;
  }
}

function isLost({ observation, facts }: Context): boolean {
  const { spec, status, deleting, group } = observation;
  const { mode, quorumLossGracePeriod } = spec.disasterRecovery;
  const isEnabled = mode === 'PlanOnly' || restoresByPolicy(observation);
  if (deleting || spec.paused || spec.hibernate || !isEnabled) return false;
  const heldMs = facts.get('noLeader')?.heldMs ?? 0;
  const graceMs = durationMs(quorumLossGracePeriod);
  if (hasOnlyBackups(observation)) return heldMs >= Math.min(graceMs, EMPTY_GRACE_MS);
  return group === undefined && heldMs >= graceMs && status.lineage !== undefined;
}

/**
 * Whether an administrator aborted the last recovery and the cluster has not been healthy since.
 */
function wasAborted({ observation }: Context, newest: RecoveryObject | undefined): boolean {
  if (newest?.spec?.resolution !== 'Abort') return false;
  // A backup tool has recreated the object, with a decision about an earlier loss.
  if (isRestored(newest)) return false;
  const { since = '' } = newest.status ?? {};
  const { observedAt = '' } = observation.status.watermark ?? {};
  return !(Date.parse(observedAt) > Date.parse(since));
}
