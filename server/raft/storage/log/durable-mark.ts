import { assert } from '../../core/assert.ts';
import { LogIndex, type LogId } from '../../../../common/model/ids.ts';
import { crc32c } from '../../../../common/files/crc32c.ts';
import type { FileHandle, FileSystem } from '../fs/file-system.ts';
import { isIntact } from '../storage-error.ts';
import type { OnCorruptFile } from '../storage-scrub.ts';
import { replaceFile } from '../meta/meta-file.ts';
import { keepReserve } from '../meta/reserve.ts';
import { decodeCommitRecord, encodeCommitRecord } from './commit-record.ts';

/** A slot holds a 64-bit index and its CRC32C, both big-endian. */
const SLOT_BYTES = 12;
const CHECKSUM_AT = 8;
const SLOTS = 2;
/** The commit record follows the slots. */
const COMMIT_RECORD_AT = SLOTS * SLOT_BYTES;
const HIGH_WORD = 0x1_0000_0000;

/**
 * The file DIR/durable, which records an index up to which the log is known to be synced. A missing
 * or invalid entry at or below this index is corruption, not a torn write. The file also
 * records the last entry that is known to be committed.
 *
 * `update` overwrites one of two slots alternately, so a torn write leaves the previous mark
 * intact. `save` replaces the whole file.
 */
export class DurableMark {
  readonly #fileSystem: FileSystem;
  readonly #path: string;
  /** The file that the last `save` created. */
  #file: FileHandle | undefined;
  #index: LogIndex;
  #savedIndex: LogIndex | undefined;
  #nextSlot = 0;
  #committed: LogId | undefined;

  private constructor(fileSystem: FileSystem, path: string, index: LogIndex) {
    this.#fileSystem = fileSystem;
    this.#path = path;
    this.#index = index;
  }

  static async open(fileSystem: FileSystem, directory: string): Promise<DurableMark> {
    const { index, committed } = await readDurableMark(fileSystem, directory);
    const mark = new DurableMark(fileSystem, pathIn(directory), index);
    mark.#committed = committed;
    return mark;
  }

  committed(): LogId | undefined {
    return this.#committed;
  }

  /** Writes the commit record without a sync, like `update`. Never throws. */
  recordCommitted(committed: LogId): void {
    this.#committed = committed;
    this.#savedIndex = undefined;
    try {
      this.#file?.writeNow(encodeCommitRecord(committed), COMMIT_RECORD_AT);
    } catch {
      // Raft is safe without the record, and the next log write reports a broken disk.
    }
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
    const committed = this.#committed;
    const record = committed === undefined ? [] : [encodeCommitRecord(committed)];
    await replaceFile(this.#fileSystem, this.#path, Buffer.concat([slot, slot, ...record]));
    await this.close();
    this.#file = await this.#fileSystem.open(this.#path, 'write');
    this.#index = index;
    this.#savedIndex = index;
    // A commit that was recorded during the save went to the replaced file.
    const latest = this.#committed;
    if (latest !== undefined && latest !== committed) this.recordCommitted(latest);
  }

  /** Rewrites the file if it differs from memory. Must not overlap `update` or `save`. */
  async repair(onCorrupt: OnCorruptFile): Promise<void> {
    if (!(await isIntact(this.#path, () => this.#matchesFile()))) {
      onCorrupt(this.#path);
      this.#savedIndex = undefined;
      await this.save(this.#index);
    }
    await keepReserve(this.#fileSystem, this.#path);
  }

  async #matchesFile(): Promise<boolean> {
    const committed = this.#committed;
    const bytes = await this.#fileSystem.readFile(this.#path);
    if (!isSlotValid(bytes, 0) || !isSlotValid(bytes, SLOT_BYTES)) return false;
    // A commit that was recorded during the read may or may not be in the bytes.
    const recorded = decodeCommitRecord(bytes.subarray(COMMIT_RECORD_AT));
    if (committed === this.#committed && recorded?.index !== committed?.index) return false;
    return decodeDurableMark(bytes) === this.#index;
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

function isSlotValid(bytes: Uint8Array, at: number): boolean {
  const slot = bytes.subarray(at, at + SLOT_BYTES);
  return Buffer.compare(slot, slotOf(decodeDurableMark(slot))) === 0;
}

/** Returns whether the file exists and has a valid slot. A torn write leaves one. */
export async function hasDurableMark(fileSystem: FileSystem, directory: string): Promise<boolean> {
  const path = pathIn(directory);
  if ((await fileSystem.stat(path)) === undefined) return false;
  const bytes = await fileSystem.readFile(path);
  return isSlotValid(bytes, 0) || isSlotValid(bytes, SLOT_BYTES);
}

/** Reads the file. A missing or corrupt mark is 0, and such a commit record is undefined. */
export async function readDurableMark(
  fileSystem: FileSystem,
  directory: string,
): Promise<{ readonly index: LogIndex; readonly committed: LogId | undefined }> {
  const path = pathIn(directory);
  const exists = (await fileSystem.stat(path)) !== undefined;
  const bytes = exists ? await fileSystem.readFile(path) : new Uint8Array(0);
  const committed = decodeCommitRecord(bytes.subarray(COMMIT_RECORD_AT));
  return { index: decodeDurableMark(bytes), committed };
}

/** Returns the highest index in a slot with a valid checksum, or 0 if there is none. */
export function decodeDurableMark(bytes: Uint8Array): LogIndex {
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength);
  let index = 0;
  for (let at = 0; at + SLOT_BYTES <= Math.min(bytes.length, COMMIT_RECORD_AT); at += SLOT_BYTES) {
    const checksum = crc32c(bytes.subarray(at, at + CHECKSUM_AT));
    if (view.getUint32(at + CHECKSUM_AT) !== checksum) continue;
    index = Math.max(index, view.getUint32(at) * HIGH_WORD + view.getUint32(at + 4));
  }
  return LogIndex(index);
}

const pathIn = (directory: string): string => `${directory}/durable`;
