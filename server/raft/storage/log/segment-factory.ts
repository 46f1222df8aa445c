import type { LogIndex } from '../../../../common/model/ids.ts';
import type { FileSystem } from '../fs/file-system.ts';
import { openName, Segment } from './segment.ts';
import { fillWithZeros } from '../fs/zeros.ts';

/** The name of the spare segment. */
export const SPARE_NAME = 'spare_segment.tmp';

/** A segment takes at most this share of the free space, which leaves room for a snapshot. */
const FREE_SPACE_SHARE = 1 / 8;
/** Segments do not shrink below this size. A volume with less free space is full. */
const SEGMENT_BYTES_MIN = 262_144;

/**
 * Preallocates segments. A segment is zero-filled and synced before it is renamed into the log, so
 * appends allocate no blocks and stale bytes cannot be mistaken for records. The spare segment is
 * also the log's reserve on a full volume, so it is kept across restarts.
 */
export class SegmentFactory {
  readonly #fileSystem: FileSystem;
  readonly #directory: string;
  readonly #path: string;
  readonly #bytesMax: number;
  readonly #bytesMin: number;
  #preparing: Promise<void> | undefined;
  /** The size of the spare, or 0 until it is ready. */
  #spareBytes = 0;
  #hasFailed = false;
  #isVolumeFull = false;

  constructor(fileSystem: FileSystem, directory: string, bytesMax: number) {
    this.#fileSystem = fileSystem;
    this.#directory = directory;
    this.#path = `${directory}/${SPARE_NAME}`;
    this.#bytesMax = bytesMax;
    this.#bytesMin = Math.min(bytesMax, SEGMENT_BYTES_MIN);
  }

  /** False if the last `prepare` could not create the spare, or found no space for another one. */
  hasSpace(): boolean {
    return !this.#hasFailed && !this.#isVolumeFull;
  }

  /** The size of the spare segment, or 0 if there is none. */
  spareBytes(): number {
    return this.#spareBytes;
  }

  /** The free space of the volume. A quota may allow less, which only a failed write reveals. */
  freeBytes(): number {
    return this.#hasFailed ? 0 : this.#fileSystem.freeBytes(this.#directory);
  }

  /** Updates `hasSpace`, and creates the spare segment in the background if there is none. */
  prepare(): void {
    this.#isVolumeFull = this.#fileSystem.freeBytes(this.#directory) < this.#bytesMin;
    if (this.#spareBytes > 0) return;
    this.#preparing ??= this.#allocate()
      .catch(() => {
        // The disk is full or failing. The log reports a failing disk on its next write.
        this.#hasFailed = true;
      })
      .finally(() => {
        this.#preparing = undefined;
      });
  }

  /** Durably creates an empty open segment. Throws the file system's error on failure. */
  async create(first: LogIndex): Promise<Segment> {
    await this.settled();
    // The spare may have been deleted or truncated since it was created.
    const found = await this.#fileSystem.stat(this.#path);
    await this.settled();
    if (this.#spareBytes === 0 || found?.size !== this.#spareBytes) {
      await this.#exclusively(() => this.#allocate());
    }
    const path = `${this.#directory}/${openName(first)}`;
    await this.#fileSystem.rename(this.#path, path);
    await this.#fileSystem.syncDirectory(this.#directory);
    const file = await this.#fileSystem.open(path, 'write');
    const segment = new Segment(first, file, { offsets: [], end: 0, size: this.#spareBytes });
    this.#spareBytes = 0;
    this.prepare();
    return segment;
  }

  /**
   * Durably removes a segment from the log. If the spare could not be created, the file becomes the
   * spare, because another writer could take the blocks if they were freed.
   */
  async discard(path: string): Promise<void> {
    // Another program may have deleted the file.
    const mayRecycle = this.#hasFailed && (await this.#fileSystem.stat(path)) !== undefined;
    if (this.#hasFailed) await this.settled();
    if (!mayRecycle || !this.#hasFailed) {
      await this.#fileSystem.remove(path);
      await this.#fileSystem.syncDirectory(this.#directory);
      return;
    }
    await this.#exclusively(async () => {
      await this.#fileSystem.rename(path, this.#path);
      await this.#fileSystem.syncDirectory(this.#directory);
    });
    this.prepare();
  }

  /** Waits for the background work. */
  async settled(): Promise<void> {
    while (this.#preparing !== undefined) await this.#preparing;
  }

  /** Runs `work` while `prepare` leaves the spare's file alone. */
  async #exclusively(work: () => Promise<void>): Promise<void> {
    const done = work();
    this.#preparing = done.catch(() => undefined);
    try {
      await done;
    } finally {
      this.#preparing = undefined;
    }
  }

  async #allocate(): Promise<void> {
    try {
      const found = await this.#fileSystem.stat(this.#path);
      const bytes = this.#sizeFor(found?.size ?? 0);
      const mode = found === undefined ? 'create' : 'write';
      await using file = await this.#fileSystem.open(this.#path, mode);
      if (found !== undefined && found.size > bytes) await file.truncate(bytes);
      await fillWithZeros(file, bytes);
      await file.sync();
      this.#spareBytes = bytes;
      this.#hasFailed = false;
    } catch (error) {
      // A partial file would keep the disk full.
      await this.#fileSystem.remove(this.#path).catch(() => undefined);
      throw error;
    }
  }

  /** Chooses the size of a spare whose file already has `allocatedBytes`. */
  #sizeFor(allocatedBytes: number): number {
    const freeBytes = this.#fileSystem.freeBytes(this.#directory);
    // A recycled segment was trimmed, so it may be slightly below the minimum.
    const bytesMin = allocatedBytes >= this.#bytesMin / 2 ? allocatedBytes : this.#bytesMin;
    const bytes = Math.max(bytesMin, Math.floor(freeBytes * FREE_SPACE_SHARE));
    return Math.min(this.#bytesMax, bytes);
  }
}
