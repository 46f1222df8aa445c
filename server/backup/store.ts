import { setTimeout } from 'node:timers/promises';
import { backoffMs } from '../../common/scheduling/backoff.ts';
import { checkNotInterrupted } from './backup-error.ts';

const TEXT_BYTES_MAX = 1 << 20;
/** The last pause is several times what a change of a record takes on a distant store. */
const BACKOFF = { firstMs: 50, lastMs: 4_000, jitter: 1 };

/** The bytes of one file, in order. The consumer may keep each chunk. */
export type ByteStream = AsyncIterable<Uint8Array>;

/** The named files of one backup. Errors name the location and the cause. */
export type BackupReader = {
  /** Identifies the backup in messages. */
  readonly location: string;
  /** The stream throws if the file is missing or unreadable. */
  readonly read: (name: string) => ByteStream;
};

/** A location that held no backup when it was opened. Errors name the location and the cause. */
export type BackupWriter = BackupReader & {
  /** Creates a file and resolves once it is durable. Overwrites none, if the store has an atomic create. */
  readonly write: (name: string, bytes: ByteStream) => Promise<void>;
  /** Completes the backup by storing its manifest, atomically and durably. */
  readonly commit: (manifest: Uint8Array) => Promise<void>;
  /** Removes what this writer has written, as far as possible. Never rejects. */
  readonly discard: () => Promise<void>;
};

/** The names directly in a folder, sorted. */
export type FolderListing = {
  readonly files: readonly string[];
  readonly folders: readonly string[];
};

/** A directory or an S3 prefix, which need not exist. Methods reject with a `BackupError`. */
export type BackupFolder = BackupReader & {
  readonly child: (name: string) => BackupFolder;
  readonly list: () => Promise<FolderListing>;
  /** Rejects unless the folder is empty. */
  readonly openWriter: () => Promise<BackupWriter>;
  /**
   * Creates one small file atomically and durably, and the folder if necessary. Resolves with false
   * if the file exists, even with the same content. An S3 service without an atomic create
   * may replace the file instead.
   */
  readonly createFile: (name: string, bytes: Uint8Array) => Promise<boolean>;
  /** Waits after `losses` lost races in a row, so that another writer can finish. */
  readonly backOff: (losses: number) => Promise<void>;
  /** Deletes a file durably, if it exists. */
  readonly deleteFile: (name: string) => Promise<void>;
  /** Deletes the folder itself, unless it holds anything. */
  readonly deleteIfEmpty: () => Promise<void>;
  /** Discards the parts of unfinished uploads to the selected child folders, which no listing shows. */
  readonly abortUploads: (isSelected: (child: string) => boolean) => Promise<void>;
};

/** Implements `BackupFolder.backOff` with a random delay that grows. */
export async function backOff(losses: number, signal: AbortSignal | undefined): Promise<void> {
  const delayMs = backoffMs(BACKOFF, losses, Math.random());
  await setTimeout(delayMs, undefined, { signal }).catch(() => undefined);
  checkNotInterrupted(signal);
}

/**
 * Reads a small file as UTF-8.
 *
 * @throws BackupError NotFound if it is missing; Error if it exceeds 1 MiB.
 */
export async function readText(reader: BackupReader, name: string): Promise<string> {
  let all = Buffer.alloc(0);
  for await (const chunk of reader.read(name)) {
    all = Buffer.concat([all, chunk]);
    if (all.length > TEXT_BYTES_MAX) throw new Error('the file is too large');
  }
  return all.toString();
}
