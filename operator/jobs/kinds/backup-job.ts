import type { Retention } from '../../../common/backup/retention.ts';
import type { BackupLocation, RaiseSpec } from '../../api/cluster/backup-spec.ts';
import { destinationAccess } from '../../resources/backup-location.ts';
import {
  jobAddress,
  variablesOf,
  type JobSource,
  type PodAccess,
} from '../../resources/job-pod.ts';
import { clientAccess } from '../../resources/stateful-set.ts';
import type { PodTls } from '../../resources/tls.ts';
import { buildJob, type BuiltJob, type JobOptions } from '../build-job.ts';
import { JOB_POLICIES } from '../policies.ts';

/** Where the Job shares CPUs with the members, a faster backup would slow down their callers. */
const MIB_PER_SECOND = 4;

export type BackupTask = JobOptions & {
  /** The TLS settings of the members; undefined if they use plaintext. */
  readonly tls: PodTls | undefined;
  readonly clusterId: string;
  readonly destination: BackupLocation;
  /** UID of the AtomicCluster. */
  readonly writerId: string | undefined;
  /** If undefined, the Job deletes no backups. */
  readonly keep: Retention | undefined;
  readonly isOnDemand?: boolean;
  readonly history?: {
    /** The lineage that replaces all other histories, and the name of the backup that it began with. */
    readonly lineage?: string;
    readonly source?: string | undefined;
    /** What the reopening of that lineage is going to apply. */
    readonly raises?: readonly RaiseSpec[] | undefined;
    /** The name of the backup whose writes are given up. */
    readonly abandon?: string | undefined;
    readonly isProvisional?: boolean;
  };
};

/** Returns a Job that streams a backup from the members to the destination and verifies it. */
export function backupJob(source: JobSource, task: BackupTask): BuiltJob {
  const { tls, clusterId, destination, writerId, history } = task;
  const storage = destinationAccess(source, destination, writerId);
  const command = [
    'backup',
    `--into=${storage.argument}`,
    `--cluster-id=${clusterId}`,
    `--mib-per-second=${MIB_PER_SECOND}`,
    `--timeout-ms=${JOB_POLICIES.backup.deadlinesMs.running}`,
  ];
  const access = [
    clientAccess(source, tls, jobAddress(source)),
    storage,
    retentionSettings(task),
    historySettings(history),
  ];
  return buildJob(source, task, { kind: 'backup', command, access });
}

function historySettings(history: BackupTask['history'] = {}): PodAccess {
  const values = {
    ATOMIC_CHOOSE_LINEAGE: history.lineage,
    ATOMIC_KEEP_BACKUP: history.source,
    ATOMIC_PENDING_RAISES: history.raises && JSON.stringify(history.raises),
    ATOMIC_ABANDON: history.abandon,
    ATOMIC_PROVISIONAL: history.isProvisional === true ? 'true' : undefined,
  };
  return { env: variablesOf(values) };
}

/** The Job runs the members' image, which ignores a variable that it is too old to know. */
function retentionSettings({ keep, isOnDemand }: BackupTask): PodAccess {
  const names = keep?.onDemandNames ?? [];
  const env = variablesOf({
    ATOMIC_ON_DEMAND: isOnDemand === true ? 'true' : undefined,
    ATOMIC_ON_DEMAND_NAMES: names.length > 0 ? names.join(',') : undefined,
  });
  if (keep === undefined) return { env };
  const { count, hourly = 0, daily = 0 } = keep;
  const periods = hourly + daily === 0 ? [] : [`--keep-hourly=${hourly}`, `--keep-daily=${daily}`];
  return { flags: [`--keep=${count}`, ...periods], env };
}
