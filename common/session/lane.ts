import { Batch, type BatchRequest } from './batch.ts';

/** An amount of work. A request has any number of operations. */
export type Load = { readonly requests: number; readonly operations: number };

/** The size of a call. `bytes` is that of its encoding. */
type CallSize = { readonly operations: number; readonly bytes: number };

/** Decides when a lane releases its batches. It never does so synchronously. */
export type Pacer = {
  schedule(waiting: Load): void;
  started?(batch: Load): void;
  finished?(batch: Load, waiting: Load): void;
};

/** How a sender merges calls. */
export type LaneRules = {
  /** A call that would exceed one of these limits starts another batch. */
  readonly operationsMax: number;
  readonly bytesMax: number;
  /** While this many batches of a lane are incomplete, the next one grows. */
  readonly inFlightMax: number;
  /** A call with less time is not sent: "not applied" is more useful than an unknown outcome. */
  readonly marginMs: number;
  readonly createPacer: (release: () => void, isRead: boolean) => Pacer;
};

/** Upper bound for an encoded operation without its name. */
export const OPERATION_BYTES_MAX = 96;

/**
 * Merges consecutive calls of one kind into batches. Many callers with one operation each then cost
 * as little as one caller with many.
 */
export class Lane {
  readonly #rules: LaneRules;
  readonly #release: (batch: Batch) => void;
  readonly #pacer: Pacer;
  readonly #forming: Batch[] = [];
  /** The last batch of `#forming`, if more calls may join it. */
  #open: Batch | undefined;
  #openBytes = 0;
  readonly #waiting = { requests: 0, operations: 0 };
  #inFlight = 0;

  constructor(rules: LaneRules, isRead: boolean, release: (batch: Batch) => void) {
    this.#rules = rules;
    this.#release = release;
    this.#pacer = rules.createPacer(this.#flush, isRead);
  }

  /** Returns the batch that a new call must join. A call that `isAlone` gets one of its own. */
  batchFor(request: BatchRequest, { operations, bytes }: CallSize, isAlone: boolean): Batch {
    let batch = isAlone ? undefined : this.#open;
    if (batch?.state !== 'forming' || !this.#fits(batch.size + operations, bytes)) {
      this.#dropDone();
      batch = new Batch(request);
      this.#forming.push(batch);
      this.#open = isAlone ? undefined : batch;
      this.#openBytes = 0;
    }
    this.#openBytes += bytes;
    this.#waiting.requests++;
    this.#waiting.operations += operations;
    this.#schedule();
    return batch;
  }

  #fits(operations: number, bytes: number): boolean {
    const { operationsMax, bytesMax } = this.#rules;
    return operations <= operationsMax && this.#openBytes + bytes <= bytesMax;
  }

  #schedule(): void {
    if (this.#forming.length === 0 || this.#inFlight >= this.#rules.inFlightMax) return;
    this.#pacer.schedule(this.#waiting);
  }

  readonly #flush = (): void => {
    const released = this.#forming.splice(0, this.#rules.inFlightMax - this.#inFlight);
    this.#countWaiting();
    for (const batch of released) if (batch.state === 'forming') this.#start(batch);
    this.#schedule();
  };

  #start(batch: Batch): void {
    const load = { requests: batch.calls.length, operations: batch.size };
    this.#inFlight++;
    this.#pacer.started?.(load);
    batch.onDone = (): void => {
      this.#inFlight--;
      this.#pacer.finished?.(load, this.#waiting);
      this.#schedule();
    };
    this.#release(batch);
  }

  /** While nothing is released, batches whose calls have all expired must not accumulate. */
  #dropDone(): void {
    while (this.#forming[0]?.state === 'done') this.#forming.shift();
  }

  #countWaiting(): void {
    this.#waiting.requests = 0;
    this.#waiting.operations = 0;
    for (const { calls, size } of this.#forming) {
      this.#waiting.requests += calls.length;
      this.#waiting.operations += size;
    }
  }
}
