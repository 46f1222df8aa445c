// Commands that describe the server.
import { INT64_MAX } from '../../../../proto/counters/operation.ts';
import { OK, array, bulk, integer, simple, verbatim, type Reply } from '../protocol/reply.ts';
import type { Request } from '../protocol/request-parser.ts';
import { argument, arityError, integerBetween, integerOf, parseInteger } from './arguments.ts';
import {
  CommandError,
  LimitError,
  type Client,
  type Commands,
  type DataCommands,
} from './command.ts';

/** Clients select their features by this version. Valkey reports the same one. */
export const REDIS_VERSION = '7.2.4';

export const STATELESS_COMMANDS: DataCommands = {
  ping: { arity: -1, plan: ping },
  echo: { arity: 2, plan: (request) => bulk(argument(request, 1)) },
  select: { arity: 2, plan: select },
  time: { arity: 1, plan: () => ({ run: ({ wallTimeMs }) => timeReply(wallTimeMs) }) },
};

export const SERVER_COMMANDS: Commands = {
  info: { arity: -1, plan: info },
  wait: { arity: 3, plan: wait },
  waitaof: { arity: 4, plan: waitForSync },
};

/** Valkey has this many databases by default, so a URL may well name one of them. */
const VALKEY_DATABASES = 16;
const ALL_SECTIONS: ReadonlySet<string> = new Set(['default', 'all', 'everything']);

function ping(request: Request): Reply {
  if (request.length > 2) throw arityError('ping');
  return request[1] === undefined ? simple('PONG') : bulk(request[1]);
}

function select(request: Request): Reply {
  const index = integerBetween(argument(request, 1), -(2 ** 31), 2 ** 31 - 1);
  if (index === 0) return OK;
  const message = 'ERR DB index is out of range';
  if (index < 0 || index >= VALKEY_DATABASES) throw new CommandError(message);
  throw new LimitError(
    `${message}; only database 0 exists, and this connection still uses it; remove the number ` +
      'from the URL and use a key prefix',
  );
}

/** Seconds and microseconds. */
function timeReply(timeMs: number): Reply {
  return array([Math.floor(timeMs / 1_000), (timeMs % 1_000) * 1_000].map(String).map(bulk));
}

/** Every member accepts writes, so each one reports the role `master`, which clients require. */
function info(request: Request, { server, protocol }: Client): Reply {
  const usage = server.usage();
  const sections = {
    Server: [
      `redis_version:${REDIS_VERSION}`,
      'redis_mode:standalone',
      'server_name:atomicraft',
      `atomicraft_version:${server.version}`,
      `uptime_in_seconds:${usage.uptimeSeconds}`,
    ],
    Clients: [`connected_clients:${server.counts.openConnections}`, 'blocked_clients:0'],
    Memory: [`used_memory:${usage.allocatedBytes}`],
    Persistence: ['loading:0'],
    Stats: [
      `total_connections_received:${server.counts.totalConnections}`,
      `total_commands_processed:${server.counts.totalCommands}`,
    ],
    Replication: ['role:master'],
    Cluster: ['cluster_enabled:0'],
    // In Redis, an average TTL of 0 means that there is no estimate. Parsers expect the field.
    Keyspace:
      usage.keys === 0 ? [] : [`db0:keys=${usage.keys},expires=${usage.expiringKeys},avg_ttl=0`],
  };
  const names = request.slice(1).map((name) => name.toLowerCase());
  const selectsAll = names.length === 0 || names.some((name) => ALL_SECTIONS.has(name));
  const texts = Object.entries(sections)
    .filter(([name]) => selectsAll || names.includes(name.toLowerCase()))
    .map(([name, lines]) => [`# ${name}`, ...lines, ''].join('\r\n'));
  return verbatim(protocol, texts.join('\r\n'));
}

function wait(request: Request, client: Client): Reply {
  integerOf(argument(request, 1));
  checkTimeout(argument(request, 2), client);
  return syncedReplicas(client);
}

function waitForSync(request: Request, client: Client): Reply {
  integerBetween(argument(request, 1), 0, 1);
  if ((parseInteger(argument(request, 2)) ?? -1n) < 0n) {
    throw new CommandError('ERR value is out of range, must be positive');
  }
  checkTimeout(argument(request, 3), client);
  return array([integer(1), syncedReplicas(client)]);
}

function checkTimeout(text: string, { server }: Client): void {
  const timeoutMs = integerOf(text, 'timeout');
  if (timeoutMs < 0n) throw new CommandError('ERR timeout is negative');
  if (timeoutMs + BigInt(server.wallTimeMs()) > INT64_MAX) {
    throw new CommandError('ERR timeout is out of range');
  }
}

/**
 * A quorum has synced every acknowledged write, so there is nothing to wait for. One of these copies
 * counts as the primary's.
 */
function syncedReplicas({ server }: Client): Reply {
  return integer(server.quorumSize() - 1);
}
