import type { ResultColumns } from '../../../proto/counters/results.ts';
import type { Call } from '../../../proto/counters/service.ts';
import type { Clock } from '../../../server/raft/index.ts';
import type { Write } from '../clients/write-identity.ts';

/** The timeouts of consecutive writes. A short one ends while earlier writes are still in flight. */
const WRITE_TIMEOUTS_MS = [2_000, 2_000, 100, 2_000, 10] as const;
const FENCE_TIMEOUT_MS = 2_000;

type FencerParts = {
  readonly clock: Clock;
  readonly fence: (call: Call<ResultColumns>) => void;
  readonly onFenced: (write: Write) => void;
};

/** Commits a fence after a write with an unknown outcome, as the Redis protocol port does. */
export class Fencer {
  readonly #parts: FencerParts;
  #unfenced: Write[] = [];
  #writes = 0;

  constructor(parts: FencerParts) {
    this.#parts = parts;
  }

  /** Returns the call with which to submit `write`, which no client may resend. */
  watch<Value>(write: Write, call: Call<Value>): Call<Value> {
    const { clock } = this.#parts;
    // Repeats a fence that has failed.
    this.#fence();
    const timeoutMs = WRITE_TIMEOUTS_MS[this.#writes++ % WRITE_TIMEOUTS_MS.length] ?? 0;
    return {
      ...call,
      deadline: clock.now() + timeoutMs,
      failed: (failure) => {
        if (failure.outcome === 'unknown') {
          this.#unfenced.push(write);
          clock.afterPendingInput(this.#fence);
        }
        call.failed(failure);
      },
    };
  }

  readonly #fence = (): void => {
    const { clock, fence, onFenced } = this.#parts;
    const writes = this.#unfenced;
    if (writes.length === 0) return;
    this.#unfenced = [];
    fence({
      deadline: clock.now() + FENCE_TIMEOUT_MS,
      succeeded: () => {
        for (const write of writes) onFenced(write);
      },
      failed: () => {
        this.#unfenced.push(...writes);
      },
    });
  };
}
