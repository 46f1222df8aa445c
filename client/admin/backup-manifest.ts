import { createReadStream } from 'node:fs';
import { readFile, stat, open, rename, writeFile } from 'node:fs/promises';
import { join, dirname } from 'node:path';
import { z } from 'zod';
import { checksumText, crc32c } from '../../proto/model/crc32c.ts';
import { sealedJson, unsealedJson } from '../../proto/model/sealed-json.ts';
import { messageOf } from '../../proto/model/error.ts';

export type BackupFile = {
  readonly name: string;
  readonly size: number;
  /** CRC-32C of the file in lower-case hex. */
  readonly crc32c: string;
};

/** Contents of the `manifest.json` file in a backup directory. */
export type BackupManifest = {
  readonly format: 1;
  readonly group: string;
  /** Index of the last log entry that the backup includes. */
  readonly lastIncludedIndex: number;
  readonly lastIncludedTerm: number;
  readonly files: readonly BackupFile[];
};

const manifestSchema = z.object({
  format: z.literal(1),
  group: z.string(),
  lastIncludedIndex: z.int(),
  lastIncludedTerm: z.int(),
  files: z
    .array(z.object({ name: z.string().refine(isPlainName), size: z.int(), crc32c: z.string() }))
    .min(1),
});

export const MANIFEST_FILE = 'manifest.json';

/** The directory is not a backup, or the backup is corrupt. */
export class BackupError extends Error {
  override readonly name = 'BackupError';
}

/**
 * Reads the manifest of a backup directory and verifies the size and checksum of every file.
 *
 * @throws BackupError that names the missing or corrupt file.
 */
export async function readBackup(folder: string): Promise<BackupManifest> {
  const manifest = await readManifest(join(folder, MANIFEST_FILE));
  for (const file of manifest.files) await checkFile(folder, file);
  return manifest;
}

/** Returns whether an untrusted name is a plain file name, which cannot escape its directory. */
export function isPlainName(name: string): boolean {
  return /^[A-Za-z0-9_][A-Za-z0-9_.-]{0,200}$/.test(name) && name !== MANIFEST_FILE;
}

async function readManifest(path: string): Promise<BackupManifest> {
  let manifest: unknown;
  try {
    manifest = unsealedJson(await readFile(path, 'utf8'));
  } catch (cause) {
    const text = `cannot read the backup manifest ${path}: ${messageOf(cause)}`;
    throw new BackupError(`${text}; the directory is not a backup, or the backup is corrupt`, {
      cause,
    });
  }
  const parsed = manifestSchema.safeParse(manifest);
  if (parsed.success) return parsed.data;
  throw new BackupError(
    `${path}: not a format 1 manifest; it may have been written by a newer version`,
  );
}

async function checkFile(folder: string, file: BackupFile): Promise<void> {
  const path = join(folder, file.name);
  const size = await sizeOf(path);
  if (size !== file.size) {
    throw new BackupError(`${path}: ${size} bytes instead of ${file.size}; the backup is corrupt`);
  }
  let checksum = 0;
  for await (const chunk of createReadStream(path)) {
    if (chunk instanceof Uint8Array) checksum = crc32c(chunk, checksum);
  }
  if (checksumText(checksum) === file.crc32c) return;
  throw new BackupError(`${path}: the checksum does not match; the backup is corrupt`);
}

async function sizeOf(path: string): Promise<number> {
  try {
    return (await stat(path)).size;
  } catch (cause) {
    throw new BackupError(`${path}: missing; the backup is corrupt`, { cause });
  }
}

/** Writes a manifest with its checksum, atomically and durably. */
export async function writeManifest(path: string, manifest: BackupManifest): Promise<void> {
  await writeFile(`${path}.tmp`, sealedJson(manifest), { flush: true });
  await rename(`${path}.tmp`, path);
  await sync(dirname(path));
}

/** Flushes a file or directory to disk. */
export async function sync(path: string): Promise<void> {
  const handle = await open(path, 'r');
  await handle.sync();
  await handle.close();
}
