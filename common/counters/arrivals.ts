// A request for a lock can reach the leader long after its caller has given up and unlocked its token.
// Members therefore date each request by the log, which needs no clock. See docs/design/locks.md.

/** An entry of the log, which need not be committed. */
export type EntryId = { readonly term: number; readonly index: number };

/**
 * The newest entry that a member knew of when it began to serve a call. It applies to a batch's rows
 * or procedures from the position `first` up to that of the next arrival.
 */
export type Arrival = EntryId & { readonly first: number };

/** Consecutive calls that serve one request share this object, in which the sender keeps their arrival. */
export type SharedArrival = { entry?: EntryId | undefined };

/** Whether `a` precedes `b`: by term, then by index (Raft paper §5.4.1). */
export function precedes(a: EntryId, b: EntryId): boolean {
  return a.term === b.term ? a.index < b.index : a.term < b.term;
}

export function laterEntry(a: EntryId | undefined, b: EntryId): EntryId {
  return a === undefined || precedes(a, b) ? b : a;
}

/** Returns the arrival of a row or procedure. Members of version 0.4.0 send none. */
export function arrivalAt(
  arrivals: readonly Arrival[] | undefined,
  position: number,
): EntryId | undefined {
  return arrivals?.findLast(({ first }) => first <= position);
}
