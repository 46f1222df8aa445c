import { ATOMIC_BACKUP, type AtomicBackupObject } from '../../api/atomic-backup.ts';
import { raisesOf } from '../../api/atomic-cluster-recovery.ts';
import { completionOf, choiceBackup } from '../../backup/backup-object.ts';
import { ApiError } from '../../controller/api-error.ts';
import { withCustomMetadata } from '../../resources/custom-metadata.ts';
import type { RecoveryObject } from '../recovery-object.ts';
import type { BackupContext } from './jobs.ts';

/** A failed AtomicBackup is replaced at this age. */
const RETRY_MS = 30_000;

/**
 * Takes the backup that makes `lineage` the one that a rebuild restores, and repeats it after a
 * failure. Returns what it is waiting for, or undefined once it is complete.
 */
export async function recordChoice(
  recovery: RecoveryObject,
  lineage: string,
  context: BackupContext,
): Promise<string | undefined> {
  const { api, objects, observation, signal } = context;
  if (observation.spec.backup === undefined) return undefined;
  const { uid, generation } = recovery.metadata;
  // The backup includes the raises, so each edit of them needs another.
  const attempt = [uid, generation, raisesOf(recovery, observation.spec.bootstrap)];
  const desired = choiceBackup(objects.cluster, { lineage, attempt });
  const waiting =
    `waiting for the AtomicBackup ${desired.metadata.name}, which saves the recovered data ` +
    'for later restores';
  const live = await api.get<AtomicBackupObject>(ATOMIC_BACKUP, desired.metadata);
  signal.throwIfAborted();
  if (live === undefined) return `${waiting}${await create(desired, context)}`;
  const { phase } = live.status ?? {};
  if (phase === 'Complete' || phase === 'Expired') return undefined;
  const { message = 'it is pending', lastTransitionTime = '' } = completionOf(live) ?? {};
  if (
    phase === 'Failed' &&
    Date.parse(observation.now) - Date.parse(lastTransitionTime) >= RETRY_MS
  ) {
    await api.delete(ATOMIC_BACKUP, live.metadata);
  }
  return `${waiting}: ${message}`;
}

/** Returns the end of the message: empty, or why Kubernetes rejects the object. */
async function create(
  backup: AtomicBackupObject,
  { api, observation }: BackupContext,
): Promise<string> {
  const metadata = withCustomMetadata(backup.metadata, observation.spec.commonMetadata);
  try {
    await api.create(ATOMIC_BACKUP, { ...backup, metadata });
    return '';
  } catch (error) {
    if (error instanceof ApiError && error.isRejection) return `: ${error.message}`;
    throw error;
  }
}
