import { status, type Metadata } from '@grpc/grpc-js';
import type {
  BatchResult,
  OperationBatch,
  SessionRequest,
  SessionResponse,
} from '../../proto/gen/atomic/v1/atomic.ts';
import { completeBatch, encodeBatch, type Batch } from './batch.ts';
import { failureOfCall, failureOfDetail, type CallEnd } from '../errors/failure.ts';
import type { Failure } from '../routing/retry.ts';

/** The part of a grpc-js duplex call that a session uses. */
export type SessionStream = {
  on(event: 'data', listener: (response: SessionResponse) => void): unknown;
  on(event: 'metadata', listener: (metadata: Metadata) => void): unknown;
  on(event: 'drain', listener: () => void): unknown;
  on(event: 'error' | 'status', listener: (end: CallEnd) => void): unknown;
  /** Returns false if the caller should wait for `drain` before writing more. */
  write(request: SessionRequest): boolean;
  end(): void;
  cancel(): void;
};

/** Events of a session. Each sent batch is reported once: as completed, failed or broken. */
export type SessionListener = {
  /** All operations of the batch were resolved. */
  completed: (batch: Batch) => void;
  /** The server rejected the batch or does not know its outcome. The stream stays open. */
  failed: (batch: Batch, failure: Failure) => void;
  /** The stream ended with these batches pending. This is the last event. */
  broken: (batches: readonly Batch[], failure: Failure) => void;
  /** The session has capacity again after `capacity()` was 0. */
  writable: () => void;
};

/** Servers reject a message with more batches. Only very small batch sizes reach this limit. */
const MESSAGE_BATCHES_MAX = 16_384;

/** Batch numbers are uint32 values and wrap around. */
const NUMBER_LIMIT = 2 ** 32;

const PROTOCOL_FAILURE: Failure = {
  outcome: 'unknown',
  status: status.INTERNAL,
  message: 'the server responded with columns that do not match the request',
  reason: '',
};

/**
 * One Session stream to one server. Numbers the batches and matches responses to the pending ones.
 * Callers check `capacity()` before sending, to keep at most `operationsMax` operations in flight.
 */
export class Session {
  readonly #stream: SessionStream;
  readonly #listener: SessionListener;
  readonly #operationsMax: number;
  readonly #inFlight = new Map<number, Batch>();
  #operationsInFlight = 0;
  #nextNumber = 1;
  #blocked = false;
  #state: 'open' | 'retired' | 'ended' = 'open';
  /** The lineage mismatch for which the server's responses are rejected, if any. */
  #mismatch: string | undefined;

  constructor(
    stream: SessionStream,
    options: { listener: SessionListener; operationsMax: number },
  ) {
    this.#stream = stream;
    this.#listener = options.listener;
    this.#operationsMax = options.operationsMax;
    stream.on('data', (response: SessionResponse) => {
      this.#receive(response);
    });
    let isBegun = false;
    stream.on('metadata', () => {
      isBegun = true;
    });
    stream.on('drain', () => {
      this.#blocked = false;
      if (this.#state === 'open') this.#listener.writable();
    });
    for (const event of ['error', 'status'] as const) {
      stream.on(event, (end) => {
        this.#end(failureOfCall(end, { isBegun }));
      });
    }
  }

  /** Returns how many more operations may be sent now. */
  capacity(): number {
    if (this.#state !== 'open' || this.#blocked) return 0;
    return this.#operationsMax - this.#operationsInFlight;
  }

  /** Returns the age in milliseconds of the oldest pending batch, or 0 if there is none. */
  oldestWaitMs(now: number): number {
    const [oldest] = this.#inFlight.values();
    return oldest === undefined ? 0 : now - oldest.sentAt;
  }

  /** Returns whether all callers of the oldest pending batch have stopped waiting. */
  oldestIsAbandoned(): boolean {
    const [oldest] = this.#inFlight.values();
    return oldest?.operations.every(({ settled }) => settled) ?? false;
  }

  /** Returns the pending batches in the order in which they were sent. */
  pending(): Iterable<Batch> {
    return this.#inFlight.values();
  }

  /** Sends the batches in messages of at most `MESSAGE_BATCHES_MAX` batches. */
  send(batches: readonly Batch[], now: number, lowestPending: number): void {
    const encoded: OperationBatch[] = [];
    for (const batch of batches) {
      const number = this.#nextNumber;
      this.#nextNumber = number + 1 === NUMBER_LIMIT ? 1 : number + 1;
      batch.sentAt = now;
      for (const operation of batch.operations) operation.sent = true;
      this.#inFlight.set(number, batch);
      this.#operationsInFlight += batch.operations.length;
      encoded.push(encodeBatch(batch, { number, lowestPending, now }));
    }
    for (let from = 0; from < encoded.length; from += MESSAGE_BATCHES_MAX) {
      const message = { batches: encoded.slice(from, from + MESSAGE_BATCHES_MAX) };
      if (!this.#stream.write(message)) this.#blocked = true;
    }
  }

  /** Stops sending, and ends the stream once all pending batches have a response. */
  retire(): void {
    if (this.#state !== 'open') return;
    this.#state = 'retired';
    if (this.#inFlight.size === 0) this.#stream.end();
  }

  /**
   * Rejects all further responses: the next one aborts the stream. Until then the stream stays
   * open, so that the server can reject it and report that nothing was proposed.
   */
  distrust(reason: string): void {
    this.#mismatch = reason;
  }

  /** Aborts the stream and reports its in-flight batches as broken. */
  abandon(reason: string): void {
    if (this.#state === 'ended') return;
    this.#stream.cancel();
    this.#end({
      outcome: 'unknown',
      status: status.CANCELLED,
      message: reason,
      reason: '',
      connectionLost: true,
    });
  }

  #receive(response: SessionResponse): void {
    if (this.#state === 'ended') return;
    if (this.#mismatch !== undefined) {
      this.abandon(this.#mismatch);
      return;
    }
    const wasFull = this.capacity() <= 0;
    for (const result of response.results) this.#settle(result);
    if (this.#state === 'retired' && this.#inFlight.size === 0) this.#stream.end();
    if (wasFull && this.capacity() > 0) this.#listener.writable();
  }

  #settle(result: BatchResult): void {
    const batch = this.#inFlight.get(result.number);
    // An unknown batch number can only be a duplicate response.
    if (batch === undefined) return;
    this.#inFlight.delete(result.number);
    this.#operationsInFlight -= batch.operations.length;
    if (result.failure !== undefined) {
      this.#listener.failed(batch, failureOfDetail(result.failure));
    } else if (completeBatch(batch, result)) {
      this.#listener.completed(batch);
    } else {
      this.#listener.failed(batch, PROTOCOL_FAILURE);
    }
  }

  #end(failure: Failure): void {
    if (this.#state === 'ended') return;
    this.#state = 'ended';
    const pending = [...this.#inFlight.values()];
    this.#inFlight.clear();
    this.#operationsInFlight = 0;
    this.#listener.broken(pending, failure);
  }
}
