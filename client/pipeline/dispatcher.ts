import { performance } from 'node:perf_hooks';
import process from 'node:process';
import { GET } from '../../proto/model/operation-kind.ts';
import type { RegisterSessionResponse } from '../../proto/gen/atomic/v1/atomic.ts';
import { peerAddress } from '../../proto/model/peer-id.ts';
import { AtomicError, type AtomicErrorCode } from '../errors/atomic-error.ts';
import type { Batch } from './batch.ts';
import { callMetadata } from '../connection/call-metadata.ts';
import type { ConnectionPool } from '../connection/connection-pool.ts';
import { DeadlineTimer } from './deadline-timer.ts';
import { failureOfCall, failureOfMismatch } from '../errors/failure.ts';
import { fail, outcomeNow, type Operation } from './operation.ts';
import { OperationQueue } from './operation-queue.ts';
import { decide, type Attempt, type Decision, type Failure } from '../routing/retry.ts';
import { ServerLink, type LinkOptions } from './server-link.ts';
import type { Session } from './session.ts';
import { WriteNumbering } from './write-numbering.ts';

export type DispatcherOptions = Omit<LinkOptions, 'listener'> & {
  readonly exactlyOnce: boolean;
  /** Maximum operations waiting for capacity or a leader. Further ones fail with `busy`. */
  readonly operationsWaitingMax: number;
  readonly operationsPerBatchMax: number;
};

const REGISTER_TIMEOUT_MS = 2_000;

const READ_PATHS = ['linearizable', 'lease', 'member'] as const;

type Retry = Extract<Decision, { type: 'retry' }>;

/**
 * Collects the operations of one turn of the event loop, sends them to a server in one message, and
 * retries or fails them as `decide` determines.
 */
export class Dispatcher implements Disposable {
  readonly #options: DispatcherOptions;
  readonly #pool: ConnectionPool;
  readonly #link: ServerLink;
  readonly #deadlines = new DeadlineTimer((now) => this.#sweep(now));
  readonly #reads = new OperationQueue();
  readonly #writes = new OperationQueue();
  /** Exactly-once batches with an unknown outcome, to be resent with the same sequence numbers. */
  #resend: Batch[] = [];
  #numbering: WriteNumbering | undefined;
  #registering = false;
  #registerFailures = 0;
  #flushScheduled = false;
  #pauseTimer: NodeJS.Timeout | undefined;
  #lastFailure = '';
  #closed = false;

  constructor(options: DispatcherOptions) {
    this.#options = options;
    this.#pool = options.pool;
    const flush = (): void => {
      this.#schedule();
    };
    this.#link = new ServerLink({
      ...options,
      listener: {
        opened: flush,
        writable: flush,
        completed: (batch) => {
          this.#release(batch);
          this.#flushAfterCallers();
        },
        failed: (batch, failure, session) => {
          this.#handle(batch, failure, session);
        },
        broken: (batches, failure, session) => {
          for (const batch of batches) this.#handle(batch, failure, session);
        },
      },
    });
    options.guard.onChange((message) => {
      this.#onLineageChange(message);
    });
  }

  /** Peer ID of the server that currently receives operations. */
  get server(): string | undefined {
    return this.#link.server;
  }

  /** Queues the operation for this turn's message. The operation is always settled eventually. */
  submit(operation: Operation): void {
    if (this.#closed) {
      fail(operation, new AtomicError('closed', 'the client was closed'));
      return;
    }
    if (this.#waiting() >= this.#options.operationsWaitingMax) {
      const message = `more than ${this.#options.operationsWaitingMax} operations are waiting`;
      fail(operation, new AtomicError('busy', message));
      return;
    }
    (operation.request.kind === GET ? this.#reads : this.#writes).push(operation);
    this.#deadlines.add(operation.deadline);
    this.#schedule();
  }

  /** Fails all queued operations. Used when waiting for a server cannot succeed. */
  failWaiting({ code, message }: AtomicError): void {
    this.#failResends(code, message);
    for (const queue of [this.#reads, this.#writes]) {
      for (const operation of queue.take(queue.size))
        fail(operation, new AtomicError(code, message));
    }
  }

  [Symbol.dispose](): void {
    this.#closed = true;
    this.#deadlines[Symbol.dispose]();
    clearTimeout(this.#pauseTimer);
    for (const operation of this.#outstanding()) {
      const details = { outcome: outcomeNow(operation) };
      fail(operation, new AtomicError('closed', 'the client was closed', details));
    }
    this.#link[Symbol.dispose]();
  }

  /**
   * Handles a change of lineage. The new lineage may lack the latest writes, and because session
   * IDs are derived from the log, this client's session ID may belong to another client there.
   */
  #onLineageChange(message: string): void {
    this.#link.abandon(message);
    this.#numbering = undefined;
    this.#failResends('sessionExpired', message);
  }

  #failResends(code: AtomicErrorCode, message: string): void {
    for (const batch of this.#resend.splice(0)) {
      this.#giveUp(batch, { type: 'giveUp', code, outcome: 'unknown' }, { message, reason: '' });
    }
  }

  #waiting(): number {
    return this.#reads.size + this.#writes.size;
  }

  #schedule(): void {
    if (this.#flushScheduled || this.#closed) return;
    this.#flushScheduled = true;
    setImmediate(this.#flush);
  }

  /**
   * Flushes right after the resolved callers have run, so that their next calls are sent before the
   * event loop polls for I/O. `setImmediate` would run after that.
   */
  #flushAfterCallers(): void {
    if (this.#flushScheduled || this.#closed) return;
    this.#flushScheduled = true;
    queueMicrotask(() => {
      process.nextTick(this.#flush);
    });
  }

  readonly #flush = (): void => {
    this.#flushScheduled = false;
    if (this.#closed || this.#pauseTimer !== undefined) return;
    if (this.#waiting() === 0 && this.#resend.length === 0) return;
    const session = this.#link.session;
    if (session === undefined) {
      this.#link.ensureSession();
      return;
    }
    const capacity = session.capacity();
    if (capacity <= 0) return;
    const batches = this.#takeBatches(capacity);
    if (batches.length === 0) return;
    const now = performance.now();
    session.send(batches, now, this.#numbering?.lowestPending ?? 0);
  };

  #takeBatches(capacity: number): Batch[] {
    const batches = this.#resend.filter((batch) => this.#isAwaited(batch));
    this.#resend = [];
    let left = capacity - batches.reduce((sum, batch) => sum + batch.operations.length, 0);
    const reads = this.#reads.take(Math.max(0, left));
    left -= reads.length;
    this.#addReads(batches, reads);
    if (this.#writes.size > 0 && this.#mayWrite()) {
      const writes = Math.min(left, this.#numbering?.capacity ?? left);
      this.#addBatches(batches, this.#writes.take(Math.max(0, writes)), 'write');
    }
    return batches;
  }

  #addReads(batches: Batch[], reads: Operation[]): void {
    const [first] = reads;
    if (first === undefined) return;
    if (reads.every(({ consistency }) => consistency === first.consistency)) {
      this.#addBatches(batches, reads, first.consistency);
      return;
    }
    for (const path of READ_PATHS) {
      const these = reads.filter(({ consistency }) => consistency === path);
      this.#addBatches(batches, these, path);
    }
  }

  #addBatches(batches: Batch[], operations: Operation[], path: Batch['path']): void {
    const { operationsPerBatchMax } = this.#options;
    for (let from = 0; from < operations.length; from += operationsPerBatchMax) {
      const part =
        operations.length <= operationsPerBatchMax
          ? operations
          : operations.slice(from, from + operationsPerBatchMax);
      const batch: Batch = { operations: part, path, sentAt: 0 };
      const numbering = path === 'write' ? this.#numbering : undefined;
      if (numbering === undefined) batches.push(batch);
      else batches.push({ ...batch, numbers: numbering.take(part.length) });
    }
  }

  /**
   * Returns whether writes can be sent now, and starts the session registration if it is needed.
   */
  #mayWrite(): boolean {
    if (!this.#options.exactlyOnce || this.#numbering !== undefined) return true;
    if (!this.#registering) this.#register();
    return false;
  }

  #register(): void {
    const leader = this.#link.server;
    const session = this.#link.session;
    if (leader === undefined || session === undefined) return;
    this.#registering = true;
    const { group, guard } = this.#options;
    const { atomic } = this.#pool.to(peerAddress(leader));
    const until = { deadline: Date.now() + REGISTER_TIMEOUT_MS };
    const call = atomic.registerSession(
      {},
      callMetadata(group, guard.seen),
      until,
      (error, response?: RegisterSessionResponse) => {
        this.#registering = false;
        if (this.#closed) return;
        const mismatch = checkResponse();
        if (error === null && mismatch !== undefined) {
          this.#handleRegisterFailure(failureOfMismatch(mismatch.message), session);
        } else if (error === null && response !== undefined) {
          this.#registerFailures = 0;
          this.#numbering = new WriteNumbering(response.sessionId);
          this.#schedule();
        } else if (error !== null) {
          this.#handleRegisterFailure(failureOfCall(error), session);
        }
      },
    );
    const checkResponse = guard.listen(call, peerAddress(leader));
  }

  #handleRegisterFailure(failure: Failure, session: Session): void {
    this.#lastFailure = failure.message;
    this.#registerFailures += 1;
    // Registering twice is harmless: the server eventually evicts the unused session.
    const attempt: Attempt = {
      operation: 'numberedWrite',
      failures: this.#registerFailures,
      maybeDone: false,
    };
    const decision = decide(attempt, failure, Math.random());
    if (decision.type === 'retry') {
      this.#retryWhere(decision, failure, session);
      return;
    }
    for (const write of this.#writes.take(this.#writes.size)) {
      const message = `cannot open an exactly-once session: ${failure.message}`;
      fail(write, new AtomicError(decision.code, message, { reason: failure.reason }));
    }
  }

  #handle(batch: Batch, failure: Failure, session: Session): void {
    this.#lastFailure = failure.message;
    if (!this.#isAwaited(batch) || this.#closed) return;
    const attempt = attemptOf(batch);
    const decision = decide(attempt, failure, Math.random());
    const unknown = failure.outcome === 'unknown' && batch.numbers !== undefined;
    for (const operation of batch.operations) {
      operation.sent = false;
      operation.failures = attempt.failures;
      if (unknown) operation.maybeDone = true;
    }
    if (decision.type === 'giveUp') this.#giveUp(batch, decision, failure);
    else {
      this.#requeue(batch, decision);
      this.#retryWhere(decision, failure, session);
    }
  }

  #giveUp(
    batch: Batch,
    { outcome, code }: Extract<Decision, { type: 'giveUp' }>,
    { message, reason }: Pick<Failure, 'message' | 'reason'>,
  ): void {
    this.#release(batch);
    for (const operation of batch.operations) {
      fail(operation, new AtomicError(code, message, { outcome, reason }));
    }
  }

  /**
   * Requeues a failed batch. A batch that may have been applied is resent whole with its sequence
   * numbers. Other batches are rebuilt, because a caller that has timed out in the meantime
   * received `notProposed`, so its operation must not be sent.
   */
  #requeue(batch: Batch, decision: Retry): void {
    if (batch.operations.some((operation) => operation.maybeDone)) {
      this.#resend.push(batch);
      return;
    }
    this.#release(batch);
    const ofThisSession = this.#numbering?.sessionId === batch.numbers?.sessionId;
    if (decision.newSession && ofThisSession) this.#numbering = undefined;
    const queue = batch.path === 'write' ? this.#writes : this.#reads;
    queue.putBack(batch.operations);
  }

  #retryWhere(decision: Retry, failure: Failure, session: Session): void {
    if (decision.afterMs > 0) this.#pause(decision.afterMs);
    switch (decision.at) {
      case 'sameServer':
        break;
      case 'namedLeader':
        this.#link.follow(failure.leader ?? '', session);
        break;
      case 'anyLeader':
        this.#link.leave(session);
        break;
    }
    this.#schedule();
  }

  /** Pauses all sending, because the cause of one batch's backoff also affects the others. */
  #pause(forMs: number): void {
    if (this.#pauseTimer !== undefined) return;
    this.#pauseTimer = setTimeout(() => {
      this.#pauseTimer = undefined;
      this.#schedule();
    }, forMs);
  }

  /**
   * Returns whether any caller still waits for the batch. If not, releases its sequence numbers.
   */
  #isAwaited(batch: Batch): boolean {
    if (batch.operations.some((operation) => !operation.settled)) return true;
    this.#release(batch);
    return false;
  }

  #release(batch: Batch): void {
    const { numbers } = batch;
    if (numbers === undefined || this.#numbering?.sessionId !== numbers.sessionId) return;
    this.#numbering.release(numbers);
    if (this.#writes.size > 0) this.#schedule();
  }

  #sweep(now: number): number {
    let earliest = Infinity;
    for (const operation of this.#outstanding()) {
      if (operation.settled) continue;
      if (operation.deadline > now) earliest = Math.min(earliest, operation.deadline);
      else fail(operation, this.#timeout(operation));
    }
    // Release the sequence numbers of abandoned batches, so that they do not block later writes.
    for (const session of this.#link.sessions) {
      for (const batch of session.pending()) this.#isAwaited(batch);
    }
    if (earliest === Infinity) this.#link.cancelSearch();
    return earliest;
  }

  #timeout(operation: Operation): AtomicError {
    const outcome = outcomeNow(operation);
    const { server } = this.#link;
    const { target, mismatch, lastError } = this.#options.finder;
    const where =
      server === undefined
        ? `no ${target} was found in time`
        : `no response from ${server} in time`;
    const failures =
      server === undefined ? [mismatch, this.#lastFailure, lastError] : [this.#lastFailure];
    const failure = failures.find((text) => text !== '');
    const last = failure === undefined ? '' : `; the last failure was: ${failure}`;
    return new AtomicError('timeout', `${where}${last}`, { outcome });
  }

  *#outstanding(): Iterable<Operation> {
    yield* this.#reads;
    yield* this.#writes;
    for (const batch of this.#resend) yield* batch.operations;
    for (const session of this.#link.sessions) {
      for (const batch of session.pending()) yield* batch.operations;
    }
  }
}

function attemptOf(batch: Batch): Attempt {
  const write = batch.numbers === undefined ? 'write' : 'numberedWrite';
  const failures = Math.max(...batch.operations.map((operation) => operation.failures));
  return {
    operation: batch.path === 'write' ? write : 'read',
    failures: failures + 1,
    maybeDone: batch.operations.some((operation) => operation.maybeDone),
  };
}
