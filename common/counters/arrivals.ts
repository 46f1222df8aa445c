// A request for a lock can reach the leader long after its caller has given up and unlocked its token.
// Members therefore date each request by the log, which needs no clock. See docs/design/service.md#locks.
import { compareLogIds, type EntryId } from '../model/ids.ts';

/**
 * The newest entry that a member knew of when it began to serve a call. It applies to a batch's rows
 * or procedures from the position `first` up to that of the next arrival.
 */
export type Arrival = EntryId & { readonly first: number };

/** Consecutive calls that serve one request share this object, in which the sender keeps their arrival. */
export type SharedArrival = { entry?: EntryId | undefined };

export function laterEntry(a: EntryId | undefined, b: EntryId): EntryId {
  return a === undefined || compareLogIds(a, b) < 0 ? b : a;
}

/** Returns the arrival of a row or procedure. */
export function arrivalAt(
  arrivals: readonly Arrival[] | undefined,
  position: number,
): EntryId | undefined {
  return arrivals?.findLast(({ first }) => first <= position);
}
