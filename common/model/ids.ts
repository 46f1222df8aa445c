declare const brand: unique symbol;
type Brand<T, Name extends string> = T & { readonly [brand]: Name };

/** A Raft term. Starts at 0, before any election, and never decreases on a node (§5.1). */
export type Term = Brand<number, 'Term'>;

/** A 1-based position in the Raft log. 0 means "before the first entry". */
export type LogIndex = Brand<number, 'LogIndex'>;

/** Monotonic milliseconds from the injected clock; comparable only within one process. */
export type MonotonicMs = Brand<number, 'MonotonicMs'>;

/**
 * A member address in canonical form, always with four fields: `host:port:index:role` (braft
 * PeerId). Created only by `parsePeerId`, so ids can be compared as strings.
 */
export type PeerId = Brand<string, 'PeerId'>;

/**
 * The identity of one disk, chosen at random on first use. A member that loses its disk returns
 * with a new incarnation and cannot vote or acknowledge entries in place of the old one.
 */
export type Incarnation = Brand<string, 'Incarnation'>;

/**
 * Identifies a group's history. A reset, which recovers from a lost majority and can lose writes,
 * starts a new lineage.
 */
export type Lineage = Brand<string, 'Lineage'>;

export const Term = (n: number): Term => checked(n) as Term;
export const LogIndex = (n: number): LogIndex => checked(n) as LogIndex;
export const MonotonicMs = (n: number): MonotonicMs => n as MonotonicMs;
export const Incarnation = (text: string): Incarnation => text as Incarnation;
export const Lineage = (text: string): Lineage => text as Lineage;

/** The index right after `index`. */
export const next = (index: LogIndex): LogIndex => LogIndex(index + 1);

/** The index right before `index`; `index` must be at least 1. */
export const previous = (index: LogIndex): LogIndex => LogIndex(index - 1);

/** Identifies a log entry. Two logs that contain the same LogId are identical up to it (§5.3). */
export type LogId = { readonly term: Term; readonly index: LogIndex };

/** A `LogId` with plain numbers, as calls carry it. The entry need not be committed. */
export type EntryId = { readonly term: number; readonly index: number };

/** Compares how up to date two logs with these last entries are: by term, then index (§5.4.1). */
export function compareLogIds(a: EntryId, b: EntryId): number {
  return a.term === b.term ? a.index - b.index : a.term - b.term;
}

function checked(n: number): number {
  // 2^53 entries last 285 years at a million appends per second, so a number is exact for every
  // reachable index. It is also much faster than a bigint on the hot path.
  if (!Number.isSafeInteger(n) || n < 0) throw new RangeError(`not a term or index: ${n}`);
  return n;
}
