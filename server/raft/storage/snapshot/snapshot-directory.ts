import { makeDurableDirectory } from '../fs/durable-directory.ts';
import { LogIndex } from '../../../../common/model/ids.ts';
import type { SnapshotMeta } from '../../core/message.ts';
import { RaftError } from '../../../../common/model/error.ts';
import type { FileSystem } from '../fs/file-system.ts';
import { isIntact, storageError } from '../storage-error.ts';
import { snapshotChecksum } from './checksum.ts';
import { checkFiles, loadMeta, saveMeta, snapshotFiles, snapshotsAmong } from './content.ts';
import { checkFileName } from './file-name.ts';
import { SnapshotIntake } from './intake.ts';
import type {
  SnapshotFile,
  SnapshotFiles,
  SnapshotReader,
  SnapshotReceiver,
  SnapshotStorage,
  SnapshotWriter,
} from './snapshot-storage.ts';

type Saved = {
  readonly meta: SnapshotMeta;
  readonly path: string;
  readonly files: readonly SnapshotFile[];
  /** Reference count: one per open reader, plus one while this is the newest snapshot. */
  references: number;
  isCorrupt?: boolean;
};

/**
 * Stores snapshots in DIR/snapshot_<index> with braft's layout (braft LocalSnapshotStorage). Keeps
 * the newest snapshot, and an older one until its last reader closes. Syncs the files, then the
 * metadata, then the directory entries.
 */
export class SnapshotDirectory implements SnapshotStorage {
  readonly recovered: SnapshotMeta | undefined;
  readonly #fileSystem: FileSystem;
  readonly #directory: string;
  #newest: Saved | undefined;
  /** Serializes publishing, so that an older snapshot cannot replace a newer one. */
  #publishing: Promise<void> = Promise.resolve();
  /** The latest download. Only files that it has verified may be installed. */
  #intake: SnapshotIntake | undefined;

  private constructor(fileSystem: FileSystem, directory: string, newest: Saved | undefined) {
    this.#fileSystem = fileSystem;
    this.#directory = directory;
    this.#newest = newest;
    this.recovered = newest?.meta;
  }

  /**
   * Opens or creates the directory and removes old and incomplete snapshots.
   *
   * @throws RaftError EIO.
   */
  static async open(fileSystem: FileSystem, directory: string): Promise<SnapshotDirectory> {
    try {
      await makeDurableDirectory(fileSystem, directory);
      const found = snapshotsAmong(await fileSystem.list(directory));
      const name = found.pop();
      for (const older of found) await fileSystem.remove(`${directory}/${older}`);
      await fileSystem.remove(`${directory}/temp`);
      const saved = name === undefined ? undefined : await load(fileSystem, `${directory}/${name}`);
      // Discard downloads from before the restart: one of their syncs may have failed.
      for (const path of await intakes(fileSystem, directory)) await fileSystem.remove(path);
      return new SnapshotDirectory(fileSystem, directory, saved);
    } catch (error) {
      throw storageError(`cannot open the snapshots in ${directory}`, error);
    }
  }

  lastIndex(): LogIndex {
    return this.#newest?.meta.lastIncluded.index ?? LogIndex(0);
  }

  open(): Promise<SnapshotReader | undefined> {
    const saved = this.#newest;
    if (saved === undefined) return Promise.resolve(undefined);
    saved.references++;
    let open = true;
    return Promise.resolve({
      meta: saved.meta,
      ...snapshotFiles(this.#fileSystem, saved.path, saved.files),
      close: async () => {
        if (open) await this.#release(saved);
        open = false;
      },
    });
  }

  /** See `StorageScrub.hasIntactMeta`. */
  hasIntactMeta({ path, meta }: SnapshotReader): Promise<boolean> {
    return isIntact(path, async () => {
      const { lastIncluded } = (await loadMeta(this.#fileSystem, path)).meta;
      return (
        lastIncluded.index === meta.lastIncluded.index &&
        lastIncluded.term === meta.lastIncluded.term
      );
    });
  }

  /** See `StorageScrub.markCorrupt`. */
  markCorrupt({ files }: SnapshotReader): boolean {
    if (this.#newest?.files !== files) return false;
    this.#newest.isCorrupt = true;
    return true;
  }

  isCorrupt(): boolean {
    return this.#newest?.isCorrupt === true;
  }

  async save(meta: SnapshotMeta, fill: (writer: SnapshotWriter) => Promise<void>): Promise<void> {
    const path = `${this.#directory}/temp`;
    const names = new Set<string>();
    try {
      // The whole directory may have been deleted.
      if (this.isCorrupt()) await makeDurableDirectory(this.#fileSystem, this.#directory);
      await this.#fileSystem.remove(path);
      await this.#fileSystem.makeDirectory(path);
      await fill({
        path,
        addFile: (name) => {
          checkFileName(name);
          if (names.has(name))
            throw new RaftError('EEXIST', `${name} has already been added to the snapshot`);
          names.add(name);
        },
      });
      const files: SnapshotFile[] = [];
      for (const name of [...names].sort()) files.push(await this.#sealFile(path, name));
      await saveMeta(this.#fileSystem, path, { meta, files });
      await this.#publish(path, meta, files);
    } catch (error) {
      await this.#fileSystem.remove(path).catch(() => undefined);
      throw storageError('cannot save a snapshot', error);
    }
  }

  async receive(meta: SnapshotMeta, files: readonly SnapshotFile[]): Promise<SnapshotReceiver> {
    const path = this.#intakePath(meta);
    this.#intake = undefined;
    try {
      for (const other of await intakes(this.#fileSystem, this.#directory)) {
        if (other !== path) await this.#fileSystem.remove(other);
      }
    } catch (error) {
      throw storageError(`cannot receive a snapshot in ${path}`, error);
    }
    this.#intake = await SnapshotIntake.open(this.#fileSystem, { path, files, meta });
    return this.#intake;
  }

  receivingFailure(): RaftError | undefined {
    return this.#intake?.failure();
  }

  received(meta: SnapshotMeta): SnapshotFiles {
    const path = this.#intakePath(meta);
    const files = this.#intake?.path === path ? this.#intake.sealed() : undefined;
    if (files === undefined) throw new RaftError('EIO', `${path} was not received completely`);
    return snapshotFiles(this.#fileSystem, path, files);
  }

  async commitReceived(meta: SnapshotMeta): Promise<void> {
    const { path, files } = this.received(meta);
    try {
      await this.#publish(path, meta, files);
    } catch (error) {
      throw storageError('cannot install a snapshot', error);
    }
  }

  #intakePath({ lastIncluded }: SnapshotMeta): string {
    return `${this.#directory}/incoming_${lastIncluded.index}_${lastIncluded.term}`;
  }

  async #sealFile(path: string, name: string): Promise<SnapshotFile> {
    await using file = await this.#fileSystem.open(`${path}/${name}`, 'write');
    const found = await snapshotChecksum(file);
    await file.sync();
    return { name, ...found };
  }

  #publish(from: string, meta: SnapshotMeta, files: readonly SnapshotFile[]): Promise<void> {
    const published = this.#publishing.then(() => this.#replaceNewest(from, meta, files));
    this.#publishing = published.catch(() => undefined);
    return published;
  }

  async #replaceNewest(
    from: string,
    meta: SnapshotMeta,
    files: readonly SnapshotFile[],
  ): Promise<void> {
    const { index } = meta.lastIncluded;
    const isRepair = index === this.lastIndex() && this.isCorrupt();
    if (index <= this.lastIndex() && !isRepair) {
      await this.#fileSystem.remove(from);
      throw new RaftError('ESTALE', `a snapshot at index ${this.lastIndex()} already exists`);
    }
    const path = `${this.#directory}/snapshot_${String(index).padStart(20, '0')}`;
    await this.#fileSystem.remove(path);
    await this.#fileSystem.syncDirectory(from);
    await this.#fileSystem.rename(from, path);
    await this.#fileSystem.syncDirectory(this.#directory);
    const before = this.#newest;
    this.#newest = { meta, path, files, references: 1 };
    // A repair reuses the path, so the reference that remains keeps old readers from removing it.
    if (before !== undefined && !isRepair) await this.#release(before);
  }

  async #release(saved: Saved): Promise<void> {
    saved.references--;
    if (saved.references === 0) await this.#fileSystem.remove(saved.path);
  }
}

/** Lists the directories of downloads that were not installed. */
async function intakes(fileSystem: FileSystem, directory: string): Promise<readonly string[]> {
  const names = await fileSystem.list(directory);
  return names
    .filter((name) => /^incoming_\d+_\d+$/.test(name))
    .map((name) => `${directory}/${name}`);
}

async function load(fileSystem: FileSystem, path: string): Promise<Saved> {
  const { meta, files } = await loadMeta(fileSystem, path);
  return { meta, path, files: await checkFiles(fileSystem, path, files), references: 1 };
}
