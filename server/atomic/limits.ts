/**
 * Maximum number of exactly-once sessions and of stored results in a group. Equal on all members.
 */
export type SessionLimits = { readonly sessionsMax: number; readonly resultsMax: number };

/** The limits that a leader writes into session registration entries. */
export const DEFAULT_SESSION_LIMITS: SessionLimits = {
  sessionsMax: 4_096,
  resultsMax: 1_048_576,
};

/** The limits that a leader writes into forwarder registration entries. */
export const DEFAULT_FORWARDER_LIMITS: SessionLimits = {
  sessionsMax: 1_024,
  resultsMax: 1_048_576,
};
