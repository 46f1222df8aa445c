import type { Socket } from 'node:net';
import {
  CLIENTS_SHARE,
  CONNECTION_BYTES,
  lowestLimit,
  type ConnectionLimit,
  type ConnectionMemory,
  type PortConnections,
} from '../../resources/connection-memory.ts';
import type { MethodRule } from './method-rules.ts';

/** The connections that are kept for other callers when file descriptors set the limit. */
const RESERVED_FOR_OTHERS = 64;
/** The port accepts this many connections even if other files use up the descriptors. */
const CONNECTIONS_MIN = 24;
/** Redis clients leave room for this many clients, so that the command line still works. */
const RESERVED_CLIENTS = 16;

/** What a connection is used for. It is `unidentified` until a certificate or a call shows it. */
export type ConnectionKind = 'unidentified' | 'admin' | 'peer' | 'client';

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
  /** Returns the limit that the file descriptors permit, given the number of open connections. */
  readonly affordable: (open: number) => number;
  /** Called for each connection that a limit closes or rejects, while it is still open. */
  readonly onLimit: (socket: Socket, reason: string) => void;
};

/**
 * Limits the connections of a port. Peers and administrators share the port with clients, and the
 * port learns who a caller is only after it has accepted the connection. So clients get only a part
 * of the limit, and a new connection replaces the oldest one that is neither a client's nor a peer's.
 */
export class Connections implements PortConnections {
  readonly connectionBytes = CONNECTION_BYTES.http2;
  readonly reservedClients: number;
  readonly #deps: ConnectionsDependencies;
  /** The sockets of each kind, oldest first. */
  readonly #sockets: Readonly<Record<ConnectionKind, Set<Socket>>> = {
    unidentified: new Set(),
    admin: new Set(),
    peer: new Set(),
    client: new Set(),
  };

  constructor(deps: ConnectionsDependencies) {
    this.#deps = deps;
    this.reservedClients = deps.isPublic ? 0 : RESERVED_CLIENTS;
    deps.memory.addPort(this);
  }

  get size(): number {
    const { unidentified, admin, peer, client } = this.#sockets;
    return unidentified.size + admin.size + peer.size + client.size;
  }

  countClients(): number {
    return this.#sockets.client.size;
  }

  countReplaceable(): number {
    return this.#sockets.unidentified.size + this.#sockets.admin.size;
  }

  closeReplaceable(reason: string): boolean {
    const [oldest] = this.#replaceable();
    if (oldest !== undefined) this.#close(oldest, reason);
    return oldest !== undefined;
  }

  /** Adds a new connection, or closes it and returns false if no other one can make room. */
  add(socket: Socket): boolean {
    const { unidentified } = this.#sockets;
    unidentified.add(socket);
    socket.once('close', () => {
      this.#remove(socket);
    });
    const { total, remedy } = this.#limits();
    if (this.size > total)
      this.closeReplaceable(`the limit of ${total} connections is reached; ${remedy}`);
    this.#deps.memory.closeExcess();
    return unidentified.has(socket);
  }

  /** Records what a connection is used for. Returns why a client is rejected, if it is. */
  identify(socket: Socket, kind: ConnectionKind): string | undefined {
    const { unidentified, admin, client } = this.#sockets;
    if (kind === 'unidentified' || !(unidentified.has(socket) || admin.has(socket))) return;
    const { clients, remedy } = this.#limits();
    if (kind === 'client' && client.size >= clients) {
      const reason = `the limit of ${clients} client connections is reached; ${remedy}`;
      this.#deps.onLimit(socket, reason);
      return reason;
    }
    this.#remove(socket);
    this.#sockets[kind].add(socket);
    return undefined;
  }

  /** Closes connections, other than those of peers, until the port is within a lowered limit. */
  trim(): void {
    const { total, clients, remedy } = this.#limits();
    const { client } = this.#sockets;
    const reason = `the limit has fallen to ${total} connections; ${remedy}`;
    // The tolerance keeps clients connected while a few files are opened and closed.
    if (client.size > (clients + total) / 2) {
      for (const socket of [...client].slice(clients)) this.#close(socket, reason);
    }
    while (this.size > total) if (!this.closeReplaceable(reason)) return;
  }

  closeAll(): void {
    for (const sockets of Object.values(this.#sockets)) {
      for (const socket of sockets) socket.destroy();
    }
  }

  /** The larger group loses a connection, so that neither can keep the other out. */
  #replaceable(): ReadonlySet<Socket> {
    const { unidentified, admin } = this.#sockets;
    return admin.size >= unidentified.size ? admin : unidentified;
  }

  #limits(): { readonly total: number; readonly clients: number; readonly remedy: string } {
    const { connectionsMax, connectionsSetting, affordable } = this.#deps;
    const total = Math.max(CONNECTIONS_MIN, affordable(this.size));
    const configured = Math.max(1, Math.floor(connectionsMax * CLIENTS_SHARE));
    const others = Math.max(total * (1 - CLIENTS_SHARE), Math.min(RESERVED_FOR_OTHERS, total / 2));
    const clients = total === Infinity ? Infinity : Math.floor(total - others);
    const inMemory = this.#deps.memory.limitsOf(this);
    const lowest = lowestLimit(
      { connectionsMax: configured, connectionsSetting },
      { files: clients, memory: inMemory.clients },
    );
    return {
      total: Math.min(total, connectionsMax, inMemory.total),
      clients: lowest.connectionsMax,
      remedy: `use fewer connections or raise ${lowest.connectionsSetting} of the server`,
    };
  }

  #close(socket: Socket, reason: string): void {
    this.#deps.onLimit(socket, reason);
    this.#remove(socket);
    socket.destroy();
  }

  #remove(socket: Socket): void {
    for (const sockets of Object.values(this.#sockets)) sockets.delete(socket);
  }
}
