/** The causes of failed calls, as the metrics of all ports name them. */
export const ERROR_KINDS = [
  'memory_full', // The memory budget, a keyspace's limit or the request table is full.
  'overload', // Too many calls or waiters at once; see also `Calls.recordFailure`.
  'unavailable', // No leader, a timeout, a full disk or an unknown outcome.
  'sequence_stopped', // A sequence has no numbers left in its range.
  'permission', // The user is read-only.
  'unauthenticated', // The credentials are wrong or missing.
  'unsupported', // Only Redis has the command or the option, or it needs a later data format.
  'invalid', // A wrong argument, a key of another kind or an error of a script.
] as const;

export type ErrorKind = (typeof ERROR_KINDS)[number];
