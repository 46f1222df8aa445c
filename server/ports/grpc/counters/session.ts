import process from 'node:process';
import type { StatusObject } from '@grpc/grpc-js';
import type {
  BatchResult,
  OperationBatch,
  SessionRequest,
  SessionResponse,
} from '../../../../proto/gen/atomic/v1/atomic.ts';
import type { ResultColumns } from '../../../../proto/counters/results.ts';
import {
  laterPosition,
  parsePosition,
  positionText,
  type CommitPosition,
} from '../../../../proto/model/commit-position.ts';
import type { CounterService } from '../../../../proto/counters/service.ts';
import type { AtomicServiceCore } from '../../../atomic/service/service-core.ts';
import { consistencyOf } from './arguments.ts';
import { parseBatch } from './batch.ts';
import type { ServedGroup } from './groups.ts';
import { INVALID_POSITION } from './origin.ts';
import { STOPPING, invalid, type Failure } from '../../../../proto/counters/failure.ts';
import { detailOf, grpcErrorOf } from '../../../../proto/grpc/failure.ts';
import { LINEAGE_CHANGED } from './origin.ts';
import { MESSAGE_BATCHES_MAX, RESPONSE_RESULTS_MAX } from './definition.ts';

/** The part of a grpc-js duplex call that a session uses. */
export type SessionCall = {
  on(event: 'data', listener: (request: SessionRequest) => void): unknown;
  on(event: 'end' | 'drain' | 'cancelled' | 'error' | 'close', listener: () => void): unknown;
  /** Ends the call with a status. */
  emit(event: 'error', end: StatusObject): unknown;
  /** Returns false if the caller should wait for `drain` before writing more. */
  write(response: SessionResponse): boolean;
  pause(): unknown;
  resume(): unknown;
  end(): unknown;
};

const NO_BYTES = new Uint8Array(0);
/**
 * Number of operations rejected as busy after which a stream is paused. It equals our client's
 * default in-flight limit, so none of its requests stays unread for more than one pause, and
 * clients that send little learn at once that the server is busy.
 */
export const REJECTIONS_BEFORE_PAUSE = 8_192;

/**
 * Serves one client's stream of batches. Results that complete together are sent in one message, in
 * any order. Admission control bounds the pending batches. Reading pauses while the client does not
 * consume its responses, and briefly after many operations were rejected as busy.
 */
export class SessionStream {
  readonly #call: SessionCall;
  readonly #core: AtomicServiceCore;
  readonly #service: CounterService;
  #results: BatchResult[] = [];
  /** The highest position of `#results`. */
  #position: CommitPosition | undefined;
  #waiting = 0;
  /** Operations rejected as busy since the stream last waited for capacity. */
  #rejected = 0;
  /** The events that must occur before reading resumes. */
  readonly #pausedFor = new Set<'drain' | 'capacity'>();
  /** True once the client has closed its side of the stream. */
  #ended = false;
  /** Set once the server accepts no more batches; the stream will end with this failure. */
  #closeReason: Failure | undefined;
  #closed = false;

  constructor(call: SessionCall, { core, service, origin }: ServedGroup) {
    this.#call = call;
    this.#core = core;
    this.#service = service;
    const opened = origin.current();
    call.on('data', ({ batches, position = '' }: SessionRequest) => {
      if (this.#closed) return;
      if (batches.length > MESSAGE_BATCHES_MAX) {
        this.#rejectOversized();
        return;
      }
      // Batches accepted earlier still get their results, because the new lineage contains their
      // entries.
      if (origin.current() !== opened) this.#closeReason ??= LINEAGE_CHANGED;
      const bytes = batches.reduce((sum, batch) => sum + batch.operations.length, 0);
      const seen = parsePosition(position);
      const malformed = position !== '' && seen === undefined ? INVALID_POSITION : undefined;
      const rejection = this.#closeReason ?? core.checkMessage(bytes) ?? malformed;
      for (const batch of batches) this.#handleBatch(batch, seen, rejection);
    });
    call.on('end', () => {
      this.#ended = true;
      this.#endWhenDone();
    });
    const unsubscribe = core.onClose(() => {
      this.#closeReason = STOPPING;
      this.#endWhenDone();
    });
    call.on('drain', () => {
      this.#resume('drain');
    });
    for (const event of ['cancelled', 'error', 'close'] as const) {
      call.on(event, () => {
        this.#closed = true;
        unsubscribe();
      });
    }
  }

  /** Ends the stream because a message has too many batches to be decoded. */
  #rejectOversized(): void {
    if (this.#closed) return;
    this.#closed = true;
    const text = `the message has more than ${MESSAGE_BATCHES_MAX} batches: send several messages`;
    // The error applies to all pending batches, and some of them may have been proposed.
    const isIdle = this.#waiting === 0 && this.#results.length === 0;
    const outcome = isIdle ? 'notProposed' : 'unknown';
    this.#call.emit('error', grpcErrorOf({ ...invalid(text), outcome }));
  }

  #handleBatch(
    batch: OperationBatch,
    seen: CommitPosition | undefined,
    rejection: Failure | undefined,
  ): void {
    this.#waiting++;
    // The callbacks must not keep `batch`, whose operations are a view of the whole message.
    const { number } = batch;
    const parsed = rejection ?? parseBatch(batch);
    if ('outcome' in parsed) {
      this.#fail(number, parsed);
      return;
    }
    const { rows } = parsed;
    const deadline = this.#core.deadlineAfter(batch.timeoutMs);
    const succeeded = (results: ResultColumns, position?: CommitPosition): void => {
      this.#position = laterPosition(this.#position, position);
      const { statuses, values, ttls } = results;
      this.#finish({ number, statuses, values, ttls });
    };
    const failed = (failure: Failure): void => {
      this.#fail(number, failure);
      if (failure.reason === 'EBUSY') this.#countBusyRejection(rows.count);
    };
    if (parsed.isRead) {
      const consistency = consistencyOf(batch.consistency);
      this.#service.read({ rows, consistency, deadline, seen, succeeded, failed });
    } else {
      this.#service.write({ batch: parsed, deadline, seen, succeeded, failed });
    }
  }

  #countBusyRejection(operations: number): void {
    if (this.#closed || this.#pausedFor.has('capacity')) return;
    this.#rejected += operations;
    if (this.#rejected < REJECTIONS_BEFORE_PAUSE) return;
    this.#pause('capacity');
    this.#core.waitForCapacity(this.#rejected, () => {
      this.#rejected = 0;
      this.#resume('capacity');
    });
  }

  #pause(until: 'drain' | 'capacity'): void {
    this.#pausedFor.add(until);
    this.#call.pause();
  }

  #resume(after: 'drain' | 'capacity'): void {
    this.#pausedFor.delete(after);
    if (this.#pausedFor.size === 0) this.#call.resume();
  }

  #fail(number: number, failure: Failure): void {
    const detail = detailOf(failure);
    this.#finish({ number, statuses: NO_BYTES, values: NO_BYTES, ttls: NO_BYTES, failure: detail });
  }

  #finish(result: BatchResult): void {
    this.#waiting--;
    if (this.#closed) return;
    this.#results.push(result);
    if (this.#results.length > 1) return;
    // Use nextTick: in the next event loop turn, new input would be processed before these results.
    process.nextTick(() => {
      this.#send();
    });
  }

  #send(): void {
    const results = this.#results;
    const position = this.#position && positionText(this.#position);
    this.#results = [];
    this.#position = undefined;
    if (this.#closed) return;
    for (let at = 0; at < results.length; at += RESPONSE_RESULTS_MAX) {
      const response = { results: results.slice(at, at + RESPONSE_RESULTS_MAX), position };
      if (!this.#call.write(response)) this.#pause('drain');
    }
    this.#endWhenDone();
  }

  #endWhenDone(): void {
    if (this.#closed || (!this.#ended && this.#closeReason === undefined)) return;
    if (this.#waiting > 0 || this.#results.length > 0) return;
    this.#closed = true;
    // Every accepted batch has a result, so a batch without one was not proposed.
    if (this.#closeReason === undefined) this.#call.end();
    else this.#call.emit('error', grpcErrorOf(this.#closeReason));
  }
}
