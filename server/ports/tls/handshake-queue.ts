import type { Socket } from 'node:net';
import { nextTick } from 'node:process';
import type { Clock } from '../../raft/clock/clock.ts';

/**
 * The share of the time for answering ClientHellos. The rest of a handshake and the setup of its
 * connection cost about as much again, so new connections leave half of the time to calls and Raft.
 */
const SHARE = 1 / 4;
/** Up to this much unused time is saved, so that a few callers never wait. */
const SAVED_MS_MAX = 100;
/** A longer duration is a pause of the process, after which handshakes must not rest for long. */
const COST_MS_MAX = 50;
/** While connections keep arriving, clients' handshakes start only once in this many turns of the event loop. */
const ARRIVAL_TURNS_MAX = 8;

/** Who a caller claims to be. Anybody can claim to be a member, which gains at most every other turn. */
export type Claim = 'member' | 'client';

type Waiting = { readonly socket: Socket; readonly start: () => void };

/**
 * Decides when the TLS handshakes of a process start. Members and clients take turns, and the newest
 * caller of each goes first, because the oldest would give up during its handshake. Each waiting
 * handshake belongs to an open connection, which bounds them.
 */
export class HandshakeQueue {
  readonly #clock: Clock;
  readonly #waiting: Readonly<Record<Claim, Waiting[]>> = { member: [], client: [] };
  #lastClaim: Claim = 'client';
  /** Until then, handshakes have used up their share. */
  #restUntil = -Infinity;
  #hasArrival = false;
  #isRunning = false;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Runs `start` in the turn of a socket that has received its ClientHello, unless its caller leaves. */
  add(socket: Socket, claim: Claim, start: () => void): void {
    const queue = this.#waiting[claim];
    // A socket reports its end only after all of its bytes were read.
    const hello: unknown = socket.read();
    const remove = (): void => {
      socket.off('end', drop).off('error', drop).off('close', drop);
      queue.splice(queue.lastIndexOf(waiting), 1);
    };
    const drop = (): void => {
      remove();
      socket.on('error', () => undefined).destroy();
    };
    const waiting = {
      socket,
      start: () => {
        remove();
        socket.unshift(hello);
        start();
      },
    };
    socket.on('end', drop).on('error', drop).on('close', drop);
    queue.push(waiting);
    this.#hasArrival = true;
    if (!this.#isRunning) void this.#run();
  }

  async #run(): Promise<void> {
    const clock = this.#clock;
    this.#isRunning = true;
    while (this.#waiting.member.length + this.#waiting.client.length > 0) {
      const restMs = this.#restUntil - clock.now();
      if (restMs > 0) await new Promise<void>((resolve) => clock.after(restMs, resolve));
      await this.#readInput();
      const now = clock.now();
      this.#restUntil = Math.max(this.#restUntil, now - SAVED_MS_MAX);
      while (this.#restUntil <= now && (await this.#startNext()));
    }
    this.#isRunning = false;
  }

  /**
   * Lets the ports learn who has left, and who else has come. Node.js accepts one connection in each
   * turn of the event loop, so long turns would keep a member behind the clients in the kernel's queue.
   */
  async #readInput(): Promise<void> {
    for (let turns = 1; turns <= ARRIVAL_TURNS_MAX; turns++) {
      await new Promise<void>((resolve) => {
        this.#clock.afterPendingInput(resolve);
      });
      const hasArrival = this.#hasArrival;
      this.#hasArrival = false;
      if (!hasArrival || (turns > 1 && this.#waiting.member.length > 0)) return;
    }
  }

  /** Resolves with false if no handshake waits. */
  async #startNext(): Promise<boolean> {
    const { member, client } = this.#waiting;
    const isClientsTurn = client.length > 0 && this.#lastClaim === 'member';
    this.#lastClaim = member.length === 0 || isClientsTurn ? 'client' : 'member';
    const next = this.#waiting[this.#lastClaim].findLast(({ socket }) => !socket.destroyed);
    if (next === undefined) return false;
    const startedAt = this.#clock.now();
    next.start();
    // A TLS socket answers the bytes that it was created with in the next tick.
    await new Promise((resolve) => {
      nextTick(resolve);
    });
    this.#restUntil += Math.min(this.#clock.now() - startedAt, COST_MS_MAX) / SHARE;
    return true;
  }
}
