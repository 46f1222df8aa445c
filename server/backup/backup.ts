import { createHash } from 'node:crypto';
import {
  MANIFEST_FILE,
  manifestSchema,
  type BackupFile,
  type BackupManifest,
  type RestoreRequest,
  type BackupSource,
} from '../../common/backup/manifest.ts';
import { checksumText, crc32c } from '../../common/files/crc32c.ts';
import { OlderFormatError } from '../../common/files/older-format.ts';
import { messageOf } from '../../common/model/error.ts';
import { sealedJson, unsealedJson } from '../../common/files/sealed-json.ts';
import { BackupError, isAccessFailure, reasonOf } from './backup-error.ts';
import { readText, type BackupReader, type BackupWriter, type ByteStream } from './store.ts';

/**
 * Rejects unless a server could load a snapshot with these files and its content matches its state
 * hash. Resolves with the number of counters.
 */
export type ValidateContent = (
  names: readonly string[],
  read: BackupReader['read'],
) => Promise<number>;

/** Loads the parser of snapshots on demand, because it would slow down every other command. */
export const validateContent: ValidateContent = async (names, read) => {
  const { validateSnapshotStreams } = await import('../atomic/snapshot/files.ts');
  return (await validateSnapshotStreams(names, read)).counters;
};

/**
 * Writes a backup, reads it back and validates it, and only then stores its manifest. On failure,
 * removes what it has written.
 *
 * @param laterFields - completes the description after the transfer, which it must not delay.
 */
export function saveBackup(
  source: BackupSource,
  writer: BackupWriter,
  validate = validateContent,
  laterFields?: () => Promise<Partial<BackupSource['description']>>,
): Promise<BackupManifest> {
  return committing(writer, async (): Promise<BackupManifest> => {
    const files: BackupFile[] = [];
    for await (const { name, bytes } of source.files) {
      const digest = new Digest();
      await writer.write(name, digest.passThrough(bytes));
      files.push({ name, ...digest.finish() });
    }
    const counters = await verifyFiles(writer, files, validate).catch((error: unknown) => {
      throw asCorruption(error, 'the backup was discarded; check the storage and the member');
    });
    return { format: 1, ...source.description, ...(await laterFields?.()), counters, files };
  });
}

/**
 * Reads the manifest of a backup, and verifies the size, checksums and content of its files.
 *
 * @throws BackupError Corrupt, which names the missing or corrupt file; Failed for an older format.
 */
export async function verifyBackup(reader: BackupReader): Promise<BackupManifest> {
  const manifest = await readManifest(reader);
  try {
    return { ...manifest, counters: await verifyFiles(reader, manifest.files, validateContent) };
  } catch (error) {
    throw asCorruption(error, 'use another backup');
  }
}

/** Returns the total size of the files of a backup, in bytes. */
export function sizeOf({ files }: BackupManifest): number {
  return files.reduce((sum, file) => sum + file.size, 0);
}

/** Identifies the content of a backup: the SHA-256 of its files' digests, in hex. */
export function digestOf({ files }: BackupManifest): string {
  const digests = files.map(({ sha256 }) => sha256).join('');
  return createHash('sha256').update(digests).digest('hex');
}

/** Returns a function that reads one of `files`. The stream throws at its end if the file differs. */
export function checkedReader(
  reader: BackupReader,
  files: readonly BackupFile[],
): BackupReader['read'] {
  return (name) => {
    const file = files.find((one) => one.name === name);
    if (file === undefined) throw new Error(`the manifest does not list ${name}`);
    return checkedBytes(reader, file);
  };
}

/** Copies the files of a verified backup and then stores `request` as their manifest. */
export async function stageBackup(
  reader: BackupReader,
  writer: BackupWriter,
  request: RestoreRequest,
): Promise<void> {
  await committing(writer, async () => {
    for (const file of request.files) await writer.write(file.name, checkedBytes(reader, file));
    return request;
  });
}

/** Returns a warning for each reason why the backup may differ from the acknowledged writes. */
export function warningsOf(manifest: BackupManifest): string[] {
  const { consistency, firstUnconfirmedIndex: first, lastIncludedIndex: last } = manifest;
  const warnings: string[] = consistency === 'linearizable' ? [] : [WARNINGS[consistency]];
  if (manifest.logEndUnverified === true) warnings.push(WARNINGS.logEndUnverified);
  if (first === undefined) return warnings;
  const entries = `the backup includes entries ${first} to ${last}, which were not known to be committed`;
  return [...warnings, `${entries}: their writes may or may not have been acknowledged`];
}

const WARNINGS = {
  stale: 'the backup is marked as stale: it may lack any number of acknowledged writes',
  offline:
    'the backup holds the data of one stopped member: it lacks any acknowledged write that ' +
    'this member had not received',
  logEndUnverified:
    "the end of the member's log cannot be verified, because log/durable was missing or invalid: " +
    'the backup may lack writes that this member acknowledged; prefer a backup of another member',
} as const;

/** Commits the manifest that `write` returns, or discards the files if anything fails. */
async function committing<T extends object>(
  writer: BackupWriter,
  write: () => Promise<T>,
): Promise<T> {
  try {
    const manifest = await write();
    await writer.commit(sealedJson(manifest));
    return manifest;
  } catch (error) {
    await writer.discard();
    throw error;
  }
}

/** @throws BackupError NotFound if there is no manifest; Corrupt if it is invalid. */
export async function readManifest(reader: BackupReader): Promise<BackupManifest> {
  const { location } = reader;
  let manifest: unknown;
  try {
    manifest = unsealedJson(await readText(reader, MANIFEST_FILE));
  } catch (cause) {
    if (isAccessFailure(cause)) throw cause;
    const text = `cannot read the manifest of ${location}: ${messageOf(cause)}`;
    const message = `${text}; it is not a backup, or the backup is incomplete or corrupt`;
    throw new BackupError(reasonOf(cause) ?? 'Corrupt', message, { cause });
  }
  const parsed = manifestSchema.safeParse(manifest);
  if (parsed.success) return parsed.data;
  const text = `${location} has no valid format 1 manifest; a newer version may have made it (for a backup of 0.1.0, use \`npm run migrate\`)`;
  throw new BackupError('Corrupt', text);
}

/** Reads each file of an intact backup once, and returns the number of counters. */
async function verifyFiles(
  reader: BackupReader,
  files: readonly BackupFile[],
  validate: ValidateContent,
): Promise<number> {
  const unchecked = new Set(files);
  async function* read(name: string): AsyncGenerator<Uint8Array> {
    yield* checkedReader(reader, files)(name);
    const file = files.find((one) => one.name === name);
    if (file !== undefined) unchecked.delete(file);
  }
  const checkRemaining = async (): Promise<void> => {
    for (const file of unchecked) {
      const bytes = checkedBytes(reader, file);
      while ((await bytes.next()).done !== true);
    }
  };
  const names = files.map(({ name }) => name);
  const counters = await validate(names, read).catch(async (cause: unknown) => {
    if (reasonOf(cause) !== undefined) throw cause;
    // Checksums take precedence, so that an altered file is reported as such.
    await checkRemaining();
    if (cause instanceof OlderFormatError) {
      // Not Corrupt, whose remedy is to give up this backup for an earlier one.
      const { message } = new OlderFormatError(`the backup ${reader.location}`);
      throw new BackupError('Failed', message, { cause });
    }
    const text = `the content of ${reader.location} is invalid: ${messageOf(cause)}`;
    throw new BackupError('Corrupt', text, { cause });
  });
  await checkRemaining();
  return counters;
}

function asCorruption(cause: unknown, remedy: string): unknown {
  if (isAccessFailure(cause)) return cause;
  return new BackupError('Corrupt', `${messageOf(cause)}; ${remedy}`, { cause });
}

/** Yields the bytes of a file, and throws at its end if they differ from the manifest. */
async function* checkedBytes(reader: BackupReader, file: BackupFile): AsyncGenerator<Uint8Array> {
  const digest = new Digest();
  yield* digest.passThrough(reader.read(file.name));
  const corrupt = (problem: string): Error =>
    new BackupError('Corrupt', `${file.name} in ${reader.location} is corrupt: ${problem}`);
  const found = digest.finish();
  if (found.size !== file.size) throw corrupt(`it has ${found.size} bytes, not ${file.size}`);
  if (found.crc32c !== file.crc32c) throw corrupt('the checksum does not match');
  if (found.sha256 !== file.sha256) throw corrupt('the SHA-256 digest does not match');
}

/** The size and checksums of the bytes that have passed through. */
class Digest {
  #size = 0;
  #crc = 0;
  readonly #sha256 = createHash('sha256');

  async *passThrough(bytes: ByteStream): AsyncGenerator<Uint8Array> {
    for await (const chunk of bytes) {
      this.#crc = crc32c(chunk, this.#crc);
      this.#sha256.update(chunk);
      this.#size += chunk.length;
      yield chunk;
    }
  }

  finish(): Omit<BackupFile, 'name'> {
    return {
      size: this.#size,
      crc32c: checksumText(this.#crc),
      sha256: this.#sha256.digest('hex'),
    };
  }
}
