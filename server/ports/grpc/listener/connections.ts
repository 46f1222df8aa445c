import type { Socket } from 'node:net';
import {
  CLIENTS_SHARE,
  CONNECTION_BYTES,
  Connections,
  lowestLimit,
  type ConnectionCounts,
  type ConnectionKind,
  type ConnectionLimit,
  type ConnectionMemory,
  type PortLimit,
} from '../../resources/connections.ts';
import type { MethodRule } from './method-rules.ts';

/** The connections that are kept for other callers when file descriptors set the limit. */
const RESERVED_FOR_OTHERS = 64;
/** The port accepts this many connections even if other files use up the descriptors. */
const CONNECTIONS_MIN = 24;
/** Redis clients leave room for this many clients, so that the command line still works. */
const RESERVED_CLIENTS = 16;

/** Every kind of caller makes these calls. */
const COMMON_PATHS = /^\/(grpc\.|raft\.v1\.CliService\/(GetLeader|ListPeers)$)/;

/** Returns the kind of connection that an authorized call indicates. */
export function kindOfCall(path: string, role: MethodRule['role']): ConnectionKind {
  return COMMON_PATHS.test(path) ? 'unidentified' : role;
}

type ConnectionsDependencies = ConnectionLimit & {
  readonly memory: ConnectionMemory;
  /** The port has no clients. */
  readonly isPublic: boolean;
  readonly hasTls: boolean;
  /** Returns the limit that the file descriptors permit, given the number of open connections. */
  readonly affordable: (open: number) => number;
  readonly close: (socket: Socket, reason: string) => void;
};

/** Peers and administrators share a gRPC port with clients, so clients get only a part of its limit. */
export function grpcConnections(deps: ConnectionsDependencies): Connections {
  const { connectionsMax, connectionsSetting, affordable, memory, close } = deps;
  const configured = Math.max(1, Math.floor(connectionsMax * CLIENTS_SHARE));
  const limit = (open: number, inMemory: ConnectionCounts): PortLimit => {
    const total = Math.max(CONNECTIONS_MIN, affordable(open));
    const others = Math.max(total * (1 - CLIENTS_SHARE), Math.min(RESERVED_FOR_OTHERS, total / 2));
    const clients = total === Infinity ? Infinity : Math.floor(total - others);
    const lowest = lowestLimit(
      { connectionsMax: configured, connectionsSetting },
      { files: clients, memory: inMemory.clients },
    );
    return {
      total: Math.min(total, connectionsMax, inMemory.total),
      clients: lowest.connectionsMax,
      setting: lowest.connectionsSetting,
    };
  };
  const connectionBytes = CONNECTION_BYTES[deps.hasTls ? 'tls' : 'http2'];
  const reservedClients = deps.isPublic ? 0 : RESERVED_CLIENTS;
  return new Connections({ memory, connectionBytes, reservedClients, limit, close });
}
