import { performance } from 'node:perf_hooks';
import process from 'node:process';
import { AtomicError, closedError, type AtomicErrorCode } from '../errors/atomic-error.ts';
import { decide, type Attempt, type Decision, type Failure } from '../routing/retry.ts';
import type { Server } from '../routing/server-query.ts';
import { batchesOf, type Batch } from './batch.ts';
import type { Call } from './call.ts';
import { CallQueue, type Budget } from './call-queue.ts';
import { DeadlineTimer } from './deadline-timer.ts';
import { ServerLink, type LinkOptions } from './server-link.ts';
import { MESSAGE_BYTES, type Session } from './session.ts';
import { WriteSession } from './write-session.ts';

export type DispatcherOptions = Omit<LinkOptions, 'listener'> & {
  readonly exactlyOnce: boolean;
  /** Maximum calls waiting for capacity or a server. Further ones fail with `busy`. */
  readonly operationsWaitingMax: number;
  readonly operationsPerBatchMax: number;
};

type Retry = Extract<Decision, { type: 'retry' }>;

/**
 * Collects the calls of one turn of the event loop, sends them to a server in one message, and
 * retries or fails them as `decide` determines.
 */
export class Dispatcher {
  readonly #options: DispatcherOptions;
  readonly #link: ServerLink;
  readonly #writeSession: WriteSession;
  readonly #deadlines = new DeadlineTimer((now) => this.#sweep(now));
  readonly #reads = new CallQueue();
  readonly #writes = new CallQueue();
  /** Deduplicated batches with an unknown outcome, to be resent unchanged. */
  #resend: Batch[] = [];
  #flushScheduled = false;
  #pauseTimer: NodeJS.Timeout | undefined;
  #lastFailure: Failure | undefined;
  #closed = false;

  constructor(options: DispatcherOptions) {
    this.#options = options;
    this.#writeSession = new WriteSession(options);
    this.#link = new ServerLink({
      ...options,
      listener: {
        writable: () => {
          this.#schedule();
        },
        completed: (batch) => {
          this.#lastFailure = undefined;
          this.#writeSession.release(batch);
          this.#flushAfterCallers();
        },
        failed: (batch, failure, session) => {
          this.#handle(batch, failure, session);
        },
        hasWork: () => this.#hasWork(),
        idle: () => {
          this.#deadlines.clear();
        },
      },
    });
    options.guard.onChange((message) => {
      this.#onLineageChange(message);
    });
  }

  /** The server that currently receives calls. */
  get server(): Server | undefined {
    return this.#link.server;
  }

  /** Queues the call for this turn's message. The call is always settled eventually. */
  submit(call: Call): void {
    if (this.#closed) {
      call.fail(closedError());
      return;
    }
    const { operationsWaitingMax } = this.#options;
    if (this.#waiting() >= operationsWaitingMax) {
      const cause = `more than ${operationsWaitingMax} operations are waiting`;
      const remedy = 'make fewer concurrent calls or raise operationsWaitingMax';
      call.fail(new AtomicError('busy', `${cause}; ${remedy}`));
      return;
    }
    (call.request.path === 'write' ? this.#writes : this.#reads).push(call);
    this.#deadlines.add(call.deadline);
    this.#schedule();
  }

  /** Fails all queued calls. Used when waiting for a server cannot succeed. */
  failWaiting({ code, message }: AtomicError): void {
    this.#failResends(code, message);
    for (const call of [...this.#reads.takeAll(), ...this.#writes.takeAll()]) {
      call.fail(new AtomicError(code, message));
    }
  }

  /** Fails the calls in progress at once, and then releases the exactly-once session. */
  async close(): Promise<void> {
    this.#closed = true;
    this.#deadlines.clear();
    clearTimeout(this.#pauseTimer);
    for (const call of this.#outstanding()) call.fail(closedError(call.outcome));
    const { server } = this.#link;
    this.#link[Symbol.dispose]();
    if (server !== undefined) await this.#writeSession.close(server.address);
  }

  /**
   * Handles a change of lineage. The new lineage may lack the latest writes, and because session
   * IDs are derived from the log, this client's session ID may belong to another client there.
   */
  #onLineageChange(message: string): void {
    this.#link.abandon(message);
    this.#writeSession.forget();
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

  #hasWork(): boolean {
    return this.#waiting() > 0 || this.#resend.length > 0;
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
    while (this.#hasWork()) {
      const now = performance.now();
      const session = this.#link.acquire(now);
      if (session === undefined) return;
      const batches = this.#takeBatches(session);
      if (batches.length === 0) return;
      const { guard, positions } = this.#options;
      const lowestPending = this.#writeSession.numbering?.lowestPending ?? 0;
      const position = positions.textFor(guard.seen.lineage);
      session.send(batches, { now, lowestPending, position });
    }
  };

  /** Returns the batches of the next message. */
  #takeBatches(session: Session): Batch[] {
    const budget = { operations: session.capacity(), bytes: MESSAGE_BYTES };
    const resends = this.#takeResends(budget);
    const reads = batchesOf(
      this.#reads.take(budget).sort(byPath),
      this.#options.operationsPerBatchMax,
    );
    return resends.concat(reads, this.#takeWrites(budget, session));
  }

  #takeResends(budget: Budget): Batch[] {
    this.#resend.sort((one, other) => one.first.serial - other.first.serial);
    const batches: Batch[] = [];
    while (budget.operations > 0 && budget.bytes > 0) {
      const batch = this.#resend.shift();
      if (batch === undefined) break;
      if (!this.#isAwaited(batch)) continue;
      batches.push(batch);
      budget.operations -= batch.operations.length;
      for (const { bytes } of batch.calls) budget.bytes -= bytes;
    }
    return batches;
  }

  #takeWrites(budget: Budget, session: Session): Batch[] {
    if (this.#writes.size === 0) return [];
    const { numbering } = this.#writeSession;
    if (numbering !== undefined) {
      budget.operations = Math.min(budget.operations, numbering.capacity);
    } else if (this.#options.exactlyOnce) {
      void this.#register(session);
      return [];
    }
    const batches = batchesOf(this.#writes.take(budget), this.#options.operationsPerBatchMax);
    for (const batch of batches) batch.numbers = numbering?.take(batch.operations.length);
    return batches;
  }

  async #register(session: Session): Promise<void> {
    if (this.#writeSession.isRegistering) return;
    const failure = await this.#writeSession.register(session.address, session.abandoned);
    if (this.#closed) return;
    this.#schedule();
    if (failure === undefined || session.abandoned.aborted) return;
    this.#lastFailure = failure;
    // Registering twice is harmless: the server eventually evicts the unused session.
    const { failures } = this.#writeSession;
    const attempt: Attempt = { operation: 'numberedWrite', failures, maybeDone: false };
    const decision = decide(attempt, failure, Math.random());
    if (decision.type === 'retry') {
      this.#retryWhere(decision, failure, session);
      return;
    }
    for (const write of this.#writes.takeAll()) {
      const message = `cannot open an exactly-once session: ${failure.message}`;
      write.fail(new AtomicError(decision.code, message, { reason: failure.reason }));
    }
  }

  #handle(batch: Batch, failure: Failure, session: Session): void {
    this.#lastFailure = failure;
    this.#schedule();
    if (!this.#isAwaited(batch) || this.#closed) return;
    const attempt = attemptOf(batch);
    const decision = decide(attempt, failure, Math.random());
    const isInDoubt = failure.outcome === 'unknown' && batch.isDeduplicated;
    for (const call of batch.calls) {
      call.sent = false;
      call.failures = attempt.failures;
      if (isInDoubt) call.maybeDone = true;
    }
    if (decision.type === 'giveUp') {
      this.#giveUp(batch, decision, failure);
    } else {
      this.#requeue(batch, decision);
      this.#retryWhere(decision, failure, session);
    }
  }

  #giveUp(
    batch: Batch,
    { outcome, code }: Extract<Decision, { type: 'giveUp' }>,
    { message, reason }: Pick<Failure, 'message' | 'reason'>,
  ): void {
    this.#writeSession.release(batch);
    for (const call of batch.calls) call.fail(new AtomicError(code, message, { outcome, reason }));
  }

  /**
   * Requeues a failed batch. A batch that may have been applied is resent whole with its sequence
   * numbers. Other batches are rebuilt, because a caller that has timed out in the meantime
   * received `notProposed`, so its operation must not be sent.
   */
  #requeue(batch: Batch, decision: Retry): void {
    if (batch.first.maybeDone) {
      this.#resend.push(batch);
      return;
    }
    this.#writeSession.release(batch);
    if (decision.newSession && this.#writeSession.owns(batch)) this.#writeSession.forget();
    (batch.path === 'write' ? this.#writes : this.#reads).putBack(batch.calls);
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
  }

  /** Pauses all sending, because the cause of one batch's backoff also affects the others. */
  #pause(forMs: number): void {
    if (this.#pauseTimer !== undefined) return;
    this.#pauseTimer = setTimeout(() => {
      this.#pauseTimer = undefined;
      this.#schedule();
    }, forMs);
  }

  /** Returns whether any caller still waits for the batch. If not, releases its numbers. */
  #isAwaited(batch: Batch): boolean {
    if (batch.isAwaited) return true;
    this.#writeSession.release(batch);
    return false;
  }

  #sweep(now: number): number {
    let earliest = Infinity;
    for (const call of this.#outstanding()) {
      if (call.settled) continue;
      if (call.deadline > now) earliest = Math.min(earliest, call.deadline);
      else call.fail(this.#timeout(call));
    }
    this.#reads.prune();
    this.#writes.prune();
    // Release the sequence numbers of abandoned batches, so that they do not block later writes.
    this.#resend = this.#resend.filter((batch) => this.#isAwaited(batch));
    for (const batch of this.#link.pending()) this.#isAwaited(batch);
    if (earliest === Infinity) this.#link.cancelSearch();
    else this.#schedule();
    return earliest;
  }

  #timeout({ outcome, sent }: Call): AtomicError {
    const { server } = this.#link;
    const { message = '', reason } = this.#lastFailure ?? {};
    if (server !== undefined && !sent && reason === 'ENOSPC') {
      const text = `writes were rejected with RESOURCE_EXHAUSTED until the timeout: ${message}`;
      return new AtomicError('timeout', text, { outcome, reason });
    }
    const { mismatch, lastError } = this.#options.finder;
    const where =
      server === undefined
        ? 'no leader was found in time'
        : `no response from ${server.address} in time`;
    const failures = server === undefined ? [mismatch, message, lastError] : [message];
    const failure = failures.find((text) => text !== '');
    const last = failure === undefined ? '' : `; the last failure was: ${failure}`;
    return new AtomicError('timeout', `${where}${last}`, { outcome });
  }

  *#outstanding(): Iterable<Call> {
    yield* this.#reads;
    yield* this.#writes;
    for (const batch of this.#resend) yield* batch.calls;
    for (const batch of this.#link.pending()) yield* batch.calls;
  }
}

function byPath({ request: one }: Call, { request: other }: Call): number {
  return one.path === other.path ? 0 : one.path.localeCompare(other.path);
}

function attemptOf(batch: Batch): Attempt {
  const write = batch.isDeduplicated ? 'numberedWrite' : 'write';
  let failures = 0;
  for (const call of batch.calls) failures = Math.max(failures, call.failures);
  return {
    operation: batch.path === 'write' ? write : 'read',
    failures: failures + 1,
    maybeDone: batch.first.maybeDone,
    hasRequestId: batch.first.request.requestId !== '',
  };
}
