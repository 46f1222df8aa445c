import type { Command } from 'commander';
import { backupLocationSchema, type BackupLocation } from '../../api/cluster/backup-spec.ts';
import { locationRejection } from '../../resources/backup-location.ts';
import { UsageError } from '../io/failure.ts';
import { omitUndefined } from '../io/omit-undefined.ts';
import { flagsText } from '../render/flags-text.ts';

/** The flags that complete a location. The URL is given by `--to` or `--from`. */
export type LocationFlags = {
  readonly s3Endpoint?: string;
  readonly s3Region?: string;
  readonly s3Secret?: string;
  readonly s3Encryption?: string;
  readonly s3KmsKeyId?: string;
  readonly claim?: string;
  readonly path?: string;
};

/** The flag and the expected value for each field of a location. */
const EXPECTED: Readonly<Record<string, string>> = {
  url: 'the location must be s3://BUCKET[/PREFIX]; for a volume, use --claim',
  endpoint: '--s3-endpoint must be an http:// or https:// URL without credentials',
  region: '--s3-region must be the name of a region, such as eu-central-1',
  secretName: '--s3-secret must be the name of a Secret in the same namespace',
  encryption: '--s3-encryption must be AES256 or aws:kms',
  kmsKeyID: '--s3-kms-key-id must be the ID, ARN or alias of a key',
  claimName: '--claim must be the name of a PersistentVolumeClaim in the same namespace',
  path: '--path must be a relative path, such as daily/counters',
};

export function withLocationOptions(command: Command): Command {
  return command
    .option('--s3-endpoint <url>', 'URL of an S3-compatible service (default: Amazon S3)')
    .option('--s3-region <name>', 'region of the bucket')
    .option('--s3-secret <name>', 'Secret with AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY')
    .option('--claim <name>', 'PersistentVolumeClaim to use instead of a bucket')
    .option('--path <directory>', 'directory on that claim (default: its root)');
}

/**
 * Returns the location that the flags describe, or undefined if none of them is set.
 * @throws UsageError
 */
export function locationOf(
  [urlFlag, url]: readonly [flag: '--to' | '--from', url: string | undefined],
  { s3Endpoint, s3Region, s3Secret, s3Encryption, s3KmsKeyId, claim, path }: LocationFlags,
): BackupLocation | undefined {
  const settings = omitUndefined({
    endpoint: s3Endpoint,
    region: s3Region,
    secretName: s3Secret,
    encryption: s3Encryption,
    kmsKeyID: s3KmsKeyId,
  });
  if (url === undefined && Object.keys(settings).length > 0) {
    throw new UsageError(`the --s3- flags require ${urlFlag}`);
  }
  if (s3KmsKeyId !== undefined && s3Encryption !== 'aws:kms') {
    throw new UsageError('--s3-kms-key-id requires --s3-encryption=aws:kms');
  }
  if (claim === undefined && path !== undefined) throw new UsageError('--path requires --claim');
  if (claim === undefined) {
    return url === undefined ? undefined : validated({ s3: { url, ...settings } });
  }
  if (url !== undefined) throw new UsageError(`cannot use ${urlFlag} together with --claim`);
  return validated({ volume: { claimName: claim, ...omitUndefined({ path }) } });
}

function validated(fields: object): BackupLocation {
  const { data: location = {}, error } = backupLocationSchema('').safeParse(fields);
  const [issue] = error?.issues ?? [];
  const problem =
    issue === undefined
      ? locationRejection(location)
      : (EXPECTED[String(issue.path.at(-1))] ?? issue.message);
  if (problem !== undefined) throw new UsageError(problem);
  return location;
}

/** Formats the command that restores a location. It needs no AtomicBackup, which may be deleted. */
export function restoreCommandText({ s3, volume }: BackupLocation, otherFlags: string): string {
  const source = flagsText({
    '--from': s3?.url,
    '--s3-endpoint': s3?.endpoint,
    '--s3-region': s3?.region,
    '--s3-secret': s3?.secretName,
    '--claim': volume?.claimName,
    '--path': volume?.path,
  });
  return `kubectl atomic restore NEW-NAME ${otherFlags} ${source}`;
}
