import type { Socket } from 'node:net';
import process from 'node:process';
import { memoryPlan } from '../../../common/model/memory-plan.ts';

/** The high-water mark of a socket. Node.js buffers this much before `CallerMemory` sees it. */
export const SOCKET_BUFFER_BYTES = 4_096;

/**
 * The measured memory of a connection's own buffers and state, which `CallerMemory` omits. A TLS
 * connection starts with 48 KiB, or 84 with HTTP/2, and keeps the rest after a pipeline or a page.
 */
export const CONNECTION_BYTES = { http2: 96 * 1_024, tls: 128 * 1_024, tcp: 32 * 1_024 } as const;

/** The limit on a port's connections, and what an administrator must raise to allow more. */
export type ConnectionLimit = {
  readonly connectionsMax: number;
  readonly connectionsSetting: string;
};

/** How many connections a port may have, and how many of them may be clients. */
export type ConnectionCounts = { readonly total: number; readonly clients: number };

/** Lowers a configured limit to the numbers of connections that open files and memory permit. */
export function lowestLimit(
  configured: ConnectionLimit,
  { files, memory }: { readonly files: number; readonly memory: number },
): ConnectionLimit {
  if (configured.connectionsMax <= Math.min(files, memory)) return configured;
  if (files < memory)
    return { connectionsMax: files, connectionsSetting: 'the limit on open files' };
  return { connectionsMax: memory, connectionsSetting: 'the memory limit' };
}

/** The share of the connections that clients may use. The rest is reserved for other callers. */
export const CLIENTS_SHARE = 0.9;

/** Other ports never take a port's last replaceable connections, because each probe and new peer is one. */
const REPLACEABLE_MIN = 4;

const ALLOWANCE_USED =
  'the ports have used up their memory for connections; use fewer connections or raise the memory limit of the server';

/**
 * The allowance that the connections of all ports share. Only clients lower the limits of other ports,
 * so callers without credentials cannot keep clients out of any port.
 */
export class ConnectionMemory {
  readonly #bytesMax: number;
  readonly #ports: Connections[] = [];

  /** @param memoryLimitBytes - 0 for none. */
  constructor(memoryLimitBytes = process.constrainedMemory()) {
    this.#bytesMax = memoryPlan(memoryLimitBytes).connections;
  }

  addPort(port: Connections): void {
    this.#ports.push(port);
  }

  limitsOf(port: Connections): ConnectionCounts {
    let othersBytes = 0;
    for (const other of this.#ports) {
      if (other === port) continue;
      othersBytes += Math.max(other.reservedClients, other.countClients()) * other.connectionBytes;
    }
    const within = (bytes: number): number =>
      Math.floor((bytes - othersBytes) / port.connectionBytes);
    return {
      total: Math.max(REPLACEABLE_MIN, within(this.#bytesMax)),
      clients: within(this.#bytesMax * CLIENTS_SHARE),
    };
  }

  /** Call it after a port has accepted a connection. The port with the most replaceable ones loses them. */
  closeExcess(): void {
    while (this.#usedBytes() > this.#bytesMax) {
      const port = this.#ports.reduce((one, other) =>
        other.countReplaceable() > one.countReplaceable() ? other : one,
      );
      if (port.countReplaceable() <= REPLACEABLE_MIN) return;
      port.closeReplaceable(ALLOWANCE_USED);
    }
  }

  #usedBytes(): number {
    return this.#ports.reduce((bytes, port) => bytes + port.size * port.connectionBytes, 0);
  }
}

/** What a connection is used for. It is `unidentified` until credentials or a call show it. */
export type ConnectionKind = 'unidentified' | 'admin' | 'peer' | 'client';

/** The present limits of a port, and what an administrator must raise to allow more. */
export type PortLimit = ConnectionCounts & { readonly setting: string };

type ConnectionsDependencies = {
  readonly connectionBytes: number;
  /** The number of clients for which the other ports always leave room. */
  readonly reservedClients: number;
  readonly memory: ConnectionMemory;
  /** Receives the number of open connections, and the numbers that the memory permits. */
  readonly limit: (open: number, inMemory: ConnectionCounts) => PortLimit;
  /** Must close a connection that has been removed because of a limit. */
  readonly close: (socket: Socket, reason: string) => void;
};

/**
 * Limits the connections of a port, which learns who a caller is only after it has accepted the
 * connection. At the limit, a new connection replaces the oldest one that is neither a client's nor a
 * peer's, so callers without credentials cannot keep others out.
 */
export class Connections {
  readonly connectionBytes: number;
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
    this.connectionBytes = deps.connectionBytes;
    this.reservedClients = deps.reservedClients;
    deps.memory.addPort(this);
  }

  get size(): number {
    const { unidentified, admin, peer, client } = this.#sockets;
    return unidentified.size + admin.size + peer.size + client.size;
  }

  countClients(): number {
    return this.#sockets.client.size;
  }

  /** Returns the memory that the clients of all ports leave of the allowance. */
  spareBytes(): number {
    return (this.#deps.memory.limitsOf(this).total - this.countClients()) * this.connectionBytes;
  }

  countReplaceable(): number {
    return this.#sockets.unidentified.size + this.#sockets.admin.size;
  }

  /** Closes the oldest connection that is neither a client's nor a peer's, if there is one. */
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
    const { total, setting } = this.#limit();
    if (this.size > total) this.closeReplaceable(limitReached(`${total} connections`, setting));
    this.#deps.memory.closeExcess();
    return unidentified.has(socket);
  }

  /** Records what a connection is used for. Returns why a client is rejected, if it is. */
  identify(socket: Socket, kind: ConnectionKind): string | undefined {
    const { unidentified, admin, client } = this.#sockets;
    if (kind === 'unidentified' || !(unidentified.has(socket) || admin.has(socket))) return;
    const { clients, setting } = this.#limit();
    if (kind === 'client' && client.size >= clients)
      return limitReached(`${clients} client connections`, setting);
    this.#remove(socket);
    this.#sockets[kind].add(socket);
    return undefined;
  }

  /** Closes connections, other than those of peers, until the port is within a lowered limit. */
  trim(): void {
    const { total, clients, setting } = this.#limit();
    const { client } = this.#sockets;
    const reason = limitReached(`${total} connections`, setting);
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

  #limit(): PortLimit {
    return this.#deps.limit(this.size, this.#deps.memory.limitsOf(this));
  }

  #close(socket: Socket, reason: string): void {
    this.#remove(socket);
    this.#deps.close(socket, reason);
  }

  #remove(socket: Socket): void {
    for (const sockets of Object.values(this.#sockets)) sockets.delete(socket);
  }
}

export function limitReached(limit: string, setting: string): string {
  return `the limit of ${limit} is reached; use fewer connections or raise ${setting} of the server`;
}
