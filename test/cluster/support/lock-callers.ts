// The callers of tls-callers-main.ts that use locks. Their clients may be those of an earlier release.
import assert from 'node:assert/strict';
import { setTimeout as pause } from 'node:timers/promises';
import type { AtomicClient, Lock } from '../../../client/index.ts';

const TURN_MS = 100;

/** Two clients that compete for locks. Each method rejects if a lock has broken its promise. */
export class LockCallers {
  readonly #holder: AtomicClient;
  readonly #rival: AtomicClient;
  #held: Lock | undefined;
  #lastFence = 0n;
  #isInTurn = false;

  constructor(connect: () => AtomicClient) {
    this.#holder = connect();
    this.#rival = connect();
  }

  /** The first call takes a lock until `close`. Every call checks that the rival cannot get it. */
  async hold(): Promise<{ fence: number }> {
    const { name, fence, signal } = (this.#held ??= await this.#holder.lock('held'));
    await assert.rejects(this.#rival.lock(name, { waitMs: 0 }), { code: 'lockNotGranted' });
    signal.throwIfAborted();
    return { fence: Number(fence) };
  }

  /** Both clients ask for another lock at once, so one of them has to wait. */
  async takeTurns(): Promise<{ fence: number }> {
    const turn = async ({ fence }: Lock): Promise<void> => {
      assert(!this.#isInTurn, 'the lock has two holders');
      assert(fence > this.#lastFence, `the fencing number ${fence} follows ${this.#lastFence}`);
      this.#lastFence = fence;
      this.#isInTurn = true;
      await pause(TURN_MS);
      this.#isInTurn = false;
    };
    await Promise.all([this.#holder, this.#rival].map((client) => client.withLock('turns', turn)));
    return { fence: Number(this.#lastFence) };
  }

  async close(): Promise<void> {
    const wasHeld = await this.#held?.release();
    await Promise.all([this.#holder.close(), this.#rival.close()]);
    assert(wasHeld !== false, 'the held lock was lost before its release');
  }
}
