import process from 'node:process';
import type { StatusObject } from '@grpc/grpc-js';
import {
  Consistency,
  type BatchResult,
  type OperationBatch,
  type SessionRequest,
  type SessionResponse,
} from '../../../proto/gen/atomic/v1/atomic.ts';
import type { ReadConsistency } from '../../raft/index.ts';
import { allGets } from '../service/admission.ts';
import type { AtomicServiceCore } from '../service/service-core.ts';
import { STOPPING, detailOf, grpcErrorOf, invalid, type Failure } from './failure.ts';
import { OTHER_HISTORY } from './origin.ts';
import { MESSAGE_BATCHES_MAX } from '../service/session-request.ts';

/** The part of a grpc-js duplex call that a session uses. */
export type SessionCall = {
  on(event: 'data', listener: (request: SessionRequest) => void): unknown;
  on(event: 'end' | 'drain' | 'cancelled' | 'error' | 'close', listener: () => void): unknown;
  /** Ends the call with a status. */
  emit(event: 'error', end: StatusObject): unknown;
  /** False: nothing more should be written until `drain`. */
  write(response: SessionResponse): boolean;
  pause(): unknown;
  resume(): unknown;
  end(): unknown;
};

const NO_BYTES = new Uint8Array(0);
/**
 * All that our client has under way by default: none of its requests lies unread through more than one pause,
 * and callers that ask little hear at once that the server is busy.
 */
export const REFUSED_UNTIL_PAUSE = 8_192;

/**
 * One client's stream of batches. Results that come together leave in one message, in any order. What
 * is not yet answered is bounded by admission; while the client does not take its answers, and for a
 * while after much was refused as busy, no more requests are read.
 */
export class SessionStream {
  readonly #call: SessionCall;
  readonly #core: AtomicServiceCore;
  #results: BatchResult[] = [];
  #waiting = 0;
  /** Operations refused as busy since it last waited for room. */
  #refused = 0;
  /** What has to come before more requests are read. */
  readonly #pausedFor = new Set<'drain' | 'room'>();
  /** The client sends nothing more. */
  #ended = false;
  /** Why the server takes nothing more. */
  #farewell: Failure | undefined;
  #gone = false;

  constructor(call: SessionCall, core: AtomicServiceCore) {
    this.#call = call;
    this.#core = core;
    const origin = core.origin.current();
    call.on('data', ({ batches }: SessionRequest) => {
      if (this.#gone) return;
      if (batches.length > MESSAGE_BATCHES_MAX) {
        this.#refuse();
        return;
      }
      // What was taken before is still answered: the new history contains it.
      if (core.origin.current() !== origin) this.#farewell ??= OTHER_HISTORY;
      const bytes = batches.reduce((sum, batch) => sum + bytesOf(batch), 0);
      const refusal = this.#farewell ?? core.refuseMessage(bytes);
      for (const batch of batches) this.#take(batch, refusal);
    });
    call.on('end', () => {
      this.#ended = true;
      this.#endWhenDone();
    });
    const forget = core.onClose(() => {
      this.#farewell = STOPPING;
      this.#endWhenDone();
    });
    call.on('drain', () => {
      this.#resume('drain');
    });
    for (const event of ['cancelled', 'error', 'close'] as const) {
      call.on(event, () => {
        this.#gone = true;
        forget();
      });
    }
  }

  /** Ends the stream over a message that was not even read. */
  #refuse(): void {
    if (this.#gone) return;
    this.#gone = true;
    const text = `a message of more than ${MESSAGE_BATCHES_MAX} batches: send several messages`;
    // The error is about all that is unanswered, of which some may have been proposed.
    const isAnswered = this.#waiting === 0 && this.#results.length === 0;
    const outcome = isAnswered ? 'notProposed' : 'unknown';
    this.#call.emit('error', grpcErrorOf({ ...invalid(text), outcome }));
  }

  #take(batch: OperationBatch, refusal: Failure | undefined): void {
    this.#waiting++;
    const { number, kinds } = batch;
    if (refusal !== undefined) {
      this.#fail(number, refusal);
      return;
    }
    const deadline = this.#core.deadlineAfter(batch.timeoutMs);
    const answered = ({ statuses, oldValues }: { statuses: Uint8Array; oldValues: Uint8Array }) => {
      this.#finish({ number, statuses, oldValues });
    };
    const failed = (failure: Failure) => {
      this.#fail(number, failure);
      if (failure.reason === 'EBUSY') this.#refusedAsBusy(kinds.length);
    };
    if (kinds.length > 0 && allGets(kinds)) {
      if (batch.ids.length !== kinds.length * 8) {
        failed(invalid('ids: expected 8 bytes for each kind'));
        return;
      }
      const consistency = consistencyOf(batch.consistency);
      this.#core.read({ ids: batch.ids, consistency, deadline, answered, failed });
      return;
    }
    const { ids, expectedValues, newValues, firstWriteId: writeId } = batch;
    const columns = { kinds, ids, expectedValues, newValues, writeId };
    this.#core.write({ columns, deadline, answered, failed });
  }

  #refusedAsBusy(operations: number): void {
    if (this.#gone || this.#pausedFor.has('room')) return;
    this.#refused += operations;
    if (this.#refused < REFUSED_UNTIL_PAUSE) return;
    this.#pause('room');
    this.#core.whenRoom(this.#refused, () => {
      this.#refused = 0;
      this.#resume('room');
    });
  }

  #pause(until: 'drain' | 'room'): void {
    this.#pausedFor.add(until);
    this.#call.pause();
  }

  #resume(after: 'drain' | 'room'): void {
    this.#pausedFor.delete(after);
    if (this.#pausedFor.size === 0) this.#call.resume();
  }

  #fail(number: number, failure: Failure): void {
    const detail = detailOf(failure);
    this.#finish({ number, statuses: NO_BYTES, oldValues: NO_BYTES, failure: detail });
  }

  #finish(result: BatchResult): void {
    this.#waiting--;
    if (this.#gone) return;
    this.#results.push(result);
    if (this.#results.length > 1) return;
    // Not with the next turn: what has arrived meanwhile would be worked on before this leaves.
    process.nextTick(() => {
      this.#send();
    });
  }

  #send(): void {
    const results = this.#results;
    this.#results = [];
    if (this.#gone) return;
    if (!this.#call.write({ results })) this.#pause('drain');
    this.#endWhenDone();
  }

  #endWhenDone(): void {
    if (this.#gone || (!this.#ended && this.#farewell === undefined)) return;
    if (this.#waiting > 0 || this.#results.length > 0) return;
    this.#gone = true;
    // Every batch that was taken is answered: what the client still misses was not proposed.
    if (this.#farewell === undefined) this.#call.end();
    else this.#call.emit('error', grpcErrorOf(this.#farewell));
  }
}

function bytesOf({ kinds, ids, expectedValues, newValues }: OperationBatch): number {
  return kinds.length + ids.length + expectedValues.length + newValues.length;
}

/** What a request's consistency asks for; linearizable unless it says otherwise. */
export function consistencyOf(consistency: Consistency): ReadConsistency {
  switch (consistency) {
    case Consistency.CONSISTENCY_LEASE:
      return 'lease';
    case Consistency.CONSISTENCY_MEMBER:
      return 'member';
    default:
      return 'linearizable';
  }
}
