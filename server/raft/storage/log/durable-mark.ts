import { assert } from '../../core/assert.ts';
import { LogIndex } from '../../../../proto/model/ids.ts';
import { crc32c } from '../../../../proto/model/crc32c.ts';
import type { FileHandle, FileSystem } from '../fs/file-system.ts';
import { replaceFile } from '../meta/meta-file.ts';

/** Index, then checksum; all numbers big-endian. */
const SLOT_BYTES = 12;
const CHECKSUM_AT = 8;
const SLOTS = 2;
const HIGH_WORD = 0x1_0000_0000;

/**
 * DIR/durable: an entry up to which the log is known to be on disk. What is missing or damaged at or below
 * it cannot be an unsynced tail.
 *
 * It is noted in place, in one of two slots in turn: a torn write leaves the mark before. Now and then
 * the file is replaced by a durable one, which a full disk refuses: its server ends before the log itself
 * is out of space, and another one leads.
 */
export class DurableMark {
  readonly #fileSystem: FileSystem;
  readonly #path: string;
  /** The file as it was last replaced. */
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

  /** Survives the end of this process; a power failure may bring back an older mark. Needs a `save` before. */
  note(index: LogIndex): void {
    if (index === this.#index) return;
    assert(this.#file !== undefined, 'no mark was saved yet');
    this.#file.writeNow(slotOf(index), this.#nextSlot * SLOT_BYTES);
    this.#nextSlot = (this.#nextSlot + 1) % SLOTS;
    this.#index = index;
    this.#savedIndex = undefined;
  }

  /** Survives a power failure, too. */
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

/** The mark as it stands on disk. A missing or damaged one proves nothing: 0. */
export async function readDurableMark(
  fileSystem: FileSystem,
  directory: string,
): Promise<LogIndex> {
  const path = pathIn(directory);
  if ((await fileSystem.stat(path)) === undefined) return LogIndex(0);
  return decodeDurableMark(await fileSystem.readFile(path));
}

/** The newest mark that is intact; 0: none. */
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
