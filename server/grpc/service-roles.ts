/** Clients find the leader by these. */
const OPEN_CLI_METHODS: ReadonlySet<string> = new Set(['getLeader', 'listPeers']);

/** The last plane that may call a service, of those that are not for every client. */
export const LAST_PLANE = {
  raft: 'peer',
  cli: (method: string) => (OPEN_CLI_METHODS.has(method) ? 'client' : 'admin'),
  monitoring: 'admin',
  maintenance: 'admin',
} as const;
