/** Why the port has rejected or closed a connection. */
export type RejectionReason = 'limit' | 'user_limit' | 'tls' | 'timeout' | 'memory' | 'bug';

export type OperationOutcome = 'succeeded' | 'not_applied' | 'unknown';

/** The measurements of the port. All but `connections` are totals since the server started. */
export type RespStats = {
  connections: number;
  wrongPasswords: number;
  readonly rejected: Record<RejectionReason, number>;
  readonly operations: Record<OperationOutcome, number>;
  /** Commands that were rejected although Redis has them, by command name or `other`. */
  readonly unsupported: Map<string, number>;
};

export function newRespStats(): RespStats {
  return {
    connections: 0,
    wrongPasswords: 0,
    rejected: { limit: 0, user_limit: 0, tls: 0, timeout: 0, memory: 0, bug: 0 },
    operations: { succeeded: 0, not_applied: 0, unknown: 0 },
    unsupported: new Map(),
  };
}
