import type { Arrival, SharedArrival } from '../counters/arrivals.ts';
import type { EntryId } from '../model/ids.ts';
import type { Failure } from '../counters/failure.ts';
import type { Payload } from '../counters/procedures.ts';
import { encodeRows, joinRows, type RowWriter } from '../counters/row-writer.ts';
import type { Rows } from '../counters/rows.ts';
import type {
  Call,
  LinkService,
  ListQuery,
  LockCall,
  ReadCall,
  WriteCall,
} from '../counters/service.ts';
import type { WriteBatch } from '../counters/write-batch.ts';
import type { CommitPosition } from '../model/commit-position.ts';
import type { Link } from '../scheduling/linked-list.ts';
import type { Numbers } from './numbering.ts';

/** What a batch asks of the counter service, apart from its operations. */
export type BatchRequest =
  | ({ readonly type: 'write'; readonly isBarrier?: boolean } & Omit<WriteBatch, 'rows'>)
  | { readonly type: 'evaluate' }
  | ({ readonly type: 'read' } & Pick<ReadCall, 'consistency' | 'withTexts'>)
  | { readonly type: 'list'; readonly query: ListQuery }
  | ({ readonly type: 'lock' } & Pick<LockCall, 'request' | 'waitsUntil' | 'signal'>)
  | { readonly type: 'registerSession'; readonly isMember: boolean | undefined }
  | { readonly type: 'closeSession'; readonly sessionId: number };

/** Any call of a `Sender`. The value of `succeeded` depends on the request. */
export type Caller = Omit<WriteCall, 'succeeded' | 'batch'> & {
  /** Present if the call can share a batch with other rows. Its results then start at `at`. */
  readonly path?: string;
  readonly rows?: Rows | RowWriter;
  readonly procedure?: Payload;
  readonly arrival?: SharedArrival;
  succeeded(value: unknown, position: CommitPosition | undefined, at: number): void;
};

/** A call from its arrival at the sender until its caller has a result. */
export type PendingCall = {
  readonly caller: Caller;
  readonly batch: Batch;
  /** The number of operations, and at least 1. */
  readonly size: number;
  /** Undefined at a client, and for a call that cannot ask for a lock. */
  arrival: EntryId | undefined;
  isSettled: boolean;
};

/**
 * - `forming`: waits in a lane, where more calls can join it.
 * - `held`: waits for a link, for sequence numbers or for the end of a backoff.
 * - `sent`: an attempt is in flight.
 * - `done`: no caller waits for it.
 */
export type BatchState = 'forming' | 'held' | 'sent' | 'done';

/** The rows of a call that must reach the leader or the log, but changes nothing. */
export const BARRIER_ROWS = encodeRows([{ type: 'get', key: 0n }]);

const NO_PROCEDURE = new Uint8Array(0);

let batchesCreated = 0;

/** Calls that are sent, numbered and resent together. Each has its own deadline. */
export class Batch {
  readonly request: BatchRequest;
  /** Held batches are sent in this order. */
  readonly order = batchesCreated++;
  state: BatchState = 'forming';
  /** The batch's place among the sender's incomplete batches. */
  entry: Link<Batch> | undefined;
  /** Runs once, when the batch is done. */
  onDone: (() => void) | undefined;
  /** The memory that counts towards `Sender.bytes`. */
  bytes = 0;
  calls: PendingCall[] = [];
  /** The total size of `calls`, and of those that are not settled. */
  size = 0;
  awaited = 0;
  numbers: Numbers | undefined;
  /** The link of the latest attempt. */
  link: LinkService | undefined;
  /** When the batch was first held, and when its latest attempt started. */
  heldAt: number | undefined;
  sentAt: number | undefined;
  /** When an attempt was first rejected because too many calls are in flight. */
  busySince: number | undefined;
  failures = 0;
  lastFailure: Failure | undefined;
  /** Whether an earlier attempt had the same numbers and more calls. */
  isShortened = false;
  #hadUnknownOutcome = false;
  #rows: Rows | undefined;

  /** @param rows - those of a call that is not merged. */
  constructor(request: BatchRequest, rows?: Rows) {
    this.request = request;
    this.#rows = this.isBarrier ? BARRIER_ROWS : rows;
  }

  get isRead(): boolean {
    return this.request.type === 'read' || this.request.type === 'list';
  }

  get isBarrier(): boolean {
    return this.request.type === 'write' && this.request.isBarrier === true;
  }

  /** Whether the batch is a write that neither its caller nor the sender has numbered. */
  get isUnnumbered(): boolean {
    const { request, numbers } = this;
    if (numbers !== undefined) return false;
    return request.type === 'write' ? request.writeId === undefined : request.type === 'evaluate';
  }

  get hasRequestId(): boolean {
    return this.request.type === 'write' && this.request.requestId !== undefined;
  }

  /** Whether the attempt in flight or an earlier one may have changed the state. */
  get mayBeApplied(): boolean {
    return !this.isRead && (this.#hadUnknownOutcome || this.state === 'sent');
  }

  /** The number of operations that an attempt carries. */
  get operations(): number {
    return this.#rows?.count ?? this.size;
  }

  add(caller: Caller, size: number): PendingCall {
    const call = { caller, batch: this, size, arrival: undefined, isSettled: false };
    this.calls.push(call);
    this.size += size;
    this.awaited += size;
    return call;
  }

  /**
   * Removes the calls that have ended, whose callers were told that they had no effect. Only for a
   * batch that cannot have been applied. It keeps its numbers, so that the session applies either the
   * remaining calls or a copy of the earlier attempt that a proxy has replayed.
   */
  dropSettled(): void {
    if (this.awaited === this.size) return;
    this.calls = this.calls.filter(({ isSettled }) => !isSettled);
    this.size = this.awaited;
    if (!this.isBarrier) this.#rows = undefined;
    this.isShortened = this.numbers !== undefined;
  }

  /** Records that the batch will not be sent with its numbers again. */
  releaseNumbers(): void {
    this.numbers?.numbering.release(this.numbers);
    this.numbers = undefined;
    this.isShortened = false;
  }

  recordFailure(failure: Failure, now: number): void {
    if (failure.cause === 'callsFull') this.busySince ??= now;
    this.failures++;
    this.lastFailure = failure;
    this.#hadUnknownOutcome ||= failure.outcome === 'unknown';
  }

  /** Returns `cause` with the outcome that is true of all attempts together. */
  failureFor(cause: Failure): Failure {
    if (this.mayBeApplied === (cause.outcome === 'unknown')) return cause;
    if (!this.mayBeApplied) return { ...cause, outcome: 'notProposed' };
    const message = `the write was sent and may still be applied: ${cause.message}`;
    return { ...cause, outcome: 'unknown', message };
  }

  /** Returns the operations of all calls, which it joins on first use. */
  rows(): Rows {
    return (this.#rows ??= joinRows(this.calls.map(({ caller }) => caller.rows ?? BARRIER_ROWS)));
  }

  /** Makes one attempt, which lasts until the latest deadline of the calls. */
  deliver(link: LinkService, succeeded: Call<unknown>['succeeded'], failed: Caller['failed']) {
    const { request, numbers } = this;
    const seen = this.calls[0]?.caller.seen;
    const isAwaited = (): boolean => this.state !== 'done';
    const isOnlyCopy = this.#isOnlyCopy();
    const requests = this.calls.length;
    const deadline = this.#latestDeadline();
    const arrivals = this.#arrivals();
    switch (request.type) {
      case 'write': {
        const { transaction, requestId } = request;
        const writeId = request.writeId ?? numbers?.numbering.writeIdOf(numbers);
        const batch = { rows: this.rows(), transaction, writeId, requestId };
        link.write({
          deadline,
          seen,
          isAwaited,
          succeeded,
          failed,
          batch,
          isOnlyCopy,
          requests,
          arrivals,
        });
        return;
      }
      case 'evaluate': {
        if (numbers === undefined) throw new Error('procedures need a session');
        const writeId = numbers.numbering.writeIdOf(numbers);
        const procedures = this.calls.map(({ caller }) => caller.procedure ?? NO_PROCEDURE);
        link.evaluate({
          deadline,
          isAwaited,
          succeeded,
          failed,
          procedures,
          writeId,
          isOnlyCopy,
          requests,
          arrivals,
        });
        return;
      }
      case 'read': {
        const { consistency, withTexts } = request;
        const rows = this.rows();
        link.read({ deadline, seen, isAwaited, succeeded, failed, rows, consistency, withTexts });
        return;
      }
      case 'list':
        link.list({ ...request.query, deadline, seen, isAwaited, succeeded, failed });
        return;
      case 'lock':
        link.lock({ ...request, arrivals, deadline, seen, isAwaited, succeeded, failed });
        return;
      case 'registerSession':
        link.registerSession({ ...request, deadline, seen, isAwaited, succeeded, failed });
        return;
      case 'closeSession':
        link.closeSession({ ...request, deadline, seen, isAwaited, succeeded, failed });
    }
  }

  #latestDeadline(): number {
    let deadline = 0;
    for (const { caller } of this.calls) deadline = Math.max(deadline, caller.deadline);
    return deadline;
  }

  #arrivals(): Arrival[] {
    const arrivals: Arrival[] = [];
    let first = 0;
    for (const { arrival, size } of this.calls) {
      const previous = arrivals.at(-1);
      // A deferred procedure keeps its arrival, which can be older than the previous one.
      const isSame = arrival?.term === previous?.term && arrival?.index === previous?.index;
      if (arrival !== undefined && !isSame) {
        arrivals.push({ first, term: arrival.term, index: arrival.index });
      }
      first += size;
    }
    return arrivals;
  }

  #isOnlyCopy(): boolean {
    const { request } = this;
    // Only members send procedures, and they wait for the response headers.
    if (request.type !== 'write') return !this.#hadUnknownOutcome;
    // A proxy may have replayed a client's attempt, whose failure then describes only one copy.
    // A barrier is of use only in the log.
    if (this.failures > 0 || this.isBarrier) return false;
    // A caller that numbers a write may resend it itself.
    return request.writeId === undefined || this.calls[0]?.caller.isOnlyCopy === true;
  }
}
