// Builds one page of `List` or `SCAN`. Keys are listed in the order of their hashes, so the
// position of the next page is a hash and needs no state on the server.
import { Buffer } from 'node:buffer';
import { saturatedSum } from '../../../common/counters/operations/add.ts';
import type { ReservationInfo } from '../../../common/counters/reservations.ts';
import type { CounterPage, ListQuery, NameFilter } from '../../../common/counters/service.ts';
import { InfixTest } from './table/infix-test.ts';
import { logicalBytes, type KeyChunk } from './table/key-chunk.ts';
import { endOf, POSITIONS, type KeyTable, type PositionRange } from './table/key-table.ts';
import {
  databaseOf,
  expiryOf,
  int64At,
  isExpired,
  keyText,
  nameLength,
  NEVER,
  numberAt,
  recordEnd,
  valueAt,
  WORD_BYTES,
} from './table/record.ts';
import type { HeldSums } from './reservations/held-sums.ts';
import { describeReservation, GENERATION_AT, holdsOf } from './reservations/reservation-record.ts';
import type { Sequence } from './sequences/sequence.ts';
import type { Settings } from './settings.ts';
import { PrefixTest } from './values/key-scan.ts';
import { generationAt, HAS_NUMBER, isHash, isLock, kindOf, publicKindOf } from './values/kind.ts';

/**
 * A page ends after this much work, which takes a few milliseconds, even if it has found nothing.
 * The unit is the comparison of one byte.
 */
const WORK_MAX = 2 ** 21;
/** The work of testing a stored record, without its prefix. */
const TEST_WORK = 64;
/** The work of sorting, decoding and visiting a record that has passed that test. */
const VISIT_WORK = 512;
/** It also ends once its names have this total length, which bounds its memory. */
const NAMES_LENGTH_MAX = 65_536;

const ANY_NAME: NameFilter = { matches: () => true, infix: '', workPerByte: 0 };

type View = {
  readonly settings: Settings | undefined;
  readonly timeMs: number;
  readonly format: number;
};

/** Returns the live counters with the prefix. */
export function listCounters(
  table: KeyTable,
  query: ListQuery,
  view: View,
  { sequences, heldSums }: { readonly sequences: readonly Sequence[]; readonly heldSums: HeldSums },
): CounterPage {
  const counters: CounterPage['counters'][number][] = [];
  const nextPosition = visitPage(table, query, view, (name, words, at) => {
    const expiresAt = expiryOf(words, at);
    const ttlMs = expiresAt === NEVER ? undefined : expiresAt - view.timeMs;
    const stored = kindOf(words, at, view.format);
    const value = HAS_NUMBER[stored] ? int64At(words, valueAt(words, at)) : 0n;
    const hasRule = sequences.some((rule) => rule.matches(words, at) && !rule.excludes(value));
    const kind = publicKindOf(stored, isLock(words, at), hasRule);
    const held = stored === 'held' ? heldSums.of(generationAt(words, at)) : 0n;
    counters.push({
      name,
      value,
      ttlMs,
      kind,
      ...(kind === 'counter' && { hasHolds: stored === 'held' }),
      ...((kind === 'counter' || kind === 'sequence') && {
        spent: saturatedSum(value, { delta: -held }),
      }),
      ...(!HAS_NUMBER[stored] && { isText: true }),
      ...(stored === 'hash' && { isHash: true }),
      ...(query.withUsage === true && {
        database: databaseOf(words, at),
        bytes: logicalBytes(1, recordEnd(words, at) - at),
      }),
    });
    return name.length;
  });
  return { counters, nextPosition };
}

/**
 * Returns the live reservations whose IDs have the prefix.
 *
 * @param generation - selects those that hold an amount in the one counter that has it.
 */
export function listReservations(
  table: KeyTable,
  query: ListQuery,
  view: View,
  generation: number | undefined,
): CounterPage {
  const reservations: ReservationInfo[] = [];
  const nextPosition = visitPage(table, query, view, (_id, words, at) => {
    // The record of the last generation does not expire.
    if (expiryOf(words, at) === NEVER) return 0;
    const isSelected = (hold: number): boolean =>
      numberAt(words, hold + GENERATION_AT) === generation;
    if (generation !== undefined && !holdsOf(words, at).some(isSelected)) return 0;
    reservations.push(describeReservation(words, at, view.timeMs));
    return (recordEnd(words, at) - at) * WORD_BYTES;
  });
  return { counters: [], reservations, nextPosition };
}

/**
 * Visits the live records with the prefix in hash order, and returns the position of the next page.
 * `visit` returns the length of the names that it has kept, or 0 if it has skipped the record.
 *
 * The first `configure` entry changes that order for imported counters. Pages therefore end between
 * pairs of positions, and the lowest bit of `nextPosition` is set before that entry. A scan that
 * crosses it starts again, so it repeats keys instead of missing them.
 */
function visitPage(
  table: KeyTable,
  query: ListQuery,
  view: View,
  visit: (name: string, words: Int32Array, at: number) => number,
): number | undefined {
  const orderBit = view.settings === undefined ? 1 : 0;
  const from = query.position % 2 === orderBit ? query.position - orderBit : 0;
  const nameFilter = query.nameFilter ?? ANY_NAME;
  const pageSize = Math.max(1, query.pageSize);
  const selection = new Selection(query, view.timeMs);
  let visited = 0;
  let work = 0;
  let namesLength = 0;
  let previousPair = -1;
  for (const part of partsFrom(table, from, pageSize)) {
    if (work >= WORK_MAX) return part.from + orderBit;
    const { chunk } = part;
    const { words } = chunk;
    for (const slot of selection.slotsOf(part)) {
      const pair = chunk.hashAt(slot) >>> 1;
      const isFull = visited >= pageSize || work >= WORK_MAX || namesLength >= NAMES_LENGTH_MAX;
      if (isFull && pair !== previousPair) return pair * 2 + orderBit;
      previousPair = pair;
      const at = chunk.recordAt(slot);
      const name = keyText(words, at);
      work += VISIT_WORK + Math.max(nameLength(words, at), name.length) * nameFilter.workPerByte;
      const length = nameFilter.matches(name) ? visit(name, words, at) : 0;
      visited += Math.sign(length);
      namesLength += length;
    }
    work += selection.workOf(chunk);
  }
  return undefined;
}

/** The records of a chunk in a range that starts and ends between pairs of positions. */
type Part = PositionRange & { readonly chunk: KeyChunk };

/**
 * Divides the positions from `start` on. The first part probably fills a page if all keys match, so
 * that a small page does not sort a whole chunk. The later ones grow until they are chunks.
 */
function* partsFrom(table: KeyTable, start: number, pageSize: number): Generator<Part> {
  const records = pageSize + 3 * Math.sqrt(pageSize);
  let width = 2 * Math.ceil(((POSITIONS / 2) * records) / Math.max(1, table.size));
  let from = start;
  for (const chunk of table.chunks(start)) {
    for (const end = endOf(chunk, from); from < end;) {
      const to = Math.min(end, from + width);
      yield { chunk, from, to };
      if (to < end) width *= 4;
      from = to;
    }
  }
}

/** The conditions of a query that can be tested on the stored words, without decoding a name. */
class Selection {
  readonly #workPerRecord: number;
  readonly #prefix: PrefixTest;
  readonly #infix: InfixTest | undefined;
  /** Undefined selects all. */
  readonly #database: number | undefined;
  readonly #isHash: boolean | undefined;
  readonly #timeMs: number;

  constructor(
    { prefix, database = 0, withUsage, isHash: wantsHash, nameFilter = ANY_NAME }: ListQuery,
    timeMs: number,
  ) {
    this.#workPerRecord = TEST_WORK + Buffer.byteLength(prefix);
    this.#prefix = new PrefixTest(prefix);
    this.#infix = nameFilter.infix === '' ? undefined : new InfixTest(nameFilter.infix);
    this.#database = withUsage === true ? undefined : database;
    this.#isHash = wantsHash;
    this.#timeMs = timeMs;
  }

  /** Returns the most work that `slotsOf` takes. An empty chunk is not free either. */
  workOf({ count, liveWords }: KeyChunk): number {
    const searchedBytes = this.#infix === undefined ? 0 : liveWords * WORD_BYTES;
    return VISIT_WORK + count * this.#workPerRecord + searchedBytes;
  }

  /** Returns the slots of the live records that match, in hash order. */
  slotsOf({ chunk, from, to }: Part): Int32Array {
    return chunk.sortedSlots((slot) => {
      const position = chunk.hashAt(slot) >>> 0;
      return position >= from && position < to && this.#matches(chunk.words, chunk.recordAt(slot));
    });
  }

  #matches(words: Int32Array, at: number): boolean {
    if (this.#database !== undefined && databaseOf(words, at) !== this.#database) return false;
    if (!this.#prefix.matches(words, at)) return false;
    if (this.#infix?.mayMatch(words, at) === false) return false;
    if (isExpired(expiryOf(words, at), this.#timeMs)) return false;
    return this.#isHash === undefined || this.#isHash === isHash(words, at);
  }
}
