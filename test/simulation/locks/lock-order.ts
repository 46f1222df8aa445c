import { claimOf, type LockRequest } from '../../../common/counters/locks.ts';
import { STILL_WAITING } from '../../../common/counters/results.ts';
import { decodeRows } from '../../../common/counters/row-reader.ts';
import type { Rows } from '../../../common/counters/rows.ts';
import type { LinkService, LockCall } from '../../../common/counters/service.ts';
import type { BatchPacer } from '../../../server/atomic/service/batch-pacer.ts';
import { WriteBatcher } from '../../../server/atomic/service/writes.ts';
import type { Clock } from '../../../server/raft/index.ts';
import type { Verifier } from '../checkers/verifier.ts';
import { check } from '../checkers/violation.ts';
import { describe } from '../clients/write-identity.ts';
import { placeIn, placeOf, type Place } from '../model/place.ts';
import { patch, replaced } from '../mutants/bug.ts';

/** The documented times for which a waiter without a call blocks others, and keeps its rank. */
const PRESENT_MS = 500;
const RANK_MS = 30_000;

/** A token that has called this server. Calls are numbered in order of arrival. */
type Token = {
  readonly keyspace: string;
  readonly request: LockRequest;
  /** Its place in the queue is not before this call. */
  readonly firstCall: number;
  /** Its place in the queue is not after this call. */
  rank: number;
  /** When a call has last confirmed `rank`. */
  rankedAt: number;
  presentUntil: number;
  /** Whether the leader has proposed an unlock or a possible grant, after which its rank is unknown. */
  hasHadTurn: boolean;
  readonly open: Set<LockCall>;
  /** The open calls that are known to be in the queue. */
  readonly queued: Set<LockCall>;
};

/** A request that succeeds if the lock's key then has at most the value `max`. */
type Attempt = { readonly token: string; readonly lock: Place; readonly max: number };

/** The pacer is the only part of its batcher that a service exposes. */
const ORDERS = new WeakMap<BatchPacer, LockOrder>();

/**
 * Shows each `LockOrder` the writes that its service accepts, until the returned function is called. The
 * log would show them too late, because callers arrive and cancel while an entry is formed.
 */
export function observeProposals(): () => void {
  const real = Object.getOwnPropertyDescriptors(WriteBatcher.prototype);
  return patch(WriteBatcher.prototype, {
    add(keyspace, call, load) {
      ORDERS.get(this.pacer)?.proposed(keyspace, call.batch.rows);
      real.add.value?.call(this, keyspace, call, load);
    },
  });
}

/**
 * Checks that one server proposes no grant that overtakes a waiter, and none for a token without a call.
 * It follows the calls and the proposals, and does not read the server's queues.
 */
export class LockOrder {
  readonly #clock: Clock;
  readonly #verifier: Verifier;
  /** The tokens of waiting callers are unique in the whole run. */
  readonly #tokens = new Map<string, Token>();
  #calls = 0;

  constructor(clock: Clock, verifier: Verifier) {
    this.#clock = clock;
    this.#verifier = verifier;
  }

  watch({ pacer }: { readonly pacer: BatchPacer }): void {
    ORDERS.set(pacer, this);
  }

  audited(local: LinkService, keyspace: string): LinkService {
    return replaced(local, { lock: (call) => this.#lock(local, keyspace, call) });
  }

  leaderStopped(): void {
    for (const token of this.#tokens.values()) {
      token.rank = Infinity;
      token.presentUntil = 0;
      token.queued.clear();
    }
  }

  proposed(keyspace: string, encoded: Rows): void {
    if (this.#tokens.size === 0) return;
    const rows = decodeRows(encoded);
    for (const [at, { type, key }] of rows.entries()) {
      const token = this.#tokens.get(`${key}`);
      const hold = rows[at + 1];
      if (type === 'settle' && token !== undefined) token.hasHadTurn = true;
      if (type !== 'lock' || hold?.type !== 'hold') continue;
      const maySucceed = hold.amount <= hold.max;
      if (token !== undefined) this.#proposedFor(token, maySucceed);
      if (maySucceed)
        this.attempted(keyspace, { token: `${key}`, lock: placeOf(hold), max: Number(hold.max) });
    }
  }

  /** Checks that an attempt leaves room for all waiters that have arrived before it. */
  attempted(keyspace: string, attempt: Attempt): void {
    const arrival = this.#tokens.get(attempt.token)?.firstCall ?? Infinity;
    const ahead = [...this.#tokens.values()]
      .filter((token) => token.keyspace === keyspace && token.rank < arrival && this.#waits(token))
      .map(({ request }) => request)
      .filter(({ database, name }) => placeIn(database, name) === attempt.lock);
    const claims = ahead.map(({ permits }) => claimOf(permits));
    const total = claims.reduce((sum, { amount }) => sum + amount, attempt.max);
    this.#verifier.tryVerify(() => {
      check(
        claims.every(({ max }) => total <= max),
        'lock order',
        () => `${describe(attempt)} overtakes ${describe(ahead)}`,
      );
    });
  }

  #lock(local: LinkService, keyspace: string, call: LockCall): void {
    const number = ++this.#calls;
    const token = this.#tokenOf(keyspace, call.request);
    const end = (continues: boolean): void => {
      token.open.delete(call);
      const wasQueued = token.queued.delete(call);
      token.presentUntil = wasQueued && continues ? this.#clock.now() + PRESENT_MS : 0;
    };
    if (this.#clock.now() - token.rankedAt >= RANK_MS) token.rank = Infinity;
    token.open.add(call);
    token.queued.add(call);
    local.lock({
      ...call,
      succeeded: (result, position) => {
        end(result.status === STILL_WAITING);
        call.succeeded(result, position);
      },
      failed: (failure) => {
        end(false);
        call.failed(failure);
      },
    });
    if (!token.queued.has(call)) return;
    token.rank = Math.min(token.rank, number);
    token.rankedAt = this.#clock.now();
  }

  #tokenOf(keyspace: string, request: LockRequest): Token {
    const token: Token = this.#tokens.get(request.token) ?? {
      keyspace,
      request,
      firstCall: this.#calls,
      rank: Infinity,
      rankedAt: 0,
      presentUntil: 0,
      hasHadTurn: false,
      open: new Set(),
      queued: new Set(),
    };
    this.#tokens.set(request.token, token);
    return token;
  }

  #proposedFor(token: Token, maySucceed: boolean): void {
    token.hasHadTurn ||= maySucceed;
    token.presentUntil = 0;
    token.queued.clear();
    this.#verifier.tryVerify(() => {
      check(
        [...token.open].some(({ signal }) => !signal.aborted),
        'absent waiters',
        () => `a grant is proposed for ${describe(token.request)}, which has no call`,
      );
    });
  }

  #waits({ hasHadTurn, presentUntil, queued }: Token): boolean {
    if (hasHadTurn) return false;
    return presentUntil > this.#clock.now() || [...queued].some(({ signal }) => !signal.aborted);
  }
}
