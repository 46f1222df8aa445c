/** Clients need these methods to find the leader. */
const OPEN_CLI_METHODS: ReadonlySet<string> = new Set(['getLeader', 'listPeers']);

/** The least privileged role that may call each service that is not open to all clients. */
export const REQUIRED_ROLE = {
  raft: 'peer',
  forwarding: 'peer',
  cli: (method: string) => (OPEN_CLI_METHODS.has(method) ? 'client' : 'admin'),
  monitoring: 'admin',
  maintenance: 'admin',
} as const;
