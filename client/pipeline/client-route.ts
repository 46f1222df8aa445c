import { SLOW_GROUP, type Failure } from '../../common/counters/failure.ts';
import type { Call, CounterService, LinkService } from '../../common/counters/service.ts';
import type { CommitPosition } from '../../common/model/commit-position.ts';
import { BARRIER_ROWS, type PendingCall } from '../../common/session/batch.ts';
import type { Route, RoutedBatch } from '../../common/session/route.ts';
import { Sender } from '../../common/session/sender.ts';
import { MESSAGE_BYTES } from '../../common/session/stream.ts';
import { CLIENT_WINDOW } from '../../common/session/window.ts';
import { clientFailure, withClientAdvice } from '../errors/failure.ts';
import type { Server } from '../routing/server-query.ts';
import { ServerLink, type LinkOptions } from './server-link.ts';
import { TurnClock } from './turn-clock.ts';

export type ClientRouteOptions = Omit<LinkOptions, 'clock' | 'sender'> & {
  readonly operationsInFlightMax: number;
  /** Maximum operations waiting for capacity or a server. Further calls fail with `busy`. */
  readonly operationsWaitingMax: number;
  readonly operationsPerBatchMax: number;
  /** Calls that wait for a server do not keep the process alive. A caller who waits needs a timer. */
  readonly isBackground?: boolean;
};

/** Limits how long closing the client waits. The servers eventually evict an unreleased session. */
const RELEASE_TIMEOUT_MS = 1_000;
/** Longer than the pause between retries, so a failure that persists is never older. */
const RECENT_FAILURE_MS = 2_000;
const PROBE_TIMEOUT_MS = 1_000;

const CLOSED = clientFailure('closed', 'the client was closed');
export const CANCELLED = clientFailure('cancelled', 'the caller cancelled the call');

/** The route of a client's sender: to one server at a time, which a `ServerLink` finds. */
export class ClientRoute implements Route {
  readonly sender: Sender;
  readonly #options: ClientRouteOptions;
  readonly #clock: TurnClock;
  readonly #link: ServerLink;
  /** The cause of the latest retry. Calls that wait behind it have no failure of their own. */
  #lastFailure: Failure | undefined;
  #lastFailureAt = 0;
  #isClosed = false;

  constructor(options: ClientRouteOptions) {
    const clock = (this.#clock = new TurnClock(options.isBackground));
    const sender = new Sender({
      clock,
      route: this,
      role: 'client',
      window: options.exactlyOnce ? CLIENT_WINDOW : undefined,
      random: Math.random,
      lanes: {
        operationsMax: Math.min(options.operationsPerBatchMax, options.operationsInFlightMax),
        // A message can exceed its size by one batch.
        bytesMax: MESSAGE_BYTES / 2,
        inFlightMax: Infinity,
        marginMs: 0,
        createPacer: (release) => clock.pacer(release),
      },
    });
    this.sender = sender;
    this.#options = options;
    this.#link = new ServerLink({ ...options, clock, sender });
    // The new lineage may lack the session, and the writes that are in doubt.
    options.guard.onChange((message) => {
      this.#link.abandon(message);
      sender.forgetSession();
      const failure = clientFailure('sessionExpired', message);
      sender.cancelWhere(failure, ({ mayBeApplied }) => mayBeApplied);
    });
  }

  /** The server that currently receives calls. */
  get server(): Server | undefined {
    return this.#link.server;
  }

  /** Whether a server of the group has ever responded. */
  get hasConnected(): boolean {
    return this.#link.hasConnected;
  }

  /** Returns why a new call must fail at once, if it must. */
  check(signal: AbortSignal | undefined, mayExceedLimit = false): Failure | undefined {
    if (signal?.aborted === true) return CANCELLED;
    if (this.#isClosed) return CLOSED;
    const { operationsWaitingMax } = this.#options;
    const { forming, held } = this.sender.operations;
    if (mayExceedLimit || forming + held < operationsWaitingMax) return undefined;
    const cause = `more than ${operationsWaitingMax} operations are waiting`;
    const remedy = 'make fewer concurrent calls or raise operationsWaitingMax';
    return clientFailure('busy', `${cause}; ${remedy}`);
  }

  /** Cancels `call` when `signal` aborts. Returns a function that stops watching. */
  watch(call: PendingCall | undefined, signal: AbortSignal): () => void {
    const cancel = (): void => {
      if (call !== undefined) this.sender.cancel(call, CANCELLED);
    };
    signal.addEventListener('abort', cancel);
    return () => {
      signal.removeEventListener('abort', cancel);
    };
  }

  /** Asks a server for the leader. If that does not end the outage, a read shows whether it has ended. */
  async probe(address: string): Promise<void> {
    const { finder, outage } = this.#options;
    if ((await finder.verify(address)) === undefined || !outage.isKnown) return;
    await new Promise((done) => {
      const deadline = this.#clock.now() + PROBE_TIMEOUT_MS;
      const call = { deadline, succeeded: done, failed: done };
      this.sender.enqueue({ ...call, path: 'linearizable', rows: BARRIER_ROWS });
    });
  }

  /** Fails the calls in progress at once, and then makes one attempt to release the session. */
  async close(): Promise<void> {
    const { sender } = this;
    const { sessionId } = sender;
    this.#isClosed = true;
    sender.cancelWhere(CLOSED, () => true);
    if (sessionId !== undefined && this.#link.isConnected) {
      await new Promise<unknown>((resolve) => {
        const deadline = this.#clock.now() + RELEASE_TIMEOUT_MS;
        const call: Call<void> = { deadline, succeeded: resolve, failed: resolve };
        sender.closeSession({ ...call, sessionId });
      });
    }
    sender.close(CLOSED);
    this.#link[Symbol.dispose]();
  }

  linkFor({ operations }: RoutedBatch): LinkService | undefined {
    const stream = this.#link.acquire();
    if (stream === undefined || stream.isBlocked) return undefined;
    const fits = stream.operations + operations <= this.#options.operationsInFlightMax;
    return fits || stream.operations === 0 ? stream : undefined;
  }

  redirect(link: CounterService, failure: Failure): boolean {
    this.#lastFailure = failure;
    this.#lastFailureAt = this.#clock.now();
    if (this.#isClosed) this.sender.close(CLOSED);
    if (this.#isClosed || failure.code === 'exhausted') return false;
    this.#link.leave(link, failure.leader);
    // The search for a server has its own backoff, so it starts at once after a broken stream.
    return failure.leader !== undefined || failure.reason === 'EHOSTUNREACH';
  }

  timeout(batch: RoutedBatch): Failure {
    const { lastFailure = this.#lastFailure } = batch;
    const rejection = this.#tlsFailure() ?? this.#rejectionUntilTimeout(batch, lastFailure);
    if (rejection !== undefined) return rejection;
    const { server } = this.#link;
    const message = lastFailure === undefined ? '' : withClientAdvice(lastFailure);
    const { mismatch, lastError } = this.#options.finder;
    const where =
      server === undefined
        ? 'no leader was found in time'
        : `no response from ${server.address} in time`;
    const failures = server === undefined ? [mismatch, message, lastError] : [message];
    const failure = failures.find((text) => text !== '');
    const last = failure === undefined ? '' : `; the last failure was: ${failure}`;
    if (batch.state === 'held' && batch.failures === 0 && this.sender.operations.sent > 0)
      return clientFailure(
        'timeout',
        `too little time was left after earlier calls (${SLOW_GROUP})`,
      );
    return clientFailure('timeout', `${where}${last}`);
  }

  tick(): void {
    if (this.sender.isIdle) this.#link.cancelSearch();
  }

  beforeResult(_position?: CommitPosition, failure?: Failure): void {
    this.#options.outage.recordResult(failure);
    this.#lastFailure = undefined;
  }

  #tlsFailure(): Failure | undefined {
    const cause = this.#link.server === undefined ? this.#options.tlsFaults.cause : undefined;
    return cause === undefined ? undefined : clientFailure('tlsFailed', cause);
  }

  /** Returns the failure of a batch that has timed out because the group accepts no writes. */
  #rejectionUntilTimeout(
    { state, isRead }: RoutedBatch,
    lastFailure: Failure | undefined,
  ): Failure | undefined {
    if (state === 'sent' || lastFailure === undefined) return undefined;
    const { reason, message } = lastFailure;
    if (reason === 'ENOSPC' && this.#link.server !== undefined) {
      const text = `writes were rejected with RESOURCE_EXHAUSTED until the timeout: ${message}`;
      return { ...clientFailure('timeout', text), reason };
    }
    // The client leaves a read-only server and finds it again, so it often has none at the timeout.
    const isRecent = this.#clock.now() - this.#lastFailureAt < RECENT_FAILURE_MS;
    if (reason !== 'EREADONLY' || isRead || !isRecent) return undefined;
    return clientFailure('timeout', `writes were rejected until the timeout: ${message}`);
  }
}
