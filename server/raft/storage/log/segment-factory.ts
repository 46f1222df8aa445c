import type { LogIndex } from '../../../../proto/model/ids.ts';
import type { FileSystem } from '../fs/file-system.ts';
import { openName, Segment } from './segment.ts';
import { fillWithZeros } from '../fs/zeros.ts';

/**
 * Preallocates segments. A segment is zero-filled and synced before it is renamed into the log, so
 * appends allocate no blocks and stale bytes cannot be mistaken for records. Failing to create the
 * spare segment also detects a full disk before the log runs out of space.
 */
export class SegmentFactory {
  readonly #fileSystem: FileSystem;
  readonly #directory: string;
  readonly #bytes: number;
  #spare: Promise<string | undefined> | undefined;
  #diskIsFull = false;
  #counter = 0;

  constructor(fileSystem: FileSystem, directory: string, bytes: number) {
    this.#fileSystem = fileSystem;
    this.#directory = directory;
    this.#bytes = bytes;
  }

  /** False while the spare segment cannot be created. */
  hasSpace(): boolean {
    return !this.#diskIsFull;
  }

  /** Creates the spare segment in the background if there is none. */
  prepare(): void {
    this.#spare ??= this.#allocate().then(
      (path) => {
        this.#diskIsFull = false;
        return path;
      },
      () => {
        // The disk is full or failing. The log reports a failing disk on its next write.
        this.#diskIsFull = true;
        this.#spare = undefined;
        return undefined;
      },
    );
  }

  /** Durably creates an empty open segment. Throws the file system's error on failure. */
  async create(first: LogIndex): Promise<Segment> {
    const ready = await this.#spare;
    this.#spare = undefined;
    const source = ready ?? (await this.#allocate());
    const path = `${this.#directory}/${openName(first)}`;
    await this.#fileSystem.rename(source, path);
    await this.#fileSystem.syncDirectory(this.#directory);
    const file = await this.#fileSystem.open(path, 'write');
    this.prepare();
    return new Segment(first, file, { offsets: [], end: 0 });
  }

  /** Waits for the background work and removes the spare. */
  async close(): Promise<void> {
    const path = await this.#spare;
    this.#spare = undefined;
    if (path !== undefined) await this.#fileSystem.remove(path);
  }

  async #allocate(): Promise<string> {
    const path = `${this.#directory}/spare_${++this.#counter}.tmp`;
    try {
      await this.#fill(path);
      return path;
    } catch (error) {
      // A partial file would keep the disk full.
      await this.#fileSystem.remove(path).catch(() => undefined);
      throw error;
    }
  }

  async #fill(path: string): Promise<void> {
    const file = await this.#fileSystem.open(path, 'create');
    try {
      await fillWithZeros(file, this.#bytes);
      await file.sync();
    } finally {
      await file.close();
    }
  }
}
