import type { BackupLocation } from '../../api/cluster/backup-spec.ts';
import type { BackupTask } from './backup-job.ts';
import { locationAccess } from '../../resources/backup-location.ts';
import type { JobSource } from '../../resources/job-pod.ts';
import { clientAccess } from '../../resources/stateful-set.ts';
import { buildJob, type BuiltJob, type JobOptions } from '../build-job.ts';

/** A command of `atomic admin` that reads backups. Only `stage_backup` contacts the members. */
export type RecoveryTask = {
  readonly command: 'find_backup' | 'stage_backup';
  readonly from: BackupLocation;
  readonly flags: readonly string[];
};

type Options = JobOptions & Pick<BackupTask, 'tls'>;

/** Returns a Job that mounts no member's volume, so the members keep running. */
export function recoveryJob(source: JobSource, task: RecoveryTask, options: Options): BuiltJob {
  const { tls } = options;
  const storage = locationAccess(task.from, { readOnly: true });
  const command = [task.command, `--from=${storage.argument}`, ...task.flags];
  const access = task.command === 'stage_backup' ? [clientAccess(source, tls), storage] : [storage];
  return buildJob(source, options, { kind: 'recovery', command, access });
}
