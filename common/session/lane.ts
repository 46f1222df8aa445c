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
  /** While this many batches of a lane are incomplete, the next one grows; see `Lane.tick`. */
  readonly inFlightMax: number;
  /** A call with less time is not sent: "not applied" is more useful than an unknown outcome. */
  readonly marginMs: number;
  readonly createPacer: (release: () => void, isRead: boolean) => Pacer;
};

/** Upper bound for an encoded operation without its name. */
export const OPERATION_BYTES_MAX = 96;

/** How long writes wait for the batches in flight, unless those are large. */
const WAIT_MS_MAX = 100;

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
  #operationsInFlight = 0;
  /** The first tick since the last release at which a batch was waiting. */
  #waitsSince = Infinity;

  constructor(rules: LaneRules, isRead: boolean, release: (batch: Batch) => void) {
    this.#rules = rules;
    this.#release = release;
    this.#pacer = rules.createPacer(() => {
      this.#flush();
    }, isRead);
  }

  /** Returns the batch that a new call must join. Successive calls with the same `request` object share one. */
  batchFor(request: BatchRequest, { operations, bytes }: CallSize): Batch {
    let batch = this.#open?.request === request ? this.#open : undefined;
    if (batch?.state !== 'forming' || !this.#fits(batch.size + operations, bytes)) {
      this.#dropDone();
      batch = new Batch(request);
      this.#forming.push(batch);
      this.#open = batch;
      this.#openBytes = 0;
    }
    this.#openBytes += bytes;
    this.#waiting.requests++;
    this.#waiting.operations += operations;
    this.#schedule();
    return batch;
  }

  /**
   * Releases a batch beyond `inFlightMax` if commits are slow. Its calls would otherwise spend their
   * time on two commits. Reads of texts keep the limit, which bounds the memory of their results.
   */
  tick(now: number): void {
    this.#dropDone();
    const next = this.#forming[0]?.request;
    const isWaiting = next !== undefined && !(next.type === 'read' && next.withTexts === true);
    this.#waitsSince = isWaiting ? Math.min(this.#waitsSince, now) : Infinity;
    if (now - this.#waitsSince < WAIT_MS_MAX) return;
    if (this.#operationsInFlight < this.#rules.operationsMax) this.#flush(1);
  }

  #fits(operations: number, bytes: number): boolean {
    const { operationsMax, bytesMax } = this.#rules;
    return operations <= operationsMax && this.#openBytes + bytes <= bytesMax;
  }

  #schedule(): void {
    if (this.#forming.length === 0 || this.#inFlight >= this.#rules.inFlightMax) return;
    this.#pacer.schedule(this.#waiting);
  }

  readonly #flush = (count = this.#rules.inFlightMax - this.#inFlight): void => {
    const released = this.#forming.splice(0, count);
    if (released.length > 0) this.#waitsSince = Infinity;
    this.#countWaiting();
    for (const batch of released) if (batch.state === 'forming') this.#start(batch);
    this.#schedule();
  };

  #start(batch: Batch): void {
    const load = { requests: batch.calls.length, operations: batch.size };
    this.#inFlight++;
    this.#operationsInFlight += load.operations;
    this.#pacer.started?.(load);
    batch.onDone = (): void => {
      this.#inFlight--;
      this.#operationsInFlight -= load.operations;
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
