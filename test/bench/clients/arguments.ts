// The arguments with which the features are called, for us and for Valkey.

export const LISTED_MAX = 1_000;
export const NO_LIMIT = 1_000_000_000;
export const TTL_MS = 60_000;
/** No load reaches this rate, in calls a second. */
export const RATE = 1_000_000;
/** Longer than a run, so that no event's marker expires during another feature's slot. */
export const ONCE_TTL_MS = 3_600_000;
/** `spend` reserves this much, and spends it one by one. */
export const SPENDS = 10;
