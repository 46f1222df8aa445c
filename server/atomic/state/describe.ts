// Describes one key for a user: its kind, its value, and the reservations that hold amounts in it.
import { Buffer } from 'node:buffer';
import {
  DESCRIBED_MAX,
  type Description,
  type Holder,
} from '../../../common/counters/descriptions.ts';
import { unpackHash } from '../../../common/counters/hashes.ts';
import { INT64_MAX, type Key } from '../../../common/counters/operation.ts';
import { knownTicks, NANOS_PER_MS, Rate } from '../../../common/counters/rate.ts';
import { DATABASES } from '../../../common/counters/rows.ts';
import { largest } from '../../../common/counters/sequences.ts';
import type { Counters, KeyDescription } from './counters.ts';
import type { Keyspace } from './keyspace.ts';
import type { Pausable } from './pausable.ts';
import { AMOUNT_AT, fenceOf, GENERATION_AT, holdsOf } from './reservations/reservation-record.ts';
import type { Sequence } from './sequences/sequence.ts';
import { NO_RECORD, type KeyChunk } from './table/key-chunk.ts';
import { endOf, POSITIONS } from './table/key-table.ts';
import { expiryOf, int64At, keyText, NEVER, numberAt } from './table/record.ts';
import { publicKindOf } from './values/kind.ts';

/** Searching this many words of reservations, about 5,000 small ones, takes a few milliseconds. */
const WORDS_BETWEEN_PAUSES = 2 ** 17;

/** Remaining times count from `nowMs`, a group time. */
type Query = { readonly key: Key; readonly database: number; readonly nowMs: number };

/** The waiters are not part of the replicated state. */
type StoredDescription = Omit<Description, 'waiters' | 'waiterCount'>;

const EMPTY = { fields: [], bytes: 0, holderCount: 0, holders: [], otherDatabases: [] } as const;

/** Describes a key as of the first step. The state may change during the pauses. */
export function* describeKey(
  { counters, heldSums, sequences }: Pick<Keyspace, 'counters' | 'heldSums' | 'sequences'>,
  query: Query,
): Pausable<StoredDescription> {
  const { key, database, nowMs } = query;
  const stored = counters.describe(key, database);
  const rule = sequences.find(({ image }) => String(key).startsWith(image.prefix));
  if (stored === undefined) {
    const otherDatabases = Array.from({ length: DATABASES }, (_, each) => each).filter(
      (each) => counters.describe(key, each) !== undefined,
    );
    return { ...EMPTY, kind: 'none', sequence: rule && rangeOf(rule, 0n), otherDatabases };
  }
  const kind = publicKindOf(stored.kind, stored.isLock, rule?.excludes(stored.value) === false);
  const generation = counters.generationOf(key, database);
  const held = generation === undefined ? 0n : heldSums.of(generation);
  const holders = yield* findHolders(counters, query, Math.min(stored.holds, DESCRIBED_MAX));
  const { value, text, bytes, expiresAt } = stored;
  const ttlMs = remainingMs(expiresAt, nowMs);
  const common = { ...EMPTY, kind, bytes, ttlMs, holderCount: stored.holds, holders };
  switch (kind) {
    case 'counter':
      return { ...common, value, held: held <= INT64_MAX ? held : undefined };
    case 'sequence':
      return { ...common, value, sequence: rule && rangeOf(rule, value) };
    case 'rate':
      return { ...common, rate: rateOf(stored, nowMs) };
    case 'lock':
      return common;
    case 'text':
      return { ...common, text: bytesOf(text) };
    case 'hash':
      return { ...common, fields: fieldsOf(text) };
  }
}

function remainingMs(expiresAt: number, nowMs: number): number | undefined {
  return expiresAt === NEVER ? undefined : Math.max(1, expiresAt - nowMs);
}

function bytesOf(text: string): Uint8Array {
  return Buffer.from(text, 'latin1');
}

function fieldsOf(packed: string): Description['fields'] {
  return [...unpackHash(packed)].map(([name, value]) => ({
    name: bytesOf(name),
    value: bytesOf(value),
  }));
}

function rateOf({ value, ticks: stored }: KeyDescription, nowMs: number): Description['rate'] {
  const ticks = knownTicks(stored);
  if (ticks === undefined) return undefined;
  const usedTokens = Rate.tokensOf(largest(0n, value - BigInt(nowMs) * NANOS_PER_MS), ticks);
  // Debt can exceed what a message holds.
  if (usedTokens > INT64_MAX) return undefined;
  return { usedTokens, count: ticks[0], periodMs: Number(ticks[1]) };
}

/** It omits the rule's token, which is for administrators. */
function rangeOf(rule: Sequence, value: bigint): Description['sequence'] {
  const { prefix, step, state, ceiling } = rule.image;
  const open = largest(0n, ceiling - rule.startOf(value));
  return { prefix, step, state, remaining: { pending: undefined, open, closed: 0n }[state] };
}

/** No index leads from a key to its reservations, so this searches them until it has found `count` holds. */
function* findHolders(
  counters: Counters,
  { key, database, nowMs }: Query,
  count: number,
): Pausable<Holder[]> {
  const generation = counters.generationOf(key, database);
  const table = counters.reservationTable;
  const holders: Holder[] = [];
  let searchedWords = 0;
  for (let from = 0; from < POSITIONS && holders.length < count;) {
    if (searchedWords >= WORDS_BETWEEN_PAUSES) {
      yield;
      searchedWords = 0;
      // Another key may have the generation by now.
      if (counters.generationOf(key, database) !== generation) break;
    }
    const [chunk] = table.chunks(from);
    if (chunk === undefined) break;
    const { words } = chunk;
    for (const [at, amount] of holdsIn(chunk, from, generation).take(count - holders.length)) {
      const ttlMs = Math.max(1, expiryOf(words, at) - nowMs);
      holders.push({ id: keyText(words, at), amount, ttlMs, fence: fenceOf(words, at) });
    }
    searchedWords += chunk.liveWords + chunk.slotCount;
    from = endOf(chunk, from);
  }
  return holders;
}

/** Generates the holds on one counter, from a hash position on, with the offsets of their records. */
function* holdsIn(
  chunk: KeyChunk,
  from: number,
  generation: number | undefined,
): Generator<[at: number, amount: bigint]> {
  const { words } = chunk;
  for (let slot = 0; slot < chunk.slotCount; slot++) {
    const at = chunk.recordAt(slot);
    if (at === NO_RECORD || chunk.hashAt(slot) >>> 0 < from) continue;
    for (const hold of holdsOf(words, at)) {
      if (numberAt(words, hold + GENERATION_AT) === generation)
        yield [at, int64At(words, hold + AMOUNT_AT)];
    }
  }
}
