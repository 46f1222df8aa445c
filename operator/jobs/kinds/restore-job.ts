// The Jobs that check the backup destination of a new cluster and prepare its volumes.
import type { BackupLocation, RaiseSpec } from '../../api/cluster/backup-spec.ts';
import {
  destinationAccess,
  hasSameAccess,
  locationAccess,
  type LocationAccess,
} from '../../resources/backup-location.ts';
import type { JobSource, JobTask, PodAccess } from '../../resources/job-pod.ts';
import { claimName, GROUP, peerAddress } from '../../api/names.ts';
import { buildJob, type BuiltJob, type JobOptions } from '../build-job.ts';

const DATA_PATH = '/data/atomic';
const SOURCE_PATH = '/source/atomic';

/** What a Job does. Every task can be repeated. */
export type RestoreTask =
  /** Succeeds only if it can claim an empty destination. With `claimsInUse`, it also claims others. */
  | { readonly type: 'check'; readonly destination: BackupLocation; readonly claimsInUse?: boolean }
  /** Reports the contents of a copied volume without changing it. */
  | { readonly type: 'inspect'; readonly claim: string }
  /** Renames the data directory on a copied volume that a member is going to use. */
  | { readonly type: 'move'; readonly claim: string }
  /** Stages the data on the volume of the member that becomes the first voter. */
  | StagingTask;

export type StagingTask = {
  readonly type: 'restore';
  readonly ordinal: number;
  readonly from: StagingSource;
  /** The Job backs up the raised state to `into`, and stages it only after that. */
  readonly raise?: { readonly rules: readonly RaiseSpec[]; readonly into: BackupLocation };
};

export type StagingSource =
  /** With `ifPresent`, the location is the cluster's destination: the Job claims it, and it may be empty. */
  | { readonly location: BackupLocation; readonly ifPresent?: true }
  | { readonly claim: string; readonly allowStale: boolean };

type RestoreJobOptions = JobOptions & {
  readonly task: RestoreTask;
  /** The new cluster ID, which is also the restore ID. */
  readonly id: string;
};

/** Returns the path to which the previous data on a copied volume is moved. */
export function previousDataPath(id: string): string {
  return `${DATA_PATH}.before-${id}`;
}

export function restoreJob(cluster: JobSource, options: RestoreJobOptions): BuiltJob {
  const command = commandOf(cluster, options.task, options.id);
  return buildJob(cluster, options, { kind: 'restore', ...command });
}

type AsOwner = (destination: BackupLocation) => LocationAccess;
type Command = Pick<JobTask, 'command' | 'access'>;

function commandOf(cluster: JobSource, task: RestoreTask, id: string): Command {
  const asOwner = (destination: BackupLocation) => destinationAccess(cluster, destination, id);
  switch (task.type) {
    case 'check': {
      const storage = asOwner(task.destination);
      const env = task.claimsInUse === true ? [{ name: 'ATOMIC_CLAIM_IN_USE', value: '1' }] : [];
      const access = [storage, { env }];
      return { command: ['check_destination', `--from=${storage.argument}`], access };
    }
    case 'inspect':
      return { command: ['inspect', SOURCE_PATH, '--json'], access: [sourceVolume(task.claim)] };
    case 'move':
      return {
        command: ['move_aside', `--data-path=${DATA_PATH}`, `--to=${previousDataPath(id)}`],
        access: [dataVolume(task.claim)],
      };
    case 'restore': {
      const claim = claimName(cluster.name, task.ordinal);
      const { command, access } = withRaise(
        sourceOf(task.from, { claim, id }, asOwner),
        task,
        asOwner,
      );
      const target = [
        `--data-path=${DATA_PATH}`,
        `--group=${GROUP}`,
        `--restore-id=${id}`,
        `--cluster-id=${id}`,
        `--conf=${peerAddress(cluster, task.ordinal)}`,
      ];
      return {
        command: ['restore', ...command, ...target],
        access: [dataVolume(claim), ...access],
      };
    }
  }
}

function sourceOf(
  from: StagingSource,
  { claim, id }: { readonly claim: string; readonly id: string },
  asOwner: AsOwner,
): Command {
  if ('location' in from) {
    const { location, ifPresent = false } = from;
    const access = ifPresent ? asOwner(location) : locationAccess(location, { readOnly: true });
    const flags = ifPresent ? ['--if-present'] : [];
    return { command: [`--from=${access.argument}`, ...flags], access: [access] };
  }
  const isInPlace = from.claim === claim;
  const path = isInPlace ? previousDataPath(id) : SOURCE_PATH;
  return {
    command: [`--from-data-path=${path}`, ...(from.allowStale ? ['--allow-stale'] : [])],
    access: isInPlace ? [] : [sourceVolume(from.claim)],
  };
}

function withRaise(source: Command, { from, raise }: StagingTask, asOwner: AsOwner): Command {
  if (raise === undefined) return source;
  const into = asOwner(raise.into);
  const isShared = 'location' in from && hasSameAccess(from.location, raise.into);
  return {
    command: [
      ...source.command,
      `--raise=${JSON.stringify(raise.rules)}`,
      `--into=${into.argument}`,
    ],
    access: isShared ? [into] : [...source.access, into],
  };
}

function dataVolume(claim: string): PodAccess {
  return {
    volumes: [{ name: 'data', persistentVolumeClaim: { claimName: claim } }],
    mounts: [{ name: 'data', mountPath: '/data' }],
  };
}

function sourceVolume(claim: string): PodAccess {
  return {
    volumes: [{ name: 'source', persistentVolumeClaim: { claimName: claim, readOnly: true } }],
    mounts: [{ name: 'source', mountPath: '/source', readOnly: true }],
  };
}
