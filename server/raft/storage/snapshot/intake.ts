import { RaftError } from '../../../../common/model/error.ts';
import type { SnapshotMeta } from '../../core/message.ts';
import type { FileHandle, FileSystem } from '../fs/file-system.ts';
import { snapshotChecksum } from './checksum.ts';
import { saveMeta } from './content.ts';
import { checkFileName } from './file-name.ts';
import type { SnapshotFile, SnapshotReceiver } from './snapshot-storage.ts';
import { storageError } from '../storage-error.ts';

type Download = {
  readonly path: string;
  readonly meta: SnapshotMeta;
  readonly files: readonly SnapshotFile[];
};

/** Receives a snapshot download. Its directory is kept after a failure so that it can resume. */
export class SnapshotIntake implements SnapshotReceiver {
  readonly path: string;
  readonly #fileSystem: FileSystem;
  readonly #meta: SnapshotMeta;
  readonly #files: readonly SnapshotFile[];
  readonly #handles: ReadonlyMap<string, FileHandle>;
  #sealed: readonly SnapshotFile[] | undefined;
  #failure: RaftError | undefined;

  private constructor(
    fileSystem: FileSystem,
    { path, meta, files }: Download,
    handles: ReadonlyMap<string, FileHandle>,
  ) {
    this.path = path;
    this.#fileSystem = fileSystem;
    this.#meta = meta;
    this.#files = files;
    this.#handles = handles;
  }

  static async open(fileSystem: FileSystem, intake: Download): Promise<SnapshotIntake> {
    const { path, files } = intake;
    for (const { name } of files) checkFileName(name);
    try {
      await fileSystem.makeDirectory(path);
      await removeOthers(fileSystem, path, new Set(files.map(({ name }) => name)));
      const handles = new Map<string, FileHandle>();
      for (const { name, size } of files) {
        const found = await fileSystem.stat(`${path}/${name}`);
        const mode = found === undefined || found.size > size ? 'create' : 'write';
        handles.set(name, await fileSystem.open(`${path}/${name}`, mode));
      }
      return new SnapshotIntake(fileSystem, intake, handles);
    } catch (error) {
      throw storageError(`cannot receive a snapshot in ${path}`, error);
    }
  }

  receivedBytes({ name }: SnapshotFile): Promise<number> {
    return this.#handle(name).size();
  }

  write({ name }: SnapshotFile, offset: number, bytes: Uint8Array): Promise<void> {
    try {
      if (this.#sealed !== undefined)
        throw new RaftError(
          'EPERM',
          `cannot write to ${this.path}: the download is already complete`,
        );
      this.#handle(name).writeNow(bytes, offset);
      return Promise.resolve();
    } catch (error) {
      return Promise.reject(storageError(`cannot write ${this.path}/${name}`, error));
    }
  }

  async finish(): Promise<void> {
    const sealed: SnapshotFile[] = [];
    for (const file of this.#files) sealed.push(await this.#seal(file));
    // On a full volume this fails only the download. A failed installation would stop the node.
    await saveMeta(this.#fileSystem, this.path, { meta: this.#meta, files: sealed });
    await this.#close();
    this.#sealed = sealed;
  }

  /** The error of a failed sync, after which the disk cannot be trusted. */
  failure(): RaftError | undefined {
    return this.#failure;
  }

  /** The verified and synced files; undefined until `finish` has succeeded. */
  sealed(): readonly SnapshotFile[] | undefined {
    return this.#sealed;
  }

  async abandon(): Promise<void> {
    await this.#close();
  }

  async #seal({ name, size, checksum }: SnapshotFile): Promise<SnapshotFile> {
    const handle = this.#handle(name);
    const found = await snapshotChecksum(handle);
    if (found.size === size && (checksum === '' || checksum === found.checksum)) {
      await handle.sync().catch((error: unknown) => {
        // Record the failure: a retried sync may report success for pages that were lost.
        this.#failure = storageError(`cannot sync ${this.path}/${name}`, error);
        throw this.#failure;
      });
      return { name, ...found };
    }
    // The file cannot be resumed, so the next attempt starts from the beginning.
    await handle.truncate(0);
    throw new RaftError(
      'EIO',
      `${this.path}/${name} was corrupt after the download; it will be downloaded again`,
    );
  }

  #handle(name: string): FileHandle {
    const handle = this.#handles.get(name);
    if (handle === undefined)
      throw new RaftError('EINVAL', `${name} is not a file of this snapshot`);
    return handle;
  }

  async #close(): Promise<void> {
    await Promise.all([...this.#handles.values()].map((handle) => handle.close()));
  }
}

async function removeOthers(
  fileSystem: FileSystem,
  path: string,
  expected: ReadonlySet<string>,
): Promise<void> {
  for (const name of await fileSystem.list(path)) {
    if (!expected.has(name)) await fileSystem.remove(`${path}/${name}`);
  }
}
