import { mkdir, open, readdir, type FileHandle } from 'node:fs/promises';
import { join } from 'node:path';
import { Command } from 'commander';
import type { BackupResponse } from '../../../proto/gen/atomic/v1/atomic.ts';
import type { PeerId } from '../../../proto/model/ids.ts';
import { parsePeerId, peerAddress } from '../../../proto/model/peer-id.ts';
import {
  isPlainName,
  MANIFEST_FILE,
  type BackupFile,
  type BackupManifest,
  writeManifest,
} from '../../admin/backup-manifest.ts';
import { checksumText, crc32c } from '../../../proto/model/crc32c.ts';
import { CommandError, EXIT, withCommandError } from '../exit-code.ts';
import { MembershipClient } from '../../admin/membership-client.ts';
import { jsonOf, type Terminal } from '../terminal.ts';
import { tlsOf, wholeNumber, withGroupFlags, type GroupFlags } from './arguments.ts';

type BackupFlags = GroupFlags & {
  readonly to: string;
  readonly peer?: string;
  readonly maxRetry: number;
};

/** Limits each attempt to find the leader, because --timeout-ms is sized for the transfer. */
const DISCOVERY_TIMEOUT_MS = 10_000;

/** Creates `atomic admin backup`, which downloads and verifies a member's newest snapshot. */
export function backupCommand(terminal: Terminal): Command {
  const command = withGroupFlags(new Command('backup'), 600_000)
    .description('Save the newest snapshot of the leader, or of --peer, in a new directory.')
    .requiredOption('--to <folder>', 'directory to create')
    .option('--peer <peer>', 'the member to back up; default: the leader')
    .option('--max-retry <n>', 'maximum retries of leader discovery', wholeNumber(0, 1_000), 3);
  return command.action(async () => {
    const flags = command.opts<BackupFlags>();
    const { group, conf, maxRetry } = flags;
    const timeoutMs = Math.min(flags.timeoutMs, DISCOVERY_TIMEOUT_MS);
    await using client = new MembershipClient({
      group,
      conf,
      timeoutMs,
      maxRetry,
      tls: tlsOf(flags),
    });
    const source = await sourceOf(client, flags.peer);
    const chunks = client.backup(source, flags.timeoutMs);
    const manifest = await withCommandError('backup', () => receive(chunks, flags));
    const bytes = manifest.files.reduce((sum, file) => sum + file.size, 0);
    terminal.print(
      flags.json === true
        ? jsonOf({ folder: flags.to, source: peerAddress(source), ...manifest })
        : `${flags.to}: ${manifest.files.length} files, ${bytes} bytes, up to log index ${manifest.lastIncludedIndex}`,
    );
  });
}

async function sourceOf(client: MembershipClient, peer: string | undefined): Promise<PeerId> {
  if (peer === undefined) return client.getLeader();
  const parsed = parsePeerId(peer);
  if (parsed.ok) return parsed.peer;
  throw new CommandError(`--peer: ${parsed.reason}`, EXIT.braftFailure);
}

async function receive(
  chunks: AsyncIterable<BackupResponse>,
  { to, group }: BackupFlags,
): Promise<BackupManifest> {
  await mkdir(to, { recursive: true });
  if ((await readdir(to)).length > 0) throw new Error(`${to} exists and is not empty`);
  await using incoming = new IncomingBackup(to);
  for await (const chunk of chunks) await incoming.accept(chunk);
  const manifest = await incoming.finish(group);
  // Written last, so that an incomplete backup has no manifest.
  await writeManifest(join(to, MANIFEST_FILE), manifest);
  return manifest;
}

/** Receives the files of a backup, which arrive one after another in chunks. */
class IncomingBackup implements AsyncDisposable {
  readonly #folder: string;
  readonly #files: BackupFile[] = [];
  #first: BackupResponse | undefined;
  #current: IncomingFile | undefined;
  #complete = false;

  constructor(folder: string) {
    this.#folder = folder;
  }

  async accept(chunk: BackupResponse): Promise<void> {
    this.#first ??= chunk;
    if (chunk.file !== '' && chunk.file !== this.#current?.name) {
      await this.#finishFile();
      this.#current = await IncomingFile.create(this.#folder, chunk);
    }
    await this.#current?.write(chunk);
    this.#complete = chunk.last;
  }

  /** @throws Error if the last chunk has not arrived. */
  async finish(group: string): Promise<BackupManifest> {
    if (!this.#complete || this.#first === undefined) {
      throw new Error('the server ended the backup before its last chunk');
    }
    await this.#finishFile();
    const { lastIncludedIndex, lastIncludedTerm } = this.#first;
    return { format: 1, group, lastIncludedIndex, lastIncludedTerm, files: this.#files };
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#current?.[Symbol.asyncDispose]();
  }

  async #finishFile(): Promise<void> {
    if (this.#current === undefined) return;
    this.#files.push(await this.#current.finish());
    await this.#current[Symbol.asyncDispose]();
    this.#current = undefined;
  }
}

/** Receives one file and verifies it against the size and checksum that the server announced. */
class IncomingFile implements AsyncDisposable {
  readonly name: string;
  readonly #file: FileHandle;
  readonly #announced: BackupResponse;
  #checksum = 0;
  #size = 0;

  private constructor(file: FileHandle, announced: BackupResponse) {
    this.#file = file;
    this.#announced = announced;
    this.name = announced.file;
  }

  static async create(folder: string, first: BackupResponse): Promise<IncomingFile> {
    if (!isPlainName(first.file))
      throw new Error(`the server sent an invalid file name: ${first.file}`);
    return new IncomingFile(await open(join(folder, first.file), 'wx'), first);
  }

  async write({ data, offset }: BackupResponse): Promise<void> {
    if (offset !== this.#size)
      throw new Error(`${this.name}: a chunk is missing at offset ${this.#size}`);
    // Unlike `write`, `writeFile` continues after a partial write.
    await this.#file.writeFile(data);
    this.#checksum = crc32c(data, this.#checksum);
    this.#size += data.length;
  }

  async finish(): Promise<BackupFile> {
    const { fileSize, fileChecksum } = this.#announced;
    if (this.#size !== fileSize) {
      throw new Error(`${this.name}: got ${this.#size} bytes instead of ${fileSize}`);
    }
    const checksum = checksumText(this.#checksum);
    if (fileChecksum !== '' && fileChecksum !== checksum) {
      throw new Error(`${this.name}: the checksum does not match what the server announced`);
    }
    await this.#file.sync();
    return { name: this.name, size: this.#size, crc32c: checksum };
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#file.close();
  }
}
