import { assert } from '../../core/assert.ts';
import { LogIndex } from '../../../../proto/model/ids.ts';
import { crc32c } from '../../../../proto/model/crc32c.ts';
import type { FileHandle, FileSystem } from '../fs/file-system.ts';
import { replaceFile } from '../meta/meta-file.ts';

/** A slot holds a 64-bit index and its CRC32C, both big-endian. */
const SLOT_BYTES = 12;
const CHECKSUM_AT = 8;
const SLOTS = 2;
const HIGH_WORD = 0x1_0000_0000;

/**
 * The file DIR/durable, which records an index up to which the log is known to be synced. A missing
 * or invalid entry at or below this index is corruption, not a torn write.
 *
 * `update` overwrites one of two slots alternately, so a torn write leaves the previous mark
 * intact. `save` replaces the whole file. That fails on a full disk, which stops the server before
 * the log itself runs out of space and lets another member lead.
 */
export class DurableMark {
  readonly #fileSystem: FileSystem;
  readonly #path: string;
  /** The file that the last `save` created. */
  #file: FileHandle | undefined;
  #index: LogIndex;
  #savedIndex: LogIndex | undefined;
  #nextSlot = 0;

  private constructor(fileSystem: FileSystem, path: string, index: LogIndex) {
    this.#fileSystem = fileSystem;
    this.#path = path;
    this.#index = index;
  }

  static async open(fileSystem: FileSystem, directory: string): Promise<DurableMark> {
    const index = await readDurableMark(fileSystem, directory);
    return new DurableMark(fileSystem, pathIn(directory), index);
  }

  index(): LogIndex {
    return this.#index;
  }

  /**
   * Writes the mark without a sync. It survives a process crash, but a power failure may restore an
   * older mark. Requires an earlier `save`.
   */
  update(index: LogIndex): void {
    if (index === this.#index) return;
    assert(this.#file !== undefined, 'cannot update the durable mark before it has been saved');
    this.#file.writeNow(slotOf(index), this.#nextSlot * SLOT_BYTES);
    this.#nextSlot = (this.#nextSlot + 1) % SLOTS;
    this.#index = index;
    this.#savedIndex = undefined;
  }

  /** Writes the mark durably, so that it survives a power failure. */
  async save(index: LogIndex): Promise<void> {
    if (index === this.#savedIndex) return;
    const slot = slotOf(index);
    await replaceFile(this.#fileSystem, this.#path, Buffer.concat([slot, slot]));
    await this.close();
    this.#file = await this.#fileSystem.open(this.#path, 'write');
    this.#index = index;
    this.#savedIndex = index;
  }

  async close(): Promise<void> {
    const file = this.#file;
    this.#file = undefined;
    await file?.close();
  }
}

function slotOf(index: LogIndex): Uint8Array {
  const slot = new Uint8Array(SLOT_BYTES);
  const view = new DataView(slot.buffer);
  view.setUint32(0, Math.floor(index / HIGH_WORD));
  view.setUint32(4, index % HIGH_WORD);
  view.setUint32(CHECKSUM_AT, crc32c(slot.subarray(0, CHECKSUM_AT)));
  return slot;
}

/** Reads the mark from disk. Returns 0 if it is missing or corrupt. */
export async function readDurableMark(
  fileSystem: FileSystem,
  directory: string,
): Promise<LogIndex> {
  const path = pathIn(directory);
  if ((await fileSystem.stat(path)) === undefined) return LogIndex(0);
  return decodeDurableMark(await fileSystem.readFile(path));
}

/** Returns the highest index in a slot with a valid checksum, or 0 if there is none. */
export function decodeDurableMark(bytes: Uint8Array): LogIndex {
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength);
  let index = 0;
  for (let at = 0; at + SLOT_BYTES <= bytes.length; at += SLOT_BYTES) {
    const checksum = crc32c(bytes.subarray(at, at + CHECKSUM_AT));
    if (view.getUint32(at + CHECKSUM_AT) !== checksum) continue;
    index = Math.max(index, view.getUint32(at) * HIGH_WORD + view.getUint32(at + 4));
  }
  return LogIndex(index);
}

const pathIn = (directory: string): string => `${directory}/durable`;
