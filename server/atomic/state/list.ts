import type { ReservationInfo } from '../../../common/counters/reservations.ts';
import type { CounterPage, ListQuery } from '../../../common/counters/service.ts';
import type { KeyTable } from './table/key-table.ts';
import {
  databaseOf,
  expiryOf,
  int64At,
  isExpired,
  keyText,
  NEVER,
  numberAt,
  recordEnd,
  valueAt,
  WORD_BYTES,
} from './table/record.ts';
import { describeReservation, GENERATION_AT, holdsOf } from './reservations/reservation-record.ts';
import type { Settings } from './settings.ts';
import { kindOf } from './values/kind.ts';

/** A page ends after this many keys were examined, even if few of them had the prefix. */
const EXAMINED_MAX = 4_096;
/** It also ends once its names have this total length, which bounds its memory. */
const NAMES_LENGTH_MAX = 65_536;

type View = { readonly settings: Settings | undefined; readonly timeMs: number };

/** Returns the live counters with the prefix. */
export function listCounters(table: KeyTable, query: ListQuery, view: View): CounterPage {
  const counters: CounterPage['counters'][number][] = [];
  const nextPosition = visitPage(table, query, view, (name, words, at) => {
    const expiresAt = expiryOf(words, at);
    const ttlMs = expiresAt === NEVER ? undefined : expiresAt - view.timeMs;
    switch (kindOf(words, at)) {
      case 'counter':
      case 'held':
      case 'bucket':
      case 'heldBucket':
        counters.push({ name, value: int64At(words, valueAt(words, at)), ttlMs });
        break;
      case 'text':
        counters.push({ name, value: 0n, ttlMs, isText: true });
        break;
      case 'hash':
        counters.push({ name, value: 0n, ttlMs, isText: true, isHash: true });
    }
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
  let visited = 0;
  let examined = 0;
  let namesLength = 0;
  let previousPair = -1;
  for (const { pair, words, at } of recordsFrom(table, from)) {
    const isFull =
      visited >= Math.max(1, query.pageSize) ||
      examined >= EXAMINED_MAX ||
      namesLength >= NAMES_LENGTH_MAX;
    if (isFull && pair !== previousPair) return pair * 2 + orderBit;
    previousPair = pair;
    examined++;
    if (databaseOf(words, at) !== (query.database ?? 0)) continue;
    if (isExpired(expiryOf(words, at), view.timeMs)) continue;
    const name = keyText(words, at);
    if (!name.startsWith(query.prefix)) continue;
    const length = visit(name, words, at);
    visited += Math.sign(length);
    namesLength += length;
  }
  return undefined;
}

/** Generates the records in hash order, from a position on. */
export function* recordsFrom(
  table: KeyTable,
  from: number,
): Generator<{ readonly pair: number; readonly words: Int32Array; readonly at: number }> {
  for (const chunk of table.chunks(from)) {
    for (const slot of chunk.sortedSlots()) {
      const hash = chunk.hashAt(slot);
      if (hash >>> 0 < from) continue;
      yield { pair: hash >>> 1, words: chunk.words, at: chunk.recordAt(slot) };
    }
  }
}
