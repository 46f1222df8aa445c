import { arrivalAt } from '../../../common/counters/arrivals.ts';
import type { EntryId } from '../../../common/model/ids.ts';
import { claimOf, permitsOf, type LockRequest } from '../../../common/counters/locks.ts';
import type { RowOperation } from '../../../common/counters/operation.ts';
import { NOT_APPLIED, STILL_WAITING } from '../../../common/counters/results.ts';
import { decodeRows } from '../../../common/counters/row-reader.ts';
import type { Rows } from '../../../common/counters/rows.ts';
import type { LinkService, LockCall, WriteCall } from '../../../common/counters/service.ts';
import type { BatchPacer } from '../../../server/atomic/service/writes/batch-pacer.ts';
import { LockQueue } from '../../../server/atomic/service/locks/waiters.ts';
import { WriteBatcher } from '../../../server/atomic/service/writes/writes.ts';
import type { AtomicStateMachine } from '../../../server/atomic/state-machine.ts';
import type { Clock } from '../../../server/raft/index.ts';
import type { Verifier } from '../checkers/verifier.ts';
import { check } from '../checkers/violation.ts';
import { describe } from '../clients/write-identity.ts';
import { databaseAt, placeIn, placeOf, type Place } from '../model/place.ts';
import { patch, replaced } from '../mutants/bug.ts';

/** The documented times for which a waiter without a call blocks others, and keeps its rank. */
const PRESENT_MS = 500;
const RANK_MS = 30_000;
/** A tick can fall on the very end of a presence. */
const ROUNDING_MS = 0.001;

type Dependencies = {
  readonly clock: Clock;
  readonly verifier: Verifier;
  readonly machine: AtomicStateMachine;
  /** Called for each copy of an unlock that the server receives. */
  readonly onUnlock: (keyspace: string, token: string) => void;
};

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
  /** Whether it may have been unlocked or granted, after which its rank is unknown. */
  hasHadTurn: boolean;
  /** The number of its proposals that may succeed, and have no result yet. */
  undecided: number;
  readonly open: Set<LockCall>;
  /** The open calls that are known to be in the queue. */
  readonly queued: Set<LockCall>;
};

/** A request that succeeds if the lock's key then has at most the value `max`. */
type Attempt = { readonly token: string; readonly lock: Place; readonly max: number };

/** The pacer is the only part of its batcher that a service exposes. */
const ORDERS = new Map<BatchPacer, LockOrder>();

/**
 * Shows each `LockOrder` the writes that its service accepts, until the returned function is called. The
 * log would show them too late, because callers arrive and cancel while an entry is formed.
 */
export function observeProposals(): () => void {
  const real = Object.getOwnPropertyDescriptors(WriteBatcher.prototype);
  const realQueue = Object.getOwnPropertyDescriptors(LockQueue.prototype);
  // The unit tests check when a queue may do this.
  const restoreQueues = patch(LockQueue.prototype, {
    skipIdleWaiters() {
      const tokens = Array.from(this.waiters, ({ request }) => request.token);
      for (const order of ORDERS.values()) order.skipped(tokens);
      realQueue.skipIdleWaiters.value?.call(this);
    },
  });
  const restoreBatchers = patch(WriteBatcher.prototype, {
    add(keyspace, call, load, mayLock) {
      const observed = ORDERS.get(this.pacer)?.proposed(keyspace, call) ?? call;
      real.add.value?.call(this, keyspace, observed, load, mayLock);
    },
  });
  return () => {
    restoreBatchers();
    restoreQueues();
    ORDERS.clear();
  };
}

/**
 * Checks that one server proposes no grant that overtakes a waiter, and none for a token without a call.
 * It follows the calls and the proposals, and does not read the server's queues.
 */
export class LockOrder {
  readonly #deps: Dependencies;
  /** The tokens of waiting callers are unique in the whole run. */
  readonly #tokens = new Map<string, Token>();
  #calls = 0;

  constructor(deps: Dependencies) {
    this.#deps = deps;
  }

  watch({ pacer }: { readonly pacer: BatchPacer }): void {
    ORDERS.set(pacer, this);
  }

  audited(local: LinkService, keyspace: string): LinkService {
    return replaced(local, {
      lock: (call) => this.#lock(local, keyspace, call),
      write: (call) => {
        this.received(keyspace, call.batch.rows);
        local.write(call);
      },
    });
  }

  leaderStopped(): void {
    for (const token of this.#tokens.values()) {
      token.rank = Infinity;
      token.presentUntil = 0;
      token.queued.clear();
    }
  }

  /** A free lock has waited too long for these tokens' next calls. */
  skipped(names: readonly string[]): void {
    for (const token of names.flatMap((name) => this.#tokens.get(name) ?? [])) {
      this.#setPresent(token, false);
    }
  }

  /** Call it before the server handles the rows of a write or of a procedure. */
  received(keyspace: string, encoded: Rows): void {
    if (encoded.count < 2) return;
    const rows = decodeRows(encoded);
    for (const { request } of locksIn(rows)) {
      if (request.keepsPlace) this.#arrive(keyspace, request);
    }
    for (const { key } of rows.filter(({ type }) => type === 'settle')) {
      const token = this.#tokens.get(`${key}`);
      if (token !== undefined) token.hasHadTurn = true;
      this.#deps.onUnlock(keyspace, `${key}`);
    }
  }

  /** Checks a write, and returns a call that also observes its results. */
  proposed(keyspace: string, call: WriteCall): WriteCall {
    if (this.#tokens.size === 0) return call;
    const listeners: ((statuses?: Uint8Array) => void)[] = [];
    for (const { at, request, hold } of locksIn(decodeRows(call.batch.rows))) {
      const maySucceed = hold.amount <= hold.max;
      if (maySucceed)
        this.attempted(keyspace, {
          token: request.token,
          lock: placeOf(hold),
          max: Number(hold.max),
        });
      const token = this.#tokens.get(request.token);
      if (token === undefined) continue;
      // Members number their callers' writes, so the leader has made this one for a call.
      if (call.batch.writeId === undefined) this.#checkHasCall(token);
      this.#proposedFor(token, arrivalAt(call.arrivals, at));
      if (maySucceed) token.undecided++;
      listeners.push((statuses) => {
        if (maySucceed) token.undecided--;
        token.hasHadTurn ||= statuses?.[at] !== NOT_APPLIED;
      });
    }
    return {
      ...call,
      succeeded: (columns, position) => {
        for (const listener of listeners) listener(columns.statuses);
        call.succeeded(columns, position);
      },
      failed: (failure) => {
        for (const listener of listeners) listener();
        call.failed(failure);
      },
    };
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
    this.#deps.verifier.tryVerify(() => {
      check(
        claims.every(({ max }) => total <= max),
        'lock order',
        () => `${describe(attempt)} overtakes ${describe(ahead)}`,
      );
    });
  }

  #lock(local: LinkService, keyspace: string, call: LockCall): void {
    const token = this.#arrive(keyspace, call.request);
    token.open.add(call);
    token.queued.add(call);
    local.lock({
      ...call,
      succeeded: (result, position) => {
        token.open.delete(call);
        if (token.queued.delete(call)) this.#setPresent(token, result.status === STILL_WAITING);
        call.succeeded(result, position);
      },
      failed: (failure) => {
        token.open.delete(call);
        token.queued.delete(call);
        this.#setPresent(token, false);
        call.failed(failure);
      },
    });
    if (token.queued.has(call)) this.#confirmRank(token);
  }

  #setPresent(token: Token, isPresent: boolean): void {
    token.presentUntil = isPresent ? this.#deps.clock.now() + PRESENT_MS - ROUNDING_MS : 0;
  }

  #confirmRank(token: Token): void {
    token.rank = Math.min(token.rank, this.#calls);
    token.rankedAt = this.#deps.clock.now();
  }

  #arrive(keyspace: string, request: LockRequest): Token {
    this.#calls++;
    const token: Token = this.#tokens.get(request.token) ?? {
      keyspace,
      request,
      firstCall: this.#calls,
      rank: Infinity,
      rankedAt: 0,
      presentUntil: 0,
      hasHadTurn: false,
      undecided: 0,
      open: new Set(),
      queued: new Set(),
    };
    this.#tokens.set(request.token, token);
    if (this.#deps.clock.now() - token.rankedAt >= RANK_MS) token.rank = Infinity;
    // A token asks for another lock only after its unlock.
    token.hasHadTurn ||= request.name !== token.request.name;
    return token;
  }

  /** Neither a holder nor an outdated request gets a place, and both can stem from another leader. */
  #proposedFor(token: Token, arrival: EntryId | undefined): void {
    const { state, unlocks } = this.#deps.machine;
    const { keyspace, request } = token;
    const { counters } = state.keyspaces.view(keyspace);
    const keepsPlace =
      request.keepsPlace === true &&
      counters.describeReservation(request.token, request.database) === undefined &&
      unlocks.check(keyspace, request.database, request.token, arrival) === 'no';
    token.queued.clear();
    this.#setPresent(token, keepsPlace);
    if (keepsPlace) this.#confirmRank(token);
  }

  #checkHasCall(token: Token): void {
    this.#deps.verifier.tryVerify(() => {
      check(
        [...token.open].some(({ signal }) => !signal.aborted),
        'absent waiters',
        () => `a grant is proposed for ${describe(token.request)}, which has no call`,
      );
    });
  }

  #waits({ hasHadTurn, undecided, presentUntil, queued }: Token): boolean {
    if (hasHadTurn || undecided > 0) return false;
    return (
      presentUntil > this.#deps.clock.now() || [...queued].some(({ signal }) => !signal.aborted)
    );
  }
}

/** Generates the requests for locks, each with the position of its first row. */
function* locksIn(rows: readonly RowOperation[]) {
  for (const [at, row] of rows.entries()) {
    const hold = rows[at + 1];
    if (row.type !== 'lock' || hold?.type !== 'hold') continue;
    const request = {
      name: `${hold.key}`,
      token: `${row.key}`,
      ttlMs: row.ttlMs,
      permits: permitsOf({ amount: Number(hold.amount), max: Number(hold.max) }),
      database: databaseAt(placeOf(hold)),
      keepsPlace: hold.ttlMs !== undefined,
    };
    yield { at, request, hold };
  }
}
