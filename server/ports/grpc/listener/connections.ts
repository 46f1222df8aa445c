import type { Socket } from 'node:net';
import type { ConnectionLimit } from '../../resources/connection-memory.ts';
import type { MethodRule } from './method-rules.ts';

/** The share of connections that clients may use. The rest is reserved for other callers. */
const CLIENTS_SHARE = 0.9;
/** The connections that are kept for other callers when file descriptors set the limit. */
const RESERVED_FOR_OTHERS = 64;
/** The port accepts this many connections even if other files use up the descriptors. */
const CONNECTIONS_MIN = 24;

/** What a connection is used for. It is `unidentified` until a certificate or a call shows it. */
export type ConnectionKind = 'unidentified' | 'admin' | 'peer' | 'client';

/** Every kind of caller makes these calls. */
const COMMON_PATHS = /^\/(grpc\.|raft\.v1\.CliService\/(GetLeader|ListPeers)$)/;

/** Returns the kind of connection that an authorized call indicates. */
export function kindOfCall(path: string, role: MethodRule['role']): ConnectionKind {
  return COMMON_PATHS.test(path) ? 'unidentified' : role;
}

type ConnectionsDependencies = ConnectionLimit & {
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
export class Connections {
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
  }

  /** Adds a new connection, or closes it and returns false if no other one can make room. */
  add(socket: Socket): boolean {
    const { unidentified } = this.#sockets;
    unidentified.add(socket);
    socket.once('close', () => {
      this.#remove(socket);
    });
    const { total, remedy } = this.#limits();
    if (this.#count() <= total) return true;
    const [oldest = socket] = this.#replaceable();
    this.#close(oldest, `the limit of ${total} connections is reached; ${remedy}`);
    return oldest !== socket;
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
    while (this.#count() > total) {
      const [oldest] = this.#replaceable();
      if (oldest === undefined) return;
      this.#close(oldest, reason);
    }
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
    const total = Math.max(CONNECTIONS_MIN, affordable(this.#count()));
    const configured = Math.max(1, Math.floor(connectionsMax * CLIENTS_SHARE));
    const others = Math.max(total * (1 - CLIENTS_SHARE), Math.min(RESERVED_FOR_OTHERS, total / 2));
    const clients = total === Infinity ? Infinity : Math.floor(total - others);
    const setting = clients < configured ? 'the limit on open files' : connectionsSetting;
    return {
      total: Math.min(total, connectionsMax),
      clients: Math.min(clients, configured),
      remedy: `use fewer connections or raise ${setting} of the server`,
    };
  }

  #count(): number {
    const { unidentified, admin, peer, client } = this.#sockets;
    return unidentified.size + admin.size + peer.size + client.size;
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
