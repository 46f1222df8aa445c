// The callers of tls-callers-main.ts that use locks. Their clients may be those of an earlier release.
import assert from 'node:assert/strict';
import { setTimeout as pause } from 'node:timers/promises';
import type { AtomicClient, Lock } from '../../../client/index.ts';
import { machineTimeMs, TURNS_LOCK, type Outcome } from './paced-calls.ts';

const TURN_MS = 100;

/** Two clients that compete for locks. Each method rejects if one of them has lost its lock. */
export class LockCallers {
  readonly #holder: AtomicClient;
  readonly #rival: AtomicClient;
  #held: Lock | undefined;

  constructor(connect: () => AtomicClient) {
    this.#holder = connect();
    this.#rival = connect();
  }

  /** The first call takes a lock until `close`. Every call checks that the rival cannot get it. */
  async hold(): Promise<Outcome> {
    const { name, fence, signal } = (this.#held ??= await this.#holder.lock('held'));
    await assert.rejects(this.#rival.lock(name, { waitMs: 0 }), { code: 'lockNotGranted' });
    signal.throwIfAborted();
    return { fence: Number(fence) };
  }

  /** Both clients ask for another lock at once, so one of them has to wait. */
  async takeTurns(): Promise<Outcome> {
    const invokedAt = machineTimeMs();
    const turn = async ({ fence }: Lock) => {
      const hold = { fence: Number(fence), invokedAt, returnedAt: machineTimeMs() };
      await pause(TURN_MS);
      return { process: process.pid, ...hold, heldUntil: machineTimeMs() };
    };
    const turns = [this.#holder, this.#rival].map((client) => client.withLock(TURNS_LOCK, turn));
    return { holds: await Promise.all(turns) };
  }

  async close(): Promise<Outcome> {
    const wasHeld = await this.#held?.release();
    await Promise.all([this.#holder.close(), this.#rival.close()]);
    assert(wasHeld !== false, 'the held lock was lost before its release');
    return {};
  }
}
