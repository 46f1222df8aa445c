// The versions of the counters' data format. A group starts a version once every member supports it;
// see docs/guides/upgrades.md.

/** The first format version that has each feature. That of a released feature must never change. */
export const FORMAT_OF = {
  // Release 0.3.0.
  /** Rules, raises, and the entry that opens a lineage. */
  sequences: 6,
  /** A bucket stores its rate, so that its used tokens stay used when the rate changes. */
  storedRates: 6,
  /** A repeated settlement succeeds within the request window. */
  rememberedSettlements: 6,

  // Release 0.4.0.
  /** The operations, fields and statuses that every running member knows. */
  counters: 7,
  /** The entry that opens a lineage, and the state, name the format version. */
  recordedFormat: 7,
  /** Only an administrator sets a sequence. Users may initialize one, and remove other keys under its rule. */
  administeredSequences: 7,
  /** The state keeps the ends of ranges for prefixes that have no rule. */
  formerRanges: 7,
  /** Closing a rule invalidates its request IDs. */
  continuity: 7,
  /** The counter of fencing numbers is protected. */
  locks: 7,

  /** Release 0.6.0. A rate stays a rate, and no write detaches open reservations from their counter. */
  strictKinds: 8,

  // Release 0.9.0.
  /** A reservation records the usage that its holder reports, and its expiry charges that usage. */
  recordedUsage: 9,
  /** The operation `once`, which identifies an event by its ID alone. */
  events: 9,
  /** The operation `draw`. */
  draws: 9,
  /** A saturating add can leave a value beyond its bound. */
  directedSaturation: 9,
} as const;

export type Feature = keyof typeof FORMAT_OF;

/** The format of release 0.2.0: the oldest that this build loads and replays, and that of an unopened state. */
export const OLDEST_STORED_FORMAT = 5;
/** The oldest and the newest format version in which this build serves calls. */
export const OLDEST_FORMAT: number = FORMAT_OF.counters;
export const NEWEST_FORMAT = Math.max(...Object.values(FORMAT_OF));

/** Whether a format version has a feature. */
export function supports(format: number, feature: Feature): boolean {
  return format >= FORMAT_OF[feature];
}
