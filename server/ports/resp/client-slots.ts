import type { Socket } from 'node:net';
import {
  lowestLimit,
  type ConnectionLimit,
  type ConnectionMemory,
  type PortConnections,
} from '../resources/connection-memory.ts';
import type { Clock } from '../../raft/index.ts';
import type { Connection } from './connection.ts';

/** The share of the free descriptors that the port may use. The rest lets the gRPC port grow. */
const DESCRIPTOR_SHARE = 3 / 4;
/** Open connections are closed only above this share, so that a few new files close none. */
const DESCRIPTOR_SHARE_MAX = 7 / 8;

/** An accepted socket. It has a connection once it has passed the TLS rules. */
export type Slot = {
  readonly socket: Socket;
  served?: { readonly stream: Socket; readonly connection: Connection };
};

export type RespPortLimits = ConnectionLimit & {
  /** Returns the limit that the file descriptors permit, given the number of open connections. */
  readonly affordable: (open: number) => number;
  /** The time for the TLS handshake and the password together. */
  readonly authenticationTimeoutMs: number;
};

type ClientSlotsOptions = RespPortLimits & {
  readonly clock: Clock;
  readonly memory: ConnectionMemory;
  readonly connectionBytes: number;
  /** Must close the socket of a slot that has been removed. */
  readonly timedOut: (slot: Slot) => void;
  /** Must close the socket of a slot that has been removed. */
  readonly overLimit: (slot: Slot, reason: string) => void;
};

/**
 * Limits the connections of the port. At the limit, a new connection replaces the oldest one that has
 * not authenticated, so callers without credentials cannot keep clients out.
 */
export class ClientSlots implements PortConnections {
  readonly connectionBytes: number;
  readonly reservedClients = 0;
  readonly #options: ClientSlotsOptions;
  /** Oldest first. */
  readonly #slots = new Map<Socket, Slot>();
  /** The slots that are not known to be authenticated, oldest first, and their timers. */
  readonly #unverified = new Map<Slot, () => void>();

  constructor(options: ClientSlotsOptions) {
    this.#options = options;
    this.connectionBytes = options.connectionBytes;
    options.memory.addPort(this);
  }

  get size(): number {
    return this.#slots.size;
  }

  get(socket: Socket): Slot | undefined {
    return this.#slots.get(socket);
  }

  all(): Iterable<Slot> {
    return this.#slots.values();
  }

  /** Adds a new socket. Returns false if it was passed to `overLimit` instead. */
  add(socket: Socket): boolean {
    const { clock, memory, affordable, authenticationTimeoutMs } = this.#options;
    const slot: Slot = { socket };
    this.#slots.set(socket, slot);
    socket.once('close', () => {
      this.#remove(slot);
    });
    const cancel = clock.after(authenticationTimeoutMs, () => {
      if (this.#verify(slot)) return;
      this.#remove(slot);
      this.#options.timedOut(slot);
    });
    this.#unverified.set(slot, cancel);
    const { connectionsMax, connectionsSetting } = lowestLimit(this.#options, {
      files: Math.floor(affordable(this.size) * DESCRIPTOR_SHARE),
      memory: memory.limitsOf(this).clients,
    });
    if (this.size > connectionsMax)
      this.closeReplaceable(limitText(connectionsMax, connectionsSetting));
    memory.closeExcess();
    return this.#slots.has(socket);
  }

  countClients(): number {
    return this.size - this.countReplaceable();
  }

  countReplaceable(): number {
    for (const slot of this.#unverified.keys()) this.#verify(slot);
    return this.#unverified.size;
  }

  closeReplaceable(reason: string): boolean {
    const slot = this.#oldestUnauthenticated();
    if (slot === undefined) return false;
    this.#remove(slot);
    this.#options.overLimit(slot, reason);
    return true;
  }

  /** Returns the newest slots, and why they must be closed, if the process needs their descriptors. */
  excess(): { readonly slots: readonly Slot[]; readonly reason: string } | undefined {
    const affordable = Math.max(0, this.#options.affordable(this.size));
    if (this.size <= affordable * DESCRIPTOR_SHARE_MAX) return undefined;
    const limit = Math.floor(affordable * DESCRIPTOR_SHARE);
    const reason = limitText(limit, 'the limit on open files');
    return { slots: [...this.all()].slice(limit), reason };
  }

  #oldestUnauthenticated(): Slot | undefined {
    for (const slot of this.#unverified.keys()) if (!this.#verify(slot)) return slot;
    return undefined;
  }

  /** Returns whether a slot has authenticated, and if so stops watching it. */
  #verify(slot: Slot): boolean {
    if (slot.served?.connection.isAuthenticated !== true) return false;
    this.#unwatch(slot);
    return true;
  }

  #unwatch(slot: Slot): void {
    this.#unverified.get(slot)?.();
    this.#unverified.delete(slot);
  }

  #remove(slot: Slot): void {
    this.#unwatch(slot);
    this.#slots.delete(slot.socket);
  }
}

function limitText(limit: number, setting: string): string {
  const remedy = `use fewer connections or raise ${setting} of the server`;
  return `the limit of ${Math.max(0, limit)} RESP connections is reached; ${remedy}`;
}
