import { ATOMIC_BACKUP, type AtomicBackupObject } from '../../api/atomic-backup.ts';
import { verifiedBackupSchema, type VerifiedBackup } from '../../api/atomic-cluster-recovery.ts';
import type { BackupLocation } from '../../api/cluster/backup-spec.ts';
import { isRestored, originalBackupOf } from '../../backup/restored-object.ts';
import { locationRejection, reportedLocation } from '../../resources/backup-location.ts';
import type { RecoveryTask } from '../../jobs/kinds/recovery-job.ts';
import type { RecoveryObject } from '../recovery-object.ts';
import { runJob, type BackupContext, type JobProgress } from './jobs.ts';

export const LATEST = 'latest';
const OBJECT_NAME = /^[a-z0-9.-]+$/;
const WARNINGS_LENGTH_MAX = 2_048;

/** Neither field is set while the Job runs. */
export type Selected = { readonly backup?: VerifiedBackup; readonly failure?: string };

/** Returns the backup that the status has pinned for `selector`, or else lets a Job find and verify one. */
export async function selectBackup(
  recovery: RecoveryObject,
  selector: string,
  context: BackupContext,
): Promise<Selected> {
  const pinned = recovery.status?.backup;
  if (pinned?.selector === selector) return { backup: pinned };
  const task = await taskFor(selector, context);
  if (typeof task === 'string') return { failure: task };
  const failure = locationRejection(task.from);
  return failure === undefined
    ? selectedBy(await runJob(recovery, task, context), task, selector)
    : { failure };
}

function selectedBy(
  { result, ...progress }: JobProgress,
  { from }: RecoveryTask,
  selector: string,
): Selected {
  if (result === undefined) return progress;
  const { identity, index, counters, startedAt, warnings } = result;
  const { data: backup } = verifiedBackupSchema.safeParse({
    ...identity,
    selector,
    counters,
    startedAt,
    location: reportedLocation(from, result.location),
    lastLog: { term: identity?.term, index },
    warnings: warnings.join('; ').slice(0, WARNINGS_LENGTH_MAX) || undefined,
  });
  return backup === undefined ? { failure: 'the Job has reported an invalid result' } : { backup };
}

/** Returns the task, or why there is none. */
async function taskFor(
  name: string,
  { api, observation }: BackupContext,
): Promise<RecoveryTask | string> {
  const { namespace, spec } = observation;
  const mayBeObject = name !== LATEST && OBJECT_NAME.test(name);
  const object = mayBeObject
    ? await api.get<AtomicBackupObject>(ATOMIC_BACKUP, { namespace, name })
    : undefined;
  const { destination } = spec.backup ?? {};
  if (object === undefined) return searchTask(name, destination);
  if (object.spec?.clusterName !== observation.name)
    return 'that AtomicBackup belongs to another cluster';
  return taskOfObject(object, object.spec.destination ?? destination);
}

function taskOfObject(
  object: AtomicBackupObject,
  destination: BackupLocation | undefined,
): RecoveryTask | string {
  const { phase = 'Pending', location } = object.status ?? {};
  if (phase === 'Complete' && location !== undefined)
    return { command: 'find_backup', from: location, flags: [] };
  if (phase === 'Expired' || !isRestored(object)) return `that AtomicBackup is ${phase}`;
  const original = originalBackupOf(object);
  return original === undefined
    ? 'that AtomicBackup was restored from a copy that was not complete: select the backup ' +
        'by its time instead'
    : searchTask(original, destination);
}

function searchTask(selector: string, from: BackupLocation | undefined): RecoveryTask | string {
  if (from === undefined) return 'the cluster has no spec.backup.destination: set it';
  return { command: 'find_backup', from, flags: [`--select=${selector}`] };
}
