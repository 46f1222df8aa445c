// The markers of events (common/counters/events.ts), on a cursor (cursor.ts).
import { formerMarkerOf } from '../../../../common/counters/events.ts';
import {
  ALREADY_COUNTED,
  DONE,
  MEMORY_FULL,
  NOT_APPLIED,
} from '../../../../common/counters/results.ts';
import type { RowReader } from '../../../../common/counters/row-reader.ts';
import { fail } from '../../../raft/index.ts';
import type { CounterCursor } from './cursor.ts';

/** New events leave this part of a keyspace's memory to other work, such as locks and new counters. */
const KEPT_FREE_DIVISOR = 10;

/** Executes a `once` on the current key, which is the event's marker, and returns its status. */
export function markEvent(current: CounterCursor, row: RowReader): number {
  const event = row.operation();
  if (event.type !== 'once') fail(`a ${event.type} row is no event`);
  // Format 8 could count an ID once for each set of keys, so its marker takes precedence.
  current.findKey(formerMarkerOf(event), row.database);
  const hasFormerMarker = current.exists;
  current.find(row);
  if (hasFormerMarker) return NOT_APPLIED;
  if (current.exists) return current.value === event.hashStart ? NOT_APPLIED : ALREADY_COUNTED;
  if (current.freeBytes < current.memoryBytes / KEPT_FREE_DIVISOR) return MEMORY_FULL;
  return current.storeValue(event.hashStart, current.expiryFrom(row)) ? DONE : MEMORY_FULL;
}
