import { Buffer } from 'node:buffer';
import { readUnsigned, readWord, writeSigned, writeWord } from '../../../common/counters/words.ts';
import { KEYSPACES_MAX, checkKeyspaceName } from '../../../common/model/keyspace.ts';
import type { Seed } from './table/hashing.ts';
import type { Settings } from './settings.ts';
import type { WriteId } from '../../../common/counters/write-id.ts';

// Sequential access to the little-endian fields of log entries and snapshot blocks.

export const WRITE_ID_BYTES = 24;
/** Valid names of keyspaces, by a hash. Decoding and checking one costs more than applying a small batch. */
const RECENT_NAMES = new Array<string | undefined>(8 * KEYSPACES_MAX).fill(undefined);

/** Returns the size of a keyspace's name, given the one that the same data has named before. */
export function keyspaceBytes(name: string, previous?: string): number {
  return name === previous ? 1 : 1 + name.length;
}

export function settingsBytes({ keyspaceLimits }: Settings): number {
  let bytes = 3 * 8 + 1;
  for (const name of keyspaceLimits.keys()) bytes += keyspaceBytes(name) + 8;
  return bytes;
}

/** Fills a new array of a known length. */
export class FieldWriter {
  readonly data: Uint8Array;
  #at = 0;
  #keyspace: string | undefined;

  constructor(length: number) {
    this.data = new Uint8Array(length);
  }

  byte(value: number): this {
    this.data[this.#at++] = value;
    return this;
  }

  /** Writes 4 bytes. */
  word(value: number): this {
    writeWord(this.data, this.#at, value);
    this.#at += 4;
    return this;
  }

  /** Writes a number from 0 to 2^53 - 1 as 8 bytes, without its fraction. */
  number(value: number): this {
    // No member could decode such a number, so it must not reach the log.
    if (!(value >= 0 && value <= Number.MAX_SAFE_INTEGER)) {
      throw new RangeError(`cannot encode ${value}: expected a number from 0 to 2^53 - 1`);
    }
    writeSigned(this.data, this.#at, Math.floor(value));
    this.#at += 8;
    return this;
  }

  uint64(value: bigint): this {
    return this.word(Number(value & 0xffff_ffffn)).word(Number(value >> 32n));
  }

  bytes(bytes: Uint8Array): this {
    this.data.set(bytes, this.#at);
    this.#at += bytes.length;
    return this;
  }

  /** Writes a name after its length, or only 0 if it repeats the previous one. */
  keyspace(name: string): this {
    if (name === this.#keyspace) return this.byte(0);
    const problem = checkKeyspaceName(name);
    if (problem !== undefined) throw new RangeError(`cannot encode a keyspace that ${problem}`);
    this.#keyspace = name;
    this.byte(name.length);
    for (let at = 0; at < name.length; at++) this.byte(name.charCodeAt(at));
    return this;
  }

  settings(settings: Settings): this {
    const { memoryBudgetBytes, requestWindowMs, requestBytesMax, keyspaceLimits } = settings;
    const { size } = keyspaceLimits;
    if (size > KEYSPACES_MAX) {
      throw new RangeError(`cannot encode ${size} limits: expected at most ${KEYSPACES_MAX}`);
    }
    this.number(memoryBudgetBytes).number(requestWindowMs).number(requestBytesMax).byte(size);
    // Equal settings must produce identical snapshots.
    for (const name of [...keyspaceLimits.keys()].sort()) {
      this.keyspace(name).number(keyspaceLimits.get(name) ?? 0);
    }
    return this;
  }

  writeId({ sessionId, sequence, lowestPending }: WriteId): this {
    return this.number(sessionId).number(sequence).number(lowestPending);
  }
}

/** Reads what `FieldWriter` wrote. Every method throws `Failure` if the data is malformed. */
export class FieldReader {
  readonly #data: Uint8Array;
  readonly #Failure: new (message: string) => Error;
  #at = 0;
  #keyspace: string | undefined;

  constructor(data: Uint8Array, Failure: new (message: string) => Error) {
    this.#data = data;
    this.#Failure = Failure;
  }

  byte(): number {
    return this.#data[this.#advance(1)] ?? 0;
  }

  /** Reads 4 bytes as an unsigned number. */
  word(): number {
    return readWord(this.#data, this.#advance(4)) >>> 0;
  }

  number(): number {
    const value = readUnsigned(this.#data, this.#advance(8));
    if (!Number.isSafeInteger(value)) throw new this.#Failure('a number is above 2^53');
    return value;
  }

  uint64(): bigint {
    return BigInt(this.word()) | (BigInt(this.word()) << 32n);
  }

  /** Returns a view of the next bytes, without copying them. */
  bytes(length: number): Uint8Array {
    const { buffer, byteOffset } = this.#data;
    return new Uint8Array(buffer, byteOffset + this.#advance(length), length);
  }

  text(length: number): string {
    const { buffer, byteOffset } = this.#data;
    return Buffer.from(buffer, byteOffset + this.#advance(length), length).toString();
  }

  seed(): Seed {
    return { low: this.word() | 0, high: this.word() | 0 };
  }

  keyspace(): string {
    const length = this.byte();
    if (length === 0 && this.#keyspace !== undefined) return this.#keyspace;
    const slot = this.#hashOfNext(length) % RECENT_NAMES.length;
    const recent = RECENT_NAMES[slot];
    if (recent !== undefined && this.#skip(recent, length)) return (this.#keyspace = recent);
    const name = this.text(length);
    const problem = checkKeyspaceName(name);
    if (problem !== undefined) throw new this.#Failure(`the name of a keyspace ${problem}`);
    RECENT_NAMES[slot] = name;
    return (this.#keyspace = name);
  }

  settings(): Settings {
    return {
      memoryBudgetBytes: this.number(),
      requestWindowMs: this.number(),
      requestBytesMax: this.number(),
      keyspaceLimits: this.#keyspaceLimits(),
    };
  }

  writeId(): WriteId {
    return { sessionId: this.number(), sequence: this.number(), lowestPending: this.number() };
  }

  /** Checks that all data has been read. */
  end(): void {
    const { length } = this.#data;
    if (this.#at !== length) throw new this.#Failure(`${length} bytes instead of ${this.#at}`);
  }

  #hashOfNext(length: number): number {
    let hash = 0;
    for (let n = 0; n < length; n++) hash = (31 * hash + (this.#data[this.#at + n] ?? 0)) & 0xffff;
    return hash;
  }

  /** Advances past the next `length` bytes if they are the expected ASCII text. */
  #skip(expected: string, length: number): boolean {
    if (length !== expected.length) return false;
    for (let n = 0; n < length; n++)
      if (this.#data[this.#at + n] !== expected.charCodeAt(n)) return false;
    this.#at += length;
    return true;
  }

  #keyspaceLimits(): Map<string, number> {
    const size = this.byte();
    if (size > KEYSPACES_MAX) throw new this.#Failure(`the settings have ${size} limits`);
    return new Map(Array.from({ length: size }, () => [this.keyspace(), this.number()]));
  }

  #advance(length: number): number {
    const at = this.#at;
    if (at + length > this.#data.length) {
      throw new this.#Failure(`the data is truncated after ${this.#data.length} bytes`);
    }
    this.#at += length;
    return at;
  }
}
