import { performance } from 'node:perf_hooks';
import { Buffer } from 'node:buffer';
import { status, type Metadata } from '@grpc/grpc-js';
import type {
  BatchResult,
  OperationBatch,
  SessionRequest,
  SessionResponse,
} from '../../proto/gen/atomic/v1/atomic.ts';
import type { Batch } from './batch.ts';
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

/** Events of a session. Each sent batch is reported once: as completed, failed or ended. */
export type SessionListener = {
  /** A response has arrived with this commit position. Its batches are reported next. */
  reached: (position: string) => void;
  /** All calls of the batch were settled. */
  completed: (batch: Batch) => void;
  /** The server rejected the batch or does not know its outcome. The stream stays open. */
  failed: (batch: Batch, failure: Failure) => void;
  /** The stream ended with these batches pending. This is the last event. */
  ended: (batches: readonly Batch[], failure: Failure) => void;
  /** The session has capacity again after `capacity()` was 0. */
  writable: () => void;
};

/**
 * No calls are added to a message once it may have this many bytes. That also keeps the number of
 * batches far below the servers' limit.
 */
export const MESSAGE_BYTES = 128 * 1_024;

/**
 * A stream is retired after this many bytes, because nginx cuts it after 1 MiB by default
 * (`client_max_body_size`). The difference leaves room for the largest possible message.
 */
const STREAM_BYTES = 720 * 1_024;
/** Upper bound for an encoded batch without its operations and its request ID. */
const BATCH_OVERHEAD_BYTES = 72;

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
  readonly address: string;
  readonly #abandoned = new AbortController();
  readonly #stream: SessionStream;
  readonly #listener: SessionListener;
  readonly #operationsMax: number;
  readonly #inFlight = new Map<number, Batch>();
  #operationsInFlight = 0;
  #nextNumber = 1;
  #blocked = false;
  #sentBytes = 0;
  /** When the last response arrived, in `performance.now()` milliseconds. */
  #receivedAt = 0;
  #wasRetired = false;
  #state: 'open' | 'retired' | 'ended' = 'open';
  /** The lineage mismatch for which the server's responses are rejected, if any. */
  #mismatch: string | undefined;

  constructor(
    stream: SessionStream,
    options: { address: string; listener: SessionListener; operationsMax: number },
  ) {
    this.address = options.address;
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

  /** Aborts when the client gives up on the server. */
  get abandoned(): AbortSignal {
    return this.#abandoned.signal;
  }

  /** Whether the session accepts more batches, now or when it has capacity again. */
  get isOpen(): boolean {
    return this.#state === 'open';
  }

  /** Whether the client chose to end the stream. */
  get wasRetired(): boolean {
    return this.#wasRetired;
  }

  get hasPending(): boolean {
    return this.#inFlight.size > 0;
  }

  /** Whether any caller waits for a pending batch. */
  get isAwaited(): boolean {
    return [...this.#inFlight.values()].some((batch) => batch.isAwaited);
  }

  /** Whether all pending batches that a caller waits for may be sent again. */
  get isResendable(): boolean {
    return [...this.#inFlight.values()].every(
      (batch) => batch.path !== 'write' || batch.isDeduplicated || !batch.isAwaited,
    );
  }

  /** Returns how many more operations may be sent now. */
  capacity(): number {
    if (this.#state !== 'open' || this.#blocked) return 0;
    return this.#operationsMax - this.#operationsInFlight;
  }

  /** Returns for how many milliseconds a response has been outstanding without any arriving. */
  silentMs(now: number): number {
    const [oldest] = this.#inFlight.values();
    if (oldest === undefined) return 0;
    return now - Math.max(oldest.sentAt, this.#receivedAt);
  }

  /** Returns the pending batches in the order in which they were sent. */
  pending(): Iterable<Batch> {
    return this.#inFlight.values();
  }

  /** Sends the batches in one message, with the highest commit position that the client has seen. */
  send(
    batches: readonly Batch[],
    {
      now,
      lowestPending,
      position,
    }: { now: number; lowestPending: number; position: string | undefined },
  ): void {
    const encoded: OperationBatch[] = [];
    for (const batch of batches) {
      const number = this.#nextNumber;
      this.#nextNumber = number + 1 === NUMBER_LIMIT ? 1 : number + 1;
      batch.sentAt = now;
      for (const call of batch.calls) call.sent = true;
      this.#inFlight.set(number, batch);
      this.#operationsInFlight += batch.operations.length;
      encoded.push(batch.encode({ number, lowestPending, now }));
    }
    if (!this.#stream.write({ batches: encoded, position })) this.#blocked = true;
    this.#sentBytes += position?.length ?? 0;
    for (const batch of encoded) this.#sentBytes += bytesOf(batch);
    if (this.#sentBytes >= STREAM_BYTES) this.retire();
  }

  /** Stops sending, and ends the stream once all pending batches have a response. */
  retire(): void {
    if (this.#state !== 'open') return;
    this.#state = 'retired';
    this.#wasRetired = true;
    if (this.#inFlight.size === 0) this.#stream.end();
  }

  /**
   * Rejects all further responses: the next one aborts the stream. Until then the stream stays
   * open, so that the server can reject it and report that nothing was proposed.
   */
  distrust(reason: string): void {
    this.#mismatch = reason;
  }

  /** Aborts the stream and reports its in-flight batches as failed. */
  abandon(reason: string): void {
    if (this.#state === 'ended') return;
    this.#stream.cancel();
    this.#abandoned.abort();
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
    this.#receivedAt = performance.now();
    if (response.position !== undefined) this.#listener.reached(response.position);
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
    } else if (batch.complete(result)) {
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
    this.#listener.ended(pending, failure);
  }
}

function bytesOf({ operations, requestId }: OperationBatch): number {
  return BATCH_OVERHEAD_BYTES + operations.length + Buffer.byteLength(requestId);
}
