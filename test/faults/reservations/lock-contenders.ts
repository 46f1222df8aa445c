import { randomUUID } from 'node:crypto';
import { setTimeout as pause } from 'node:timers/promises';
import type { AtomicClient } from '../../../client/index.ts';
import { HOUR_MS, LOCK_PORTS, LockCaller } from '../../support/counters/lock-caller.ts';
import type { ServerProcess } from '../../support/processes/cluster-process.ts';

const TTL_MS = 2_000;
const RETRY_MS = 50;

/** The time in which a caller could rely on its grant, by the clock of this process. */
export type Hold = {
  readonly api: string;
  readonly fence: bigint;
  readonly from: number;
  to: number;
};

/** Callers that take turns at one exclusive lock: on both ports of each member, and with our client. */
export class LockContenders implements Disposable {
  /** In the order of their starts. */
  readonly holds: Hold[] = [];
  readonly errors: string[] = [];
  /** The number of callers that have not ended. */
  running = 0;
  readonly #name = randomUUID();
  readonly #holdMs: number;
  readonly #connections = new DisposableStack();
  #isFinishing = false;

  constructor(servers: readonly ServerProcess[], client: AtomicClient, holdMs: number) {
    this.#holdMs = holdMs;
    for (const server of servers) {
      for (const port of LOCK_PORTS) {
        const caller = this.#connections.use(new LockCaller(port, server));
        void this.#repeat(() => this.#turnAtPort(caller));
      }
      void this.#repeat(() => this.#turnWithClient(client));
    }
  }

  /** Lets each caller end after its next grant. No wait has a timeout, so a lost waiter never ends. */
  finish(): void {
    this.#isFinishing = true;
  }

  /** Returns the consecutive holds that overlap, or whose fencing numbers do not rise. */
  violations(): (readonly [Hold, Hold])[] {
    return this.holds.flatMap((hold, at) => {
      const next = this.holds[at + 1];
      const isValid = next === undefined || (next.from >= hold.to && next.fence > hold.fence);
      return isValid ? [] : [[hold, next] as const];
    });
  }

  [Symbol.dispose](): void {
    this.finish();
    this.#connections.dispose();
  }

  async #repeat(turn: () => Promise<void>): Promise<void> {
    this.running++;
    while (!this.#isFinishing) await turn();
    this.running--;
  }

  /** Repeats an attempt until it returns true. */
  async #retry(attempt: () => Promise<boolean>, caller?: LockCaller): Promise<void> {
    while (!this.#connections.disposed) {
      try {
        if (await attempt()) return;
      } catch (error) {
        this.errors.push(String(error));
        caller?.disconnect();
        await pause(RETRY_MS);
      }
    }
  }

  async #turnAtPort(caller: LockCaller): Promise<void> {
    caller.token = randomUUID();
    await this.#retry(async () => {
      const expiresAt = performance.now() + TTL_MS;
      const fence = await caller.lock(this.#name, { ttlMs: TTL_MS });
      const from = performance.now();
      // After a long wait, only a repeated call shows how long the grant lasts.
      if (fence === undefined || from + this.#holdMs > expiresAt) return false;
      await this.#hold({ api: caller.port, fence, from, to: from + this.#holdMs });
      return true;
    }, caller);
    await this.#retry(() => caller.unlock().then(() => true), caller);
  }

  #turnWithClient(client: AtomicClient): Promise<void> {
    return this.#retry(async () => {
      const lock = await client.lock(this.#name, { ttlMs: TTL_MS, waitMs: HOUR_MS });
      const { fence, signal } = lock;
      const from = performance.now();
      const hold = { api: 'client', fence, from, to: from + this.#holdMs };
      signal.addEventListener('abort', () => (hold.to = Math.min(hold.to, performance.now())));
      if (!signal.aborted) await this.#hold(hold);
      await lock.release();
      return true;
    });
  }

  async #hold(hold: Hold): Promise<void> {
    this.holds.push(hold);
    // A timer can fire early by this clock.
    while (performance.now() < hold.to) await pause(Math.max(1, hold.to - performance.now()));
  }
}
