import type { ResultColumns } from '../../../common/counters/results.ts';
import type { Call } from '../../../common/counters/service.ts';
import type { Clock } from '../../../server/raft/index.ts';
import type { Write } from '../clients/write-identity.ts';

/** The timeouts of consecutive writes. A short one ends while earlier writes are still in flight. */
const WRITE_TIMEOUTS_MS = [2_000, 2_000, 100, 2_000, 10] as const;
const BARRIER_TIMEOUT_MS = 2_000;

type BarriersParts = {
  readonly clock: Clock;
  readonly barrier: (call: Call<ResultColumns>) => void;
  readonly onBarred: (write: Write) => void;
};

/** Commits a barrier after a write with an unknown outcome, as the Redis protocol port does. */
export class Barriers {
  readonly #parts: BarriersParts;
  #unbarred: Write[] = [];
  #writes = 0;

  constructor(parts: BarriersParts) {
    this.#parts = parts;
  }

  /** Returns the call with which to submit `write`, which no client may resend. */
  watch<Value>(write: Write, call: Call<Value>): Call<Value> {
    const { clock } = this.#parts;
    // Repeats a barrier that has failed.
    this.#barrier();
    const timeoutMs = WRITE_TIMEOUTS_MS[this.#writes++ % WRITE_TIMEOUTS_MS.length] ?? 0;
    return {
      ...call,
      deadline: clock.now() + timeoutMs,
      failed: (failure) => {
        if (failure.outcome === 'unknown') {
          this.#unbarred.push(write);
          clock.afterPendingInput(this.#barrier);
        }
        call.failed(failure);
      },
    };
  }

  readonly #barrier = (): void => {
    const { clock, barrier, onBarred } = this.#parts;
    const writes = this.#unbarred;
    if (writes.length === 0) return;
    this.#unbarred = [];
    barrier({
      deadline: clock.now() + BARRIER_TIMEOUT_MS,
      succeeded: () => {
        for (const write of writes) onBarred(write);
      },
      failed: () => {
        this.#unbarred.push(...writes);
      },
    });
  };
}
