import type { ApplyIterator } from '../raft/index.ts';
import { firstIdAt } from './command.ts';
import type { CounterMap } from './counter-map.ts';
import { readWord } from './int64.ts';
import { hashOfId } from './state-hash.ts';

/** Entries that are looked at together. */
export const PREFETCH_ENTRIES = 32;

const hashes = new Int32Array(PREFETCH_ENTRIES);

/**
 * Has the processor fetch the first counter of each of the next entries, all at once: in a long log of small
 * entries it would wait for one after the other. Changes nothing, whatever the entries hold.
 */
export function prefetch(iterator: ApplyIterator<unknown>, counters: CounterMap): void {
  for (let ahead = PREFETCH_ENTRIES; ahead > 0; ahead--) {
    const data = iterator.peek(ahead);
    if (data === undefined) return;
    const at = firstIdAt(data);
    if (at === undefined) return;
    hashes[ahead - 1] = hashOfId(readWord(data, at), readWord(data, at + 4));
  }
  counters.touch(hashes);
}
