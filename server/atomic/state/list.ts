import type { CounterPage, ListQuery } from '../../../proto/counters/service.ts';
import type { KeyTable } from './key-table.ts';
import { NEVER, expiryOf, int64At, isExpired, keyText, valueAt } from './record.ts';
import type { Settings } from './settings.ts';

/** A page ends after this many keys were examined, even if few of them had the prefix. */
const EXAMINED_MAX = 4_096;
/** It also ends once its names have this total length, which bounds its memory. */
const NAMES_LENGTH_MAX = 65_536;

type View = { readonly settings: Settings | undefined; readonly timeMs: number };

/**
 * Returns the live counters with the prefix, in hash order.
 *
 * The first `configure` entry changes that order for imported counters. Pages therefore end between
 * pairs of positions, and the lowest bit of `nextPosition` is set before that entry. A scan that
 * crosses it starts again, so it repeats keys instead of missing them.
 */
export function listPage(table: KeyTable, query: ListQuery, view: View): CounterPage {
  const orderBit = view.settings === undefined ? 1 : 0;
  const from = query.position % 2 === orderBit ? query.position - orderBit : 0;
  const counters: CounterPage['counters'][number][] = [];
  let examined = 0;
  let namesLength = 0;
  let previousPair = -1;
  for (const { pair, words, at } of recordsFrom(table, from)) {
    const isFull =
      counters.length >= Math.max(1, query.pageSize) ||
      examined >= EXAMINED_MAX ||
      namesLength >= NAMES_LENGTH_MAX;
    if (isFull && pair !== previousPair) return { counters, nextPosition: pair * 2 + orderBit };
    previousPair = pair;
    examined++;
    const expiresAt = expiryOf(words, at);
    if (isExpired(expiresAt, view.timeMs)) continue;
    const name = keyText(words, at);
    if (!name.startsWith(query.prefix)) continue;
    const ttlMs = expiresAt === NEVER ? undefined : expiresAt - view.timeMs;
    namesLength += name.length;
    counters.push({ name, value: int64At(words, valueAt(words, at)), ttlMs });
  }
  return { counters, nextPosition: undefined };
}

function* recordsFrom(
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
