import type { Command } from 'commander';
import { atomicClusterSpecSchema } from '../../api/cluster/cluster-spec.ts';
import type { RestoreSource } from '../../api/cluster/backup-spec.ts';
import type { OpenContext } from '../io/dependencies.ts';
import { UsageError } from '../io/failure.ts';
import { omitUndefined } from '../io/omit-undefined.ts';
import {
  outputOption,
  parseReplicas,
  parseVersion,
  timeoutOption,
  type WaitFlags,
} from '../io/options.ts';
import { locationOf, type LocationFlags, withLocationOptions } from './location-flags.ts';
import { restoreCluster, type RestoreRequest } from './restore-cluster.ts';
import { takeBackup } from './take-backup.ts';
import { RESTORE_HELP } from '../help.ts';

type BackupFlags = LocationFlags &
  WaitFlags & { readonly to?: string; readonly output: 'text' | 'json' };

type RestoreFlags = LocationFlags &
  WaitFlags & {
    readonly backup?: string;
    readonly from?: string;
    readonly volumes?: string;
    readonly like?: string;
    readonly replicas?: number;
    readonly version?: string;
    readonly storageSize?: string;
    readonly storageClass?: string;
    readonly dryRun?: boolean;
  };

/** Adds `kubectl atomic backup` and `kubectl atomic restore`. */
export function addBackupCommands(program: Command, context: OpenContext): void {
  const backup = program
    .command('backup <NAME>')
    .description('Take a backup of a cluster, and wait until it has been verified.')
    .option('--to <url>', 's3://BUCKET/PREFIX (default: spec.backup.destination)');
  withLocationOptions(backup)
    .option('--s3-encryption <kind>', 'server-side encryption: AES256 or aws:kms')
    .option('--s3-kms-key-id <id>', 'with aws:kms: the ID, ARN or alias of the key')
    .option('--no-wait', 'exit as soon as the backup is requested')
    .addOption(timeoutOption('how long to wait for the backup', '1h'))
    .addOption(outputOption())
    .action((name: string, flags: BackupFlags) =>
      takeBackup(
        name,
        { ...flags, destination: locationOf(['--to', flags.to], flags) },
        context('change'),
      ),
    );
  const restore = program
    .command('restore')
    .argument('<NAME>', 'name of the new cluster')
    .description('Create a cluster from a backup or copied volumes, and wait until it is ready.')
    .addHelpText('after', RESTORE_HELP)
    .option('--backup <name>', 'restore this AtomicBackup')
    .option('--volumes <cluster>', 'restore from the copied claims data-CLUSTER-N')
    .option('--from <url>', 'restore this s3:// backup, or the newest one in this folder');
  withLocationOptions(restore)
    .option(
      '--like <cluster>',
      'copy its users, access rules and size (default: the cluster of --backup or --volumes)',
    )
    .option('--replicas <n>', 'spec.replicas of the new cluster', parseReplicas)
    .option('--version <tag>', 'spec.version of the new cluster', parseVersion)
    .option('--storage-size <quantity>', "size of each member's volume")
    .option('--storage-class <name>', "storage class of the members' volumes")
    .option('--dry-run', 'only print the AtomicCluster, so that you can add settings and apply it')
    .option('--no-wait', 'exit as soon as the cluster is created')
    .addOption(timeoutOption('how long to wait for the cluster', '1h'))
    .action((name: string, flags: RestoreFlags) => {
      const request = { restoreFrom: sourceOf(flags), settings: settingsOf(flags) };
      requireValid(request);
      return restoreCluster(name, { ...flags, ...request }, context('change'));
    });
}

function sourceOf(flags: RestoreFlags): RestoreSource {
  const { backup: backupName, from, volumes: clusterName } = flags;
  const source = omitUndefined({
    backupName,
    location: locationOf(['--from', from], flags),
    volumes: clusterName === undefined ? undefined : { clusterName },
  });
  if (Object.keys(source).length === 1) return source;
  throw new UsageError('pass exactly one of --backup, --from, --claim and --volumes');
}

function settingsOf(flags: RestoreFlags): RestoreRequest['settings'] {
  const { replicas, version, storageSize: size, storageClass: storageClassName } = flags;
  const storage = omitUndefined({ size, storageClassName });
  return {
    ...omitUndefined({ replicas, version }),
    ...(Object.keys(storage).length > 0 && { storage }),
  };
}

function requireValid({
  restoreFrom,
  settings,
}: Pick<RestoreRequest, 'restoreFrom' | 'settings'>): void {
  const { error } = atomicClusterSpecSchema.safeParse({ ...settings, bootstrap: { restoreFrom } });
  const [issue] = error?.issues ?? [];
  if (issue !== undefined) throw new UsageError(`invalid value for spec.${issue.path.join('.')}`);
}
