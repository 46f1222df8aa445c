import type { Command } from 'commander';
import { openLocation, type Location } from '../backup/location.ts';

/** Flags of every command that takes an `s3://` location. */
export type StorageFlags = { readonly s3Endpoint?: string; readonly s3Region?: string };

/** Declares `--s3-endpoint` and `--s3-region`. */
export function withStorageFlags(command: Command): Command {
  return command
    .option('--s3-endpoint <url>', 'S3-compatible service; default: AWS_ENDPOINT_URL, or Amazon S3')
    .option('--s3-region <name>', 'region of the bucket; default: AWS_REGION, or us-east-1');
}

/** Opens a directory or an `s3://` location with the settings of the flags. */
export function locationOf(
  text: string,
  { s3Endpoint: endpoint, s3Region: region }: StorageFlags,
  signal?: AbortSignal,
): Promise<Location> {
  return openLocation(text, { endpoint, region, signal });
}
