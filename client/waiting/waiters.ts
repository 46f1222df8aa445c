import { performance } from 'node:perf_hooks';
import { checkCallOptions, NO_OPTIONS, OPTION_NAMES } from '../api/arguments.ts';
import type { CallOptions } from '../api/call-types.ts';
import { checkNames } from '../api/option-names.ts';
import { AtomicError, OutageError } from '../errors/atomic-error.ts';

/** A call in a queue. `resolve` and `reject` remove it, and have no effect once it has left. */
export type Waiter<Value, Request> = {
  readonly request: Request;
  /** The number of calls that have arrived before it. */
  readonly rank: number;
  /** Its own timeout, if it has one. */
  readonly timeoutMs: number | undefined;
  readonly arrivedAt: number;
  readonly resolve: (value: Value) => void;
  readonly reject: (error: unknown) => void;
};

/** The calls that wait in the client for one thing, in order of arrival. Each can give up alone. */
export class Waiters<Value, Request = undefined> {
  readonly #subject: string;
  readonly #onGiveUp: ((waiter: Waiter<Value, Request>) => void) | undefined;
  readonly #waiters = new Set<Waiter<Value, Request>>();
  #arrivals = 0;

  /**
   * @param subject - what the calls wait for, in error messages.
   * @param onGiveUp - called after a call has left because of its timeout or its signal.
   */
  constructor(subject: string, onGiveUp?: (waiter: Waiter<Value, Request>) => void) {
    this.#subject = subject;
    this.#onGiveUp = onGiveUp;
  }

  get size(): number {
    return this.#waiters.size;
  }

  /** The rank of the next call. */
  get arrivals(): number {
    return this.#arrivals;
  }

  has(waiter: Waiter<Value, Request>): boolean {
    return this.#waiters.has(waiter);
  }

  [Symbol.iterator](): IterableIterator<Waiter<Value, Request>> {
    return this.#waiters.values();
  }

  /** Adds a call whose options have passed `rejectionOf`. The owner limits their number. */
  add(request: Request, { timeoutMs, signal }: CallOptions): Promise<Value> {
    const { promise, resolve, reject } = Promise.withResolvers<Value>();
    const leave = (): void => {
      this.#waiters.delete(waiter);
      clearTimeout(timer);
      signal?.removeEventListener('abort', giveUp);
    };
    const giveUp = (): void => {
      waiter.reject(signal?.aborted === true ? cancelledError() : this.#timeoutError());
      this.#onGiveUp?.(waiter);
    };
    const waiter: Waiter<Value, Request> = {
      request,
      rank: this.#arrivals++,
      timeoutMs,
      arrivedAt: performance.now(),
      resolve: (value) => {
        leave();
        resolve(value);
      },
      reject: (error) => {
        leave();
        reject(error);
      },
    };
    const timer = timeoutMs === undefined ? undefined : setTimeout(giveUp, timeoutMs);
    signal?.addEventListener('abort', giveUp);
    this.#waiters.add(waiter);
    return promise;
  }

  /**
   * Passes the error of a shared write to the calls whose rank is below `arrivals`. A call with its
   * own timeout outlasts the write's, unless it has arrived in an outage that was already longer.
   */
  fail(error: unknown, arrivals = this.#arrivals): void {
    const isTimeout = error instanceof AtomicError && error.code === 'timeout';
    const outageSince = error instanceof OutageError ? error.since : Infinity;
    for (const { rank, timeoutMs, arrivedAt, reject } of this.#waiters) {
      const outlasts = isTimeout && timeoutMs !== undefined && arrivedAt - outageSince <= timeoutMs;
      if (rank < arrivals && !outlasts) reject(error);
    }
  }

  #timeoutError(): AtomicError {
    const cause = `the group did not provide ${this.#subject} in time`;
    return new AtomicError('timeout', `${cause}; check the servers or raise timeoutMs`);
  }
}

/** Returns the error of a call whose options are invalid, or whose signal has aborted. */
export function rejectionOf(options: CallOptions): AtomicError | undefined {
  if (options === NO_OPTIONS) return undefined;
  try {
    checkNames('options', options, OPTION_NAMES.call);
    checkCallOptions(options);
  } catch (error) {
    if (error instanceof AtomicError) return error;
    throw error;
  }
  return options.signal?.aborted === true ? cancelledError() : undefined;
}

/** Returns the error of a call that finds `count` others waiting for `subject`. */
export function busyError(count: number, subject: string): AtomicError {
  const cause = `${count} calls are waiting for ${subject}`;
  return new AtomicError('busy', `${cause}; make fewer at once or raise operationsWaitingMax`);
}

function cancelledError(): AtomicError {
  return new AtomicError('cancelled', 'the caller cancelled the call');
}
