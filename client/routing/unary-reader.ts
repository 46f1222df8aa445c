import { setTimeout as sleep } from 'node:timers/promises';
import { callOnce, type GroupAccess, type UnaryMethod } from '../connection/unary-call.ts';
import { AtomicError, cancelledError, closedError } from '../errors/atomic-error.ts';
import { backoffMs, decide } from './retry.ts';
import type { ServerFinder } from './server-finder.ts';

/** An attempt is repeated after this long, because the server may have become unreachable. */
const ATTEMPT_TIMEOUT_MS = 3_000;

/** Runs unary calls that only read, and retries them at other servers. */
export class UnaryReader implements Disposable {
  readonly #access: GroupAccess;
  readonly #finder: ServerFinder;
  /** One per call in progress. The abort reason is the call's error. */
  readonly #calls = new Set<AbortController>();
  #address: string | undefined;
  #lastFailure = '';
  #closed = false;

  constructor(access: GroupAccess, finder: ServerFinder) {
    this.#access = access;
    this.#finder = finder;
  }

  /** @throws AtomicError with the outcome `notProposed`. */
  async read<Response>(
    method: UnaryMethod<Response>,
    { timeoutMs, signal }: { timeoutMs: number; signal: AbortSignal | undefined },
  ): Promise<Response> {
    if (this.#closed) throw closedError();
    if (signal?.aborted === true) throw cancelledError();
    const call = new AbortController();
    const cancel = (): void => {
      call.abort(cancelledError());
    };
    const timer = setTimeout(() => {
      call.abort(this.#timeoutError());
    }, timeoutMs);
    signal?.addEventListener('abort', cancel);
    this.#calls.add(call);
    try {
      return await this.#retry(method, call.signal);
    } catch (error) {
      call.signal.throwIfAborted();
      throw error;
    } finally {
      this.#calls.delete(call);
      signal?.removeEventListener('abort', cancel);
      clearTimeout(timer);
    }
  }

  /** Fails all calls in progress. */
  failAll(error: AtomicError): void {
    for (const call of this.#calls) call.abort(error);
  }

  [Symbol.dispose](): void {
    this.#closed = true;
    this.failAll(closedError());
  }

  async #retry<Response>(method: UnaryMethod<Response>, signal: AbortSignal): Promise<Response> {
    for (let failures = 1; ; failures++) {
      const address = await this.#findAddress(signal);
      const attempt = { address, timeoutMs: ATTEMPT_TIMEOUT_MS, signal };
      const result = await callOnce(this.#access, method, attempt);
      signal.throwIfAborted();
      this.#address = result.ok ? address : undefined;
      if (result.ok) return result.response;
      const { failure } = result;
      this.#lastFailure = failure.message;
      const decision = decide({ operation: 'read', failures, maybeDone: false }, failure, 0);
      if (decision.type === 'giveUp') {
        throw new AtomicError(decision.code, failure.message, { reason: failure.reason });
      }
      this.#finder.suspect(address);
      await sleep(backoffMs(failures, Math.random()), undefined, { signal });
    }
  }

  async #findAddress(signal: AbortSignal): Promise<string> {
    const last = this.#address;
    if (last !== undefined && this.#access.pool.isConnected(last)) return last;
    const server = await this.#finder.find('leader', signal);
    if (server === undefined || signal.aborted) throw cancelledError();
    return server.address;
  }

  #timeoutError(): AtomicError {
    const { mismatch, lastError } = this.#finder;
    const failure = mismatch || this.#lastFailure || lastError;
    const last = failure === '' ? '' : `; the last failure was: ${failure}`;
    return new AtomicError('timeout', `no server responded in time${last}`);
  }
}
