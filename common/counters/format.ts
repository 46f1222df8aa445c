// The versions of the counters' data format. A group starts a version once every member supports it;
// see docs/guides/upgrades.md. Development builds used the versions 1 to 4.

/** The first format version that has each feature. That of a released feature must never change. */
export const FORMAT_OF = {
  // Release 0.2.0.
  /** Counters, TTLs, transactions, reservations and rates. */
  counters: 5,

  // Release 0.3.0.
  texts: 6,
  databases: 6,
  /** Rules, raises, and the entry that opens a lineage. */
  sequences: 6,
  refundsAndDebt: 6,
  /** A bucket stores its rate, so that its used tokens stay used when the rate changes. */
  storedRates: 6,
  /** A repeated settlement succeeds within the request window. */
  rememberedSettlements: 6,
  /** A tick sweeps a separate range of each keyspace. */
  separateSweeps: 6,
  /** The log omits the large outputs of procedures. */
  abridgedOutputs: 6,

  // Release 0.4.0.
  /** The entry that opens a lineage, and the state, name the format version. */
  recordedFormat: 7,
  /** RENAME moves a bucket with its rate. */
  movedRates: 7,
  /** A read can report the size of a key's record. */
  memoryUsage: 7,
  /** Only an administrator sets a sequence. Users may initialize one, and remove other keys under its rule. */
  administeredSequences: 7,
  /** The state keeps the ends of ranges for prefixes that have no rule. */
  formerRanges: 7,
  /** Members confirm a new leader's log, and closing a rule invalidates its request IDs. */
  continuity: 7,
  /** Reservations with a fencing number, and the protection of the counter of those numbers. */
  locks: 7,
  hashes: 7,
} as const;

export type Feature = keyof typeof FORMAT_OF;

/** The oldest and the newest format version that this build reads and writes. */
export const OLDEST_FORMAT = Math.min(...Object.values(FORMAT_OF));
export const NEWEST_FORMAT = Math.max(...Object.values(FORMAT_OF));

/** Whether a format version has a feature. */
export function supports(format: number, feature: Feature): boolean {
  return format >= FORMAT_OF[feature];
}
