// Counts an event once, for every API. The first row of the event's transaction creates a marker, which
// is a key with a TTL. Stored markers must stay recognizable, so their names must never change. The
// name is `once:` and a hash of the event's ID, and the value is a hash of the ID and the call's keys.
import { Buffer } from 'node:buffer';
import { hash as digestOf } from 'node:crypto';
import type { RowOperation } from './operation.ts';
import { layoutOf } from './operations/table.ts';
import { checkText, operationOf, typeName, type Dialect } from './validation.ts';

type OnceRow = Extract<RowOperation, { type: 'once' }>;

const EVENT_ID_BYTES_MAX = 512;
const HASH_BYTES = 16;
const HALF_BYTES = HASH_BYTES / 2;
const LENGTH_BYTES = 4;

/**
 * Returns the row that precedes the operations of an event.
 *
 * @throws the dialect's error, which is asked for the names `once` and `onceTtlMs`.
 */
export function onceOperation(
  { once = '', onceTtlMs: ttlMs }: { readonly once?: unknown; readonly onceTtlMs?: unknown },
  operations: readonly RowOperation[],
  { nameOf, error }: Dialect,
): RowOperation {
  const invalidId = (problem: string): Error => error(`${nameOf('once')}: ${problem}`);
  if (typeof once !== 'string') throw invalidId(`expected a string, got ${typeName(once)}`);
  if (once === '') throw invalidId("is empty or missing; pass the event's ID");
  const problem = checkText(once, EVENT_ID_BYTES_MAX);
  if (problem !== undefined) throw invalidId(problem);
  if (ttlMs === undefined) {
    throw error(`${nameOf('onceTtlMs')}: is required with once; say how long a repeat may take`);
  }
  const hash = hashOf(once, keysOf(operations));
  const [hashStart, hashEnd] = [hash.readBigInt64LE(0), hash.readBigInt64LE(HALF_BYTES)];
  return operationOf(
    { type: 'once', key: markerOf(hashOf(once, [])), hashStart, hashEnd, ttlMs },
    { error, nameOf: () => nameOf('onceTtlMs') },
  );
}

/** Returns the marker that format 8 has for an event. It depends on the ID and on the keys. */
export function formerMarkerOf({ hashStart, hashEnd }: OnceRow): string {
  const hash = Buffer.alloc(HASH_BYTES);
  hash.writeBigInt64LE(hashStart, 0);
  hash.writeBigInt64LE(hashEnd, HALF_BYTES);
  return markerOf(hash);
}

/** Returns the distinct keys in UTF-8, sorted. */
function keysOf(operations: readonly RowOperation[]): Buffer[] {
  const onKeys = operations.filter(({ type }) => layoutOf(type).subject === 'key');
  const names = new Set(onKeys.map(({ key }) => String(key)));
  return Array.from(names, (name) => Buffer.from(name)).sort((a, b) => a.compare(b));
}

function hashOf(eventId: string, keys: readonly Buffer[]): Buffer {
  const parts = [Buffer.from(eventId), ...keys];
  const input = Buffer.allocUnsafe(
    parts.reduce((sum, part) => sum + LENGTH_BYTES + part.length, 0),
  );
  let at = 0;
  for (const part of parts) {
    at = input.writeUInt32BE(part.length, at);
    at += part.copy(input, at);
  }
  return digestOf('sha256', input, 'buffer');
}

function markerOf(hash: Buffer): string {
  return `once:${hash.toString('base64url', 0, HASH_BYTES)}`;
}
