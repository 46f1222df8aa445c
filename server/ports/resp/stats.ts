/** Why the port has rejected or closed a connection. */
export type RejectionReason = 'limit' | 'user_limit' | 'tls' | 'timeout' | 'memory' | 'bug';

/** The measurements of the port. All but `connections` are totals since the server started. */
export type RespStats = {
  connections: number;
  wrongPasswords: number;
  readonly rejected: Record<RejectionReason, number>;
  readonly operations: Record<'succeeded' | 'not_applied' | 'unknown', number>;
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

/** Where the port and its connections report what has happened. An address is the client's host. */
export type RespMonitor = {
  readonly stats: RespStats;
  /** Called for each connection that the port rejects or closes, and for errors of the listener. */
  readonly onRejected: (reason: RejectionReason, address: string, detail: string) => void;
  readonly onWrongPassword: (address: string) => void;
  /** Called for each rejection of a command or a value that only Redis supports. */
  readonly onUnsupported: (command: string, address: string, clientName?: string) => void;
};
