import {
  MANIFEST_FILE,
  manifestSchema,
  type BackupFile,
  type BackupManifest,
  type RestoreRequest,
} from '../../proto/backup/manifest.ts';
import { checksumText, crc32c } from '../../proto/model/crc32c.ts';
import { messageOf } from '../../proto/model/error.ts';
import { sealedJson, unsealedJson } from '../../proto/model/sealed-json.ts';
import type { BackupReader, BackupWriter, ByteStream } from './store.ts';

const MANIFEST_BYTES_MAX = 1 << 20;

/** A file to back up. Its stream must be consumed before the next file is requested. */
export type SourceFile = { readonly name: string; readonly bytes: ByteStream };

/** A snapshot that is about to be saved as a backup. */
export type BackupSource = {
  readonly description: Omit<BackupManifest, 'format' | 'files'>;
  readonly files: AsyncIterable<SourceFile> | Iterable<SourceFile>;
};

/**
 * Rejects unless a server could load a snapshot with these files and its content matches its state
 * hash. Supplied by server/cli/main.ts.
 */
export type ValidateContent = (
  names: readonly string[],
  read: BackupReader['read'],
) => Promise<void>;

/**
 * Writes a backup, reads it back and validates it, and only then stores its manifest. On failure,
 * removes what it has written.
 */
export function saveBackup(
  source: BackupSource,
  writer: BackupWriter,
  validate: ValidateContent,
): Promise<BackupManifest> {
  return committing(writer, async (): Promise<BackupManifest> => {
    const files: BackupFile[] = [];
    for await (const { name, bytes } of source.files) {
      const digest = new Digest();
      await writer.write(name, digest.passThrough(bytes));
      files.push({ name, size: digest.size, crc32c: digest.checksum });
    }
    await verifyFiles(writer, files, validate);
    return { format: 1, ...source.description, files };
  });
}

/**
 * Reads the manifest of a backup, and verifies the size, checksum and content of its files.
 *
 * @throws Error that names the missing or corrupt file.
 */
export async function verifyBackup(
  reader: BackupReader,
  validate: ValidateContent,
): Promise<BackupManifest> {
  const manifest = await readManifest(reader);
  try {
    await verifyFiles(reader, manifest.files, validate);
  } catch (cause) {
    throw new Error(`${messageOf(cause)}; use another backup`, { cause });
  }
  return manifest;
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
  const warnings: string[] =
    consistency === 'linearizable' ? [] : [WARNINGS[consistency ?? 'unknown']];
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
  unknown: 'an earlier build made the backup, without checking whether it is stale',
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

async function readManifest(reader: BackupReader): Promise<BackupManifest> {
  const { location } = reader;
  let manifest: unknown;
  try {
    manifest = unsealedJson(await manifestText(reader.read(MANIFEST_FILE)));
  } catch (cause) {
    const text = `cannot read the manifest of ${location}: ${messageOf(cause)}`;
    throw new Error(`${text}; it is not a backup, or the backup is incomplete or corrupt`, {
      cause,
    });
  }
  const parsed = manifestSchema.safeParse(manifest);
  if (parsed.success) return parsed.data;
  throw new Error(`${location} has no valid format 1 manifest; a newer version may have made it`);
}

async function manifestText(bytes: ByteStream): Promise<string> {
  let all = Buffer.alloc(0);
  for await (const chunk of bytes) {
    all = Buffer.concat([all, chunk]);
    if (all.length > MANIFEST_BYTES_MAX) throw new Error('the file is too large');
  }
  return all.toString();
}

async function verifyFiles(
  reader: BackupReader,
  files: readonly BackupFile[],
  validate: ValidateContent,
): Promise<void> {
  // Checksums come first, so that an altered file is reported as such.
  for (const file of files) {
    const bytes = checkedBytes(reader, file);
    while ((await bytes.next()).done !== true);
  }
  const names = files.map(({ name }) => name);
  try {
    await validate(names, (name) => reader.read(name));
  } catch (cause) {
    const text = `the content of ${reader.location} is invalid: ${messageOf(cause)}`;
    throw new Error(text, { cause });
  }
}

/** Yields the bytes of a file, and throws at its end if they differ from the manifest. */
async function* checkedBytes(reader: BackupReader, file: BackupFile): AsyncGenerator<Uint8Array> {
  const digest = new Digest();
  yield* digest.passThrough(reader.read(file.name));
  const corrupt = (problem: string): Error =>
    new Error(`${file.name} in ${reader.location} is corrupt: ${problem}`);
  if (digest.size !== file.size) throw corrupt(`it has ${digest.size} bytes, not ${file.size}`);
  if (digest.checksum !== file.crc32c) throw corrupt('the checksum does not match');
}

/** The size and checksum of the bytes that have passed through. */
class Digest {
  size = 0;
  #crc = 0;

  get checksum(): string {
    return checksumText(this.#crc);
  }

  async *passThrough(bytes: ByteStream): AsyncGenerator<Uint8Array> {
    for await (const chunk of bytes) {
      this.#crc = crc32c(chunk, this.#crc);
      this.size += chunk.length;
      yield chunk;
    }
  }
}
