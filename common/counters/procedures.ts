// A procedure is a request whose writes depend on what it reads, such as a script. The leader
// evaluates it and logs its writes; see docs/design/service.md#scripts. To the sender and the service, a
// procedure and its output are opaque.
import { Buffer } from 'node:buffer';
import { copyBytes } from './copy.ts';
import { readWord, writeWord } from './words.ts';

/** The most procedures in one batch. */
export const BATCH_PROCEDURES_MAX = 2_048;

/** The output of a procedure that the leader had no time for. It had no effect; send it again. */
export const DEFERRED: Uint8Array = new Uint8Array(0);

/** The content of a procedure, and the size of its encoding. A leader need not encode its own. */
export type Payload = Uint8Array | { readonly length: number; encode(): Uint8Array };

export function encodingOf(procedure: Payload): Uint8Array {
  return 'encode' in procedure ? procedure.encode() : procedure;
}

/** The length before each packed part. */
export const PART_OVERHEAD_BYTES = 4;

/** Returns the size of `packParts(parts)`. */
export function packedBytes(parts: readonly Payload[]): number {
  return parts.reduce((bytes, { length }) => bytes + PART_OVERHEAD_BYTES + length, 0);
}

/** Joins procedures or outputs, each after its length (4 bytes, little-endian). */
export function packParts(parts: readonly Uint8Array[]): Uint8Array {
  const packed = Buffer.allocUnsafe(packedBytes(parts));
  let at = 0;
  for (const part of parts) {
    writeWord(packed, at, part.length);
    at = copyBytes(packed, at + PART_OVERHEAD_BYTES, part, 0, part.length);
  }
  return packed;
}

/** Returns views of the packed parts, or undefined if they are truncated or too many. */
export function unpackParts(packed: Uint8Array): Uint8Array[] | undefined {
  const parts: Uint8Array[] = [];
  for (let at = 0; at < packed.length;) {
    const start = at + PART_OVERHEAD_BYTES;
    at = start + (readWord(packed, at) >>> 0);
    if (at > packed.length || parts.length === BATCH_PROCEDURES_MAX) return undefined;
    parts.push(packed.subarray(start, at));
  }
  return parts;
}
