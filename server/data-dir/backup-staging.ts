// Receives a backup while the member serves, and restores it into a directory of its own, which a
// planned reset can then install (raft/storage/replacement.ts).
import { existsSync, readdirSync, rmSync } from 'node:fs';
import { appendFile, mkdir, readFile, rename, rm, statfs, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import {
  RESTORE_FOLDER,
  RESTORE_RECORD_FILE,
  RESTORE_REQUEST_FILE,
  restoreRequestSchema,
  type RestoreRequest,
} from '../../common/backup/manifest.ts';
import { FILE_MODE, DIRECTORY_MODE } from '../../common/files/file-modes.ts';
import { parseJson } from '../../common/files/parse-json.ts';
import { sealedJson, unsealedJson } from '../../common/files/sealed-json.ts';
import { silentLogger } from '../../common/logging/logger.ts';
import { RaftError, messageOf } from '../../common/model/error.ts';
import { PLAN_HASH_PATTERN } from '../../common/model/lineage-path.ts';
import { BUDGET_MIB_MIN, memoryNeededMib } from '../../common/model/memory-budget.ts';
import { MIB, memoryLimitBytes } from '../atomic/service/desired-settings.ts';
import { logicalBytes } from '../atomic/state/table/key-chunk.ts';
import { WORD_BYTES } from '../atomic/state/table/record.ts';
import type { ServerGroup, ServerOptions } from '../config/server-options.ts';
import { nodeFileSystem } from '../raft/storage/fs/node-file-system.ts';
import type { Identity } from '../raft/storage/meta/identity-storage.ts';
import { REPLACEMENT_FOLDER, stagedPath } from '../raft/storage/replacement.ts';
import { storageError } from '../raft/storage/storage-error.ts';
import type { PreparationFile } from './preparation-file.ts';
import { restoreIfRequested } from './restore.ts';

/** The space that the staging leaves to the member's log. */
const SPARE_BYTES = 32 * MIB;
/** A backup that no reset has used for this long is removed: its recovery may have been deleted. */
const UNUSED_MS = 3_600_000;

/** See StageBackupRequest in atomic.proto. */
type StagingPart = {
  readonly planHash: string;
  readonly manifest: string;
  readonly data: Uint8Array;
};

type Transfer = {
  readonly planHash: string;
  /** The incomplete files, in order. */
  readonly files: { readonly name: string; missingBytes: number }[];
};

/** Holds at most one backup for a group, and accepts one call at a time. */
export class BackupStaging {
  readonly #group: ServerGroup;
  readonly #options: ServerOptions;
  readonly #incoming: string;
  readonly #identity: () => Identity;
  #expiry: NodeJS.Timeout | undefined;
  #transfer: Transfer | undefined;
  #isBusy = false;

  constructor(group: ServerGroup, options: ServerOptions, identity: () => Identity) {
    this.#identity = identity;
    this.#group = group;
    this.#options = { ...options, conf: new Set() };
    this.#incoming = join(group.dataPath, REPLACEMENT_FOLDER, 'incoming');
  }

  /**
   * Call it at startup. It removes an interrupted transfer, and passes the ranges of a backup that
   * was just installed on to the opening of its lineage.
   */
  async recover(preparation: PreparationFile): Promise<void> {
    const { lineage, reset } = this.#identity();
    if (existsSync(dirname(this.#incoming))) this.#scheduleExpiry();
    await remove(this.#incoming);
    if (lineage === undefined || reset?.planned?.isReplaced !== true) return;
    const path = stagedPath(this.#group.dataPath, reset.planned.planHash);
    const record = join(path, RESTORE_RECORD_FILE);
    if ((await nodeFileSystem.stat(record)) === undefined) return;
    const { rangeEnds } = restoreRequestSchema.parse(unsealedJson(await readFile(record, 'utf8')));
    await preparation.write({ lineage, ...(rangeEnds && { ends: rangeEnds }) });
    await remove(path);
    // A repetition would discard the raises that were stored since.
    await nodeFileSystem.syncDirectory(dirname(path));
  }

  /** @throws RaftError EBUSY, EINVAL, ENOSPC, or EIO for a corrupt backup. A failed transfer is removed. */
  async receive({ planHash, manifest, data }: StagingPart): Promise<void> {
    if (this.#isBusy) throw new RaftError('EBUSY', 'another backup is being staged; try again');
    const request = manifest === '' ? undefined : parseRequest(planHash, manifest);
    if (request === undefined && this.#transfer?.planHash !== planHash) {
      throw new RaftError('EINVAL', 'this transfer was interrupted; start it again');
    }
    this.#isBusy = true;
    this.#scheduleExpiry();
    try {
      await (request === undefined ? this.#append(data) : this.#begin(planHash, request));
      if (this.#transfer?.files.length === 0) await this.#finish(planHash);
    } catch (error) {
      this.#transfer = undefined;
      await remove(this.#incoming);
      throw storageError('cannot stage the backup', error);
    } finally {
      this.#isBusy = false;
    }
  }

  close(): void {
    clearTimeout(this.#expiry);
  }

  #scheduleExpiry(): void {
    clearTimeout(this.#expiry);
    this.#expiry = setTimeout(() => void this.#expire(), UNUSED_MS).unref();
  }

  async #expire(): Promise<void> {
    const folder = dirname(this.#incoming);
    if (!existsSync(folder)) return;
    this.#scheduleExpiry();
    if (this.#isBusy || this.#identity().prepared !== undefined) return;
    this.#isBusy = true;
    this.#transfer = undefined;
    try {
      // Synchronous, so that a reset that is being prepared fails its last check of the staged data.
      for (const name of readdirSync(folder))
        rmSync(join(folder, name, 'identity.json'), { force: true });
      await remove(folder);
    } catch {
      // The next expiry retries.
    } finally {
      this.#isBusy = false;
    }
  }

  async #begin(planHash: string, request: RestoreRequest): Promise<void> {
    await remove(dirname(this.#incoming));
    checkMemory(request, this.#options.groups.length);
    await checkSpace(this.#group.dataPath, request);
    const folder = join(this.#incoming, RESTORE_FOLDER);
    await mkdir(folder, { recursive: true, mode: DIRECTORY_MODE });
    const mode = FILE_MODE;
    await writeFile(join(this.#incoming, RESTORE_REQUEST_FILE), sealedJson(request), {
      mode,
      flush: true,
    });
    for (const { name } of request.files) await writeFile(join(folder, name), '', { mode });
    const files = request.files.map(({ name, size }) => ({ name, missingBytes: size }));
    this.#transfer = { planHash, files: files.filter(({ missingBytes }) => missingBytes > 0) };
  }

  async #append(data: Uint8Array): Promise<void> {
    const file = this.#transfer?.files[0];
    if (file === undefined || data.length > file.missingBytes) {
      throw new RaftError('EINVAL', 'data: the file is longer than its manifest says');
    }
    await appendFile(join(this.#incoming, RESTORE_FOLDER, file.name), data);
    file.missingBytes -= data.length;
    if (file.missingBytes === 0) this.#transfer?.files.shift();
  }

  async #finish(planHash: string): Promise<void> {
    const { dataPath } = this.#group;
    this.#transfer = undefined;
    await restoreIfRequested(
      { ...this.#group, dataPath: this.#incoming },
      this.#options,
      silentLogger,
    );
    await rename(this.#incoming, stagedPath(dataPath, planHash));
    await nodeFileSystem.syncDirectory(dirname(this.#incoming));
    await nodeFileSystem.syncDirectory(dataPath);
  }
}

function parseRequest(planHash: string, manifest: string): RestoreRequest {
  if (!PLAN_HASH_PATTERN.test(planHash)) {
    throw new RaftError('EINVAL', 'plan_hash: give 8 to 64 hexadecimal digits');
  }
  try {
    return parseJson(restoreRequestSchema, manifest);
  } catch (cause) {
    throw new RaftError('EINVAL', `manifest: ${messageOf(cause)}`, { cause });
  }
}

/** A member that runs out of memory while it loads the backup could not even roll back. */
function checkMemory({ counters, files }: RestoreRequest, groups: number): void {
  const words = files.reduce((sum, { size }) => sum + size, 0) / WORD_BYTES;
  const stateBytes = logicalBytes(counters, words);
  const neededMib = memoryNeededMib(stateBytes, groups);
  if (stateBytes <= BUDGET_MIB_MIN * MIB || neededMib * MIB <= memoryLimitBytes()) return;
  const cause = `the backup needs a memory limit of at least ${neededMib}Mi`;
  const remedy = 'abort the recovery, raise spec.pod.resources.limits.memory, and plan again';
  throw new RaftError('EINVAL', `${cause}; ${remedy}`);
}

/** A restore copies the received files once. */
async function checkSpace(dataPath: string, { files }: RestoreRequest): Promise<void> {
  const neededBytes = files.reduce((sum, { size }) => sum + 2 * size, SPARE_BYTES);
  const { bavail, bsize } = await statfs(dataPath);
  if (bavail * bsize >= neededBytes) return;
  const cause = `the volume is full: the backup needs ${neededBytes} free bytes`;
  throw new RaftError('ENOSPC', `${cause}; enlarge the volume (spec.storage.size)`);
}

function remove(path: string): Promise<void> {
  return rm(path, { recursive: true, force: true });
}
