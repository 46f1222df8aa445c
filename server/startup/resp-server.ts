import type { ServerOptions } from '../config/server-options.ts';
import type { GroupServer } from './group-server.ts';
import type { Users } from '../ports/access/users.ts';
import { DescriptorBudget } from '../ports/resources/descriptors.ts';
import type { CallerMemory } from '../ports/resources/caller-memory.ts';
import { DEFAULT_GRPC_PORT_LIMITS } from '../ports/grpc/listener/port-limits.ts';
import type { ServerTls } from '../ports/tls/tls-acceptor.ts';
import { systemClock, type Logger } from '../raft/index.ts';
import type { ServerFacts } from '../ports/resp/commands/command.ts';
import { RespPort, type RespPortOptions } from '../ports/resp/resp-port.ts';
import type { RespStats } from '../ports/resp/stats.ts';
import { LogLimiter } from '../../common/logging/log-limiter.ts';

/** Clients and tools try these commands and work without them. The alert ignores them too. */
const PROBES: ReadonlySet<string> = new Set(
  'acl client cluster command commandlog config latency memory module role sentinel slowlog'.split(
    ' ',
  ),
);
const LOGGED_NAME_BYTES = 64;

type RespDependencies = Pick<ServerFacts, 'version'> & {
  readonly users: Users;
  readonly logger: Logger;
  readonly tls: ServerTls | undefined;
  readonly stats: RespStats;
  readonly memory: CallerMemory;
  readonly input: RespPortOptions['input'];
  readonly handshakes: RespPortOptions['handshakes'];
  /** Called for each connection that a connection limit closes or rejects. */
  readonly onConnectionLimit: (reason: string) => void;
};

/**
 * Opens the port for Redis clients on a group, or returns undefined if it is disabled.
 *
 * @throws ListenError
 */
export async function openRespPort(
  { respPort, respConnectionsMax, listenAddress }: ServerOptions,
  group: GroupServer,
  deps: RespDependencies,
): Promise<RespPort | undefined> {
  if (respPort === 0) return undefined;
  const clock = systemClock;
  const descriptors = new DescriptorBudget(clock);
  const facts = new Map<string, ServerFacts>();
  const newFacts = (keyspace: string): ServerFacts => {
    const created = serverFacts(group, keyspace, deps.version);
    facts.set(keyspace, created);
    return created;
  };
  const port = new RespPort({
    clock,
    senderOf: (keyspace) => group.router.senderOf(keyspace),
    users: deps.users,
    calls: group.calls,
    serverOf: (keyspace) => facts.get(keyspace) ?? newFacts(keyspace),
    tls: deps.tls,
    stats: deps.stats,
    memory: deps.memory,
    input: deps.input,
    handshakes: deps.handshakes,
    limits: {
      connectionsMax: respConnectionsMax,
      connectionsSetting: '--resp-connections-max',
      affordable: (open) => descriptors.connectionsMax(open),
      authenticationTimeoutMs: DEFAULT_GRPC_PORT_LIMITS.handshakeTimeoutMs,
    },
    ...reporters(deps),
  });
  await port.listen(listenAddress, respPort);
  return port;
}

function serverFacts(
  { node, stateMachine, scripts }: GroupServer,
  keyspace: string,
  version: string,
): ServerFacts {
  return {
    version,
    wallTimeMs: Date.now,
    quorumSize: () => Math.floor(node.status().configuration.configuration.voters.size / 2) + 1,
    format: () => stateMachine.state.format,
    prefixes: () =>
      stateMachine.state.keyspaces.sequencesOf(keyspace).map(({ image }) => image.prefix),
    usage: () => {
      const view = stateMachine.state.keyspaces.view(keyspace);
      const { sizes: keys, expiringSizes: expiringKeys } = view.counters.table.digest;
      const { allocatedBytes } = view.usage();
      const uptimeSeconds = Math.floor(process.uptime());
      return { uptimeSeconds, allocatedBytes, keys, expiringKeys };
    },
    counts: { openConnections: 0, totalConnections: 0, totalCommands: 0, blockedConnections: 0 },
    scripts: scripts.of(keyspace),
  };
}

/** Returns the functions that log the port's events. Clients cause them, so the rate is limited. */
function reporters({
  logger,
  users,
  onConnectionLimit,
}: RespDependencies): Pick<
  RespPortOptions,
  'onRejected' | 'onWrongPassword' | 'onUnsupported' | 'onUnencrypted'
> {
  const connections = new LogLimiter(systemClock, logger);
  // Has limits of its own, so that a misconfigured application does not hide denied logins.
  const commands = new LogLimiter(systemClock, logger);
  const exceptions = new LogLimiter(systemClock, logger);
  return {
    onRejected: (reason, peer, detail) => {
      if (reason === 'limit') onConnectionLimit(detail);
      if (reason !== 'bug') {
        connections.warn('rejected a RESP connection', peer, detail);
      } else {
        exceptions.error('closed a RESP connection after an exception', { peer, error: detail });
      }
    },
    onWrongPassword: (peer) => {
      const why = users.hasFile
        ? 'the user name or the password is wrong'
        : 'it names a user, but this server has no --users-file';
      connections.warn('denied a RESP login', peer, why);
    },
    onUnsupported: (command, peer, clientName = '') => {
      if (PROBES.has(command)) return;
      const fields = { peer, command, client: clientName.slice(0, LOGGED_NAME_BYTES) };
      const why =
        'a rate limiter that ignores the error allows every request; see docs/guides/redis.md';
      commands.warn('rejected an unsupported Redis command or value', fields, why);
    },
    onUnencrypted: (peer) => {
      const why = 'it would be rejected with --tls-mode=require';
      connections.warn('accepted a RESP connection without TLS', peer, why);
    },
  };
}
