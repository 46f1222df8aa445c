import { InvalidArgumentError, Option, type Command } from 'commander';
import { openLocation, type Location } from '../../../backup/location.ts';
import type { S3Options } from '../../../backup/s3-connection.ts';

/** Flags of every command that takes an `s3://` location. */
export type StorageFlags = {
  readonly s3Endpoint?: string;
  readonly s3Region?: string;
  readonly s3Encryption?: S3Options['encryption'];
  readonly s3KmsKeyId?: string;
};

/** Declares the `StorageFlags`. */
export function withStorageFlags(command: Command): Command {
  const encryption = new Option('--s3-encryption <kind>', 'server-side encryption of each write');
  return command
    .option(
      '--s3-endpoint <url>',
      'S3-compatible service; default: AWS_ENDPOINT_URL_S3, or Amazon S3',
    )
    .option('--s3-region <name>', 'region of the bucket; default: AWS_REGION, or us-east-1')
    .addOption(encryption.choices(['AES256', 'aws:kms']))
    .option(
      '--s3-kms-key-id <id>',
      'with --s3-encryption=aws:kms: the ID, ARN or alias of the key',
    );
}

/** Declares the fields of a `Writer`. The operator sets the variables. */
export function withOwnerFlags(command: Command): Command {
  const option = (flag: string, variable: string, description: string): Option =>
    new Option(flag, description).env(variable).argParser(ownerText);
  return command
    .addOption(
      option(
        '--owner <name>',
        'ATOMIC_OWNER',
        "this cluster's name; a destination records its first owner, and then rejects other names",
      ),
    )
    .addOption(
      option(
        '--writer-id <id>',
        'ATOMIC_WRITER_ID',
        'a unique ID of this cluster, to detect another cluster that uses the same --owner',
      ),
    )
    .addOption(
      option(
        '--take-over-from <claim>',
        'ATOMIC_TAKE_OVER_FROM',
        "with --owner: replace the destination's present owner, whose claim get_owner prints",
      ),
    );
}

function ownerText(text: string): string {
  if (/^[\w./-]{1,200}(@[0-9a-f]{8})?$/.test(text)) return text;
  throw new InvalidArgumentError('expected 1 to 200 letters, digits, "_", ".", "/" or "-".');
}

/** Opens a directory or an `s3://` location with the settings of the flags. */
export function locationOf(
  text: string,
  {
    s3Endpoint: endpoint,
    s3Region: region,
    s3Encryption: encryption,
    s3KmsKeyId: kmsKeyId,
  }: StorageFlags,
  signal?: AbortSignal,
  idleTimeoutMs?: number,
): Promise<Location> {
  return openLocation(text, { endpoint, region, encryption, kmsKeyId, signal, idleTimeoutMs });
}
