import { randomUUID } from 'node:crypto';
import { performance } from 'node:perf_hooks';
import { LinkedList } from '../common/scheduling/linked-list.ts';
import type { Failure } from '../common/counters/failure.ts';
import type { Description } from '../common/counters/descriptions.ts';
import { unlockOperations } from '../common/counters/locks.ts';
import type { RowOperation } from '../common/counters/operation.ts';
import { CLIENT_OPERATIONS, isRead } from '../common/counters/operations/table.ts';
import {
  extendOperations,
  reserveResult,
  settleOperations,
  type ReservationInfo,
} from '../common/counters/reservations.ts';
import {
  DONE,
  NOT_APPLIED,
  resultAt,
  type Result,
  type ResultColumns,
} from '../common/counters/results.ts';
import { encodeRows } from '../common/counters/row-writer.ts';
import { operationOf, typeName, type UncheckedOperation } from '../common/counters/validation.ts';
import {
  describeQuery,
  type CounterPage as ServicePage,
  type ListQuery,
} from '../common/counters/service.ts';
import { parsePosition } from '../common/model/commit-position.ts';
import { messageOf } from '../common/model/error.ts';
import { percentEncoded } from '../common/model/lineage-path.ts';
import { parsePeers } from '../common/model/peer-id.ts';
import { TIMER_MS_MAX } from '../common/scheduling/timer-limit.ts';
import { AllocatorCache } from './allocator-cache.ts';
import { Allowance, type AllowanceOptions } from './allowances/allowance.ts';
import { Allowances } from './allowances/allowances.ts';
import {
  checkCallOptions,
  checkedDatabase,
  checkedKey,
  checkThrottle,
  checkType,
  consistencyOf,
  DIALECT,
  drawRows,
  isDraw,
  listQuery,
  methodOperation,
  misplacedOption,
  NO_OPTIONS,
  objectOperation,
  OPTION_NAMES,
  PAGE_SIZE_MAX,
  requestIdOf,
  reservationOperations,
  transactionOperations,
  UPKEEP,
} from './api/arguments.ts';
import { settingsOf, type ConnectOptions } from './api/connect-options.ts';
import { checkNames, invalidArgument } from './api/option-names.ts';
import { counterPage, valueOf } from './api/results.ts';
import type {
  AddOptions,
  AddResult,
  CallOptions,
  ChangeResult,
  CompareExchangeResult,
  CompareExchangeValues,
  Counter,
  CounterPage,
  CreateOptions,
  CreateResult,
  DeleteOptions,
  DescribeOptions,
  DrawResult,
  ExchangeOptions,
  GetOptions,
  Hold,
  Int64,
  Key,
  ListOptions,
  LockOptions,
  LookupResult,
  OnceAddResult,
  OnceDrawResult,
  OnceOptions,
  OnceTransactionResult,
  OperationResults,
  ReservationsOptions,
  ReserveOptions,
  SetOptions,
  Source,
  ThrottleOptions,
  ThrottleRate,
  ThrottleResult,
  TransactionOperation,
  TransactionResult,
  WriteOptions,
} from './api/call-types.ts';
import type { BlockAllocator, BlockAllocatorOptions } from './block-allocator.ts';
import { accessOf, type Access, type AccessOptions } from './connection/access.ts';
import type { ConnectionPool } from './connection/connection-pool.ts';
import { ElapsedClock } from './elapsed-clock.ts';
import { AtomicError } from './errors/atomic-error.ts';
import { clientFailure, errorOf } from './errors/failure.ts';
import { runLocked, type Lock, type LockedWork } from './locks/lock.ts';
import { Locks } from './locks/locks.ts';
import {
  canBeDenied,
  errorOfResults,
  keepsTrying,
  operationNameOf,
  type ClientRequest,
} from './pipeline/call.ts';
import { ClientRoute } from './pipeline/client-route.ts';
import {
  drawCallResult,
  hasOnce,
  onceAddResult,
  transactionRequest,
  transactionResult,
} from './pipeline/transaction.ts';
import { Reservation, type ReservationTerms } from './reservation.ts';
import { AddressBook } from './routing/address-book.ts';
import { LineageGuard } from './routing/lineage-guard.ts';
import { Outage } from './routing/outage.ts';
import { SeenPositions } from './routing/seen-positions.ts';
import { ServerFinder } from './routing/server-finder.ts';
import { TlsFaults } from './routing/tls-faults.ts';
import type { Amounts } from './settlements/amounts.ts';
import { Bill, type BillTerms } from './settlements/bill.ts';
import { Settlements } from './settlements/settlements.ts';
import { canWait, Throttles } from './throttles/throttles.ts';
import { isTracing, traced, untraced } from './tracing/spans.ts';

/**
 * Creates a client for the replicated counters. The client connects on the first call. Close it
 * with `close()` or `await using`.
 *
 * @param target - a URL such as `atomicraft://shop:secret@host:8300`, addresses such as
 * `host-a:8300,host-b:8300`, or the options. Without a URL and `servers`, the client uses the
 * environment variable ATOMIC_URL.
 * @param options - further options, after a URL.
 * @throws AtomicError `invalidArgument` if the URL or an option is invalid. It never quotes the URL.
 */
export function connect(
  target?: string | ConnectOptions,
  options: ConnectOptions = {},
): AtomicClient {
  checkType('options', options, 'object');
  if (typeof target === 'string') return new AtomicClient({ ...options, url: target });
  if (target !== undefined) checkType('options', target, 'object');
  return new AtomicClient({ ...options, ...target });
}

/**
 * Reads and writes counters. Values are signed 64-bit integers, and an absent key reads as 0. Calls
 * made in the same turn of the event loop are batched, but each has its own promise and succeeds or
 * fails on its own. A failed call rejects with an `AtomicError`, whose `outcome` says whether the
 * call may have taken effect. A write that would create a key rejects with `memoryFull` if the
 * keyspace's memory is used up.
 *
 * If the application registers a tracer with `@opentelemetry/api` 1.x, each call becomes a span in its
 * caller's trace. That needs no setup, also in a bundle, and the client works without that package.
 *
 * - A span has the name of its operation, such as `atomicraft.add`; `lookup` is a `get`, and `create`
 *   an `exchange`. Its attributes include `db.system.name` and `db.operation.name`, but never keys or
 *   values.
 * - A write, `throttle`, `reserve`, `lock` or `take` has `atomicraft.decision`. It is `denied` if a
 *   bound, a rate, a condition or a taken lock has stopped the call, and otherwise `allowed`.
 * - A failed call sets the error status, `error.type` (its `code`) and `atomicraft.outcome`. Unless it
 *   was denied, it has no decision.
 * - `take` and `next` have a span only if they wait for the group. A list has one for each page. A lock
 *   has one for its whole wait, and a `settle` for its release.
 * - Connections, retries, refills and automatic renewals have no spans, even with
 *   `@opentelemetry/instrumentation-grpc`. The servers report none either.
 */
export class AtomicClient implements AsyncDisposable {
  readonly #pool: ConnectionPool;
  readonly #finder: ServerFinder;
  readonly #route: ClientRoute;
  /** Dispatches reads with `member` consistency. */
  readonly #members: ClientRoute;
  /** Renews and ends reservations and locks, with a queue and a session of its own. */
  readonly #upkeep: ClientRoute;
  readonly #settlements: Settlements;
  readonly #guard: LineageGuard;
  readonly #outage: Outage;
  readonly #positions = new SeenPositions();
  readonly #timeoutMs: number;
  /** Notifies the reservations that have timers. */
  readonly #onClose = new LinkedList<() => void>();
  readonly #clock = new ElapsedClock();
  readonly #locks: Locks;
  readonly #allowances: Allowances;
  readonly #allocators: AllocatorCache;
  readonly #throttles: Throttles;
  #closing: Promise<void> | undefined;

  constructor(options: ConnectOptions) {
    const { url, servers, authSecretFile, keyspace, tls, ...settings } = settingsOf(options);
    const { group, lineage, clusterId, position, ...rest } = settings;
    this.advancePosition(position);
    const access = checkedAccess({ url, authSecretFile, keyspace, tls }, servers);
    const { pool, credentials } = access;
    const addresses = addressBookOf(servers ?? access.servers ?? '', rest.direct);
    const guard = new LineageGuard({
      lineage: percentEncoded(lineage),
      clusterId: percentEncoded(clusterId),
    });
    const onAllRuledOut = (cause: Failure): void => {
      for (const { sender } of this.#routes()) {
        sender.cancelWhere(cause, ({ state }) => state !== 'sent');
      }
    };
    const onHopeless = (cause: string): void => {
      onAllRuledOut(clientFailure('tlsFailed', cause));
    };
    const tlsFaults = new TlsFaults({ pool, given: addresses.given(), onHopeless });
    const outage = new Outage(
      () => Promise.all(addresses.candidates().map((address) => this.#route.probe(address))),
      tlsFaults,
    );
    const positions = this.#positions;
    const shared = { group, guard, pool, credentials, outage, tlsFaults, positions };
    const finder = new ServerFinder({ ...shared, addresses, onAllRuledOut });
    this.#pool = pool;
    this.#guard = guard;
    this.#outage = outage;
    this.#timeoutMs = rest.timeoutMs;
    this.#finder = finder;
    this.#route = new ClientRoute({ ...rest, ...shared, finder, preference: 'leader' });
    this.#members = new ClientRoute({ ...rest, ...shared, finder, preference: 'member' });
    this.#upkeep = new ClientRoute({
      ...rest,
      ...shared,
      finder,
      preference: 'leader',
      exactlyOnce: true,
      isBackground: true,
    });
    this.#settlements = new Settlements(guard, this.#upkeep.sender, rest.operationsWaitingMax);
    this.#allocators = new AllocatorCache({
      waitingMax: rest.operationsWaitingMax,
      add: (key, delta, bounds) => untraced(() => this.add(key, delta, bounds)),
    });
    this.#throttles = new Throttles(rest.operationsWaitingMax, (operation, timeoutMsMin) => {
      const timeoutMs = Math.max(timeoutMsMin, this.#timeoutMs);
      return this.#send(
        () => ({ operations: [operation], path: 'write', keepsTrying: true }),
        { timeoutMs },
        resultAt,
      );
    });
    this.#allowances = new Allowances({
      waitingMax: rest.operationsWaitingMax,
      reserve: (id, ttlMs, hold) => {
        const operations = reservationOperations({ id, ttlMs, keepOnExpiry: true, holds: [hold] });
        const resultOfHold = (results: ResultColumns, at: number): Result =>
          resultAt(results, at + 1);
        return this.#send(() => ({ operations, path: 'write' }), NO_OPTIONS, resultOfHold);
      },
      settle: (id, amount, timeoutMs) => this.#settleInBackground(id, amount, timeoutMs),
    });
    this.#locks = new Locks({
      route: this.#route,
      outage,
      clock: this.#clock,
      timeoutMs: rest.timeoutMs,
      reservationOf: (terms) => this.#reservationOf(terms),
      unlock: ({ name, token }) =>
        this.#releaseUnseen({ id: token, holds: [{ key: name, amount: 1n }], isLock: true }),
    });
  }

  /** The `host:port` that currently receives calls, or undefined if there is none. */
  get server(): string | undefined {
    return this.#route.server?.address;
  }

  /** Peer ID of the leader, as last reported by `server`. */
  get leader(): string | undefined {
    return this.#route.server?.leader;
  }

  /**
   * Identifies the group's history, and changes when the group recovers from a lost majority. It is
   * undefined until a server has reported it. Pass it as the `lineage` option of another client, so
   * that this other client rejects servers that still have the history from before the recovery.
   */
  get lineage(): string | undefined {
    return this.#guard.seen.lineage || undefined;
  }

  /**
   * Highest commit position that this client has seen in its lineage, as text that begins with
   * `LINEAGE:TERM:INDEX`, or undefined before the first result. Every call carries it, and rejects
   * with `historyLost` if the group has lost that commit.
   */
  get position(): string | undefined {
    return this.#positions.textFor(this.#guard.seen.lineage);
  }

  /**
   * Treats the `position` of another client or process as seen. It has no effect if it is
   * undefined, empty or lower than this client's, or while the group is in another lineage.
   *
   * @throws AtomicError `invalidArgument` if the text is not a position.
   */
  advancePosition(position: string | undefined): void {
    if (position === undefined || position === '') return;
    checkType('position', position, 'string');
    const parsed = parsePosition(position);
    if (parsed === undefined) {
      throw invalidArgument('position', 'is not valid; pass the position of a client, unchanged');
    }
    this.#positions.record(parsed);
  }

  /**
   * Adds `delta`, which may be negative, and returns the new value. A sum outside `min` or `max` is
   * not an error: nothing changes, and the result has `applied: false` and the current value.
   * `ttlMs` is set only if the key has no TTL, so repeated calls form a fixed window. With
   * `saturate`, the value stops at a bound or at the limit of int64, and `added` gives the change. A
   * value that is already beyond a bound only moves back, and by no more than `delta`.
   *
   * With `once` and `onceTtlMs`, a repeat of the event changes nothing, and has `duplicate: true`.
   *
   * @throws AtomicError `overflow` if the sum is outside int64, or `alreadyCounted` if the event was
   * counted with other keys.
   */
  add(key: Key, delta: Int64, options: AddOptions & OnceOptions): Promise<OnceAddResult>;
  add(key: Key, delta?: Int64, options?: AddOptions): Promise<AddResult>;
  add(
    key: Key,
    delta: Int64 = 1n,
    options: AddOptions = NO_OPTIONS,
  ): Promise<AddResult | OnceAddResult> {
    if (typeName(delta) === 'object') {
      const text = 'expected an integer, got an object; use add(key, 1, options)';
      return Promise.reject(invalidArgument('delta', text));
    }
    if (options !== NO_OPTIONS && hasOnce(options)) {
      const request = (): ClientRequest<RowOperation> => {
        const operation = methodOperation({ type: 'add', key, delta }, options);
        return { ...transactionRequest([operation], options), method: 'add' };
      };
      return this.#submit(request, options, onceAddResult);
    }
    return this.#run({ type: 'add', key, delta }, options, CLIENT_OPERATIONS.add.api.result);
  }

  /**
   * Takes `amount` from 1 to 16 counters in order, and returns what each has given. A source counts up
   * to its `max`, counts down to its `min`, or counts up without a bound. One that is at or beyond its
   * bound gives 0, and is not written. Amounts that reservations hold count as used. Too little in all
   * sources is not an error: nothing changes, and the result has `applied: false`.
   *
   * With `once` and `onceTtlMs`, a repeat of the event changes nothing, and has `duplicate: true`.
   *
   * @throws AtomicError `invalidArgument` if a source is a sequence, a rate or a lock, or counts down and
   * has open reservations, even if the amount does not reach it; `upgradePending` before data format 9;
   * or as `add` does.
   */
  draw(
    sources: readonly Source[],
    amount: Int64,
    options: WriteOptions & OnceOptions,
  ): Promise<OnceDrawResult>;
  draw(sources: readonly Source[], amount: Int64, options?: WriteOptions): Promise<DrawResult>;
  draw(
    sources: readonly Source[],
    amount: Int64,
    options: WriteOptions = NO_OPTIONS,
  ): Promise<DrawResult | OnceDrawResult> {
    const request = (): ClientRequest<RowOperation> => {
      checkNames('options', options, OPTION_NAMES.transaction);
      return { ...transactionRequest(drawRows({ sources, amount }), options), method: 'draw' };
    };
    return this.#submit(request, options, drawCallResult);
  }

  /**
   * Returns the value of a counter, or 0 if it does not exist. Linearizable by default.
   *
   * @throws AtomicError `invalidArgument` for a rate, a held lock, a text or a hash; use `describe`.
   */
  get(key: Key, options: GetOptions = NO_OPTIONS): Promise<bigint> {
    return this.#run({ type: 'get', key }, options, valueOf);
  }

  /** Like `get`, but also returns whether the key exists and its remaining TTL. */
  lookup(key: Key, options: GetOptions = NO_OPTIONS): Promise<LookupResult> {
    return this.#run({ type: 'get', key }, options, CLIENT_OPERATIONS.get.api.result);
  }

  /**
   * Stores `value`, as the command `atomic set` does. Unlike `exchange`, it removes the key's TTL,
   * unless `ttlMs` sets a new one.
   *
   * @throws AtomicError `invalidArgument` if `exchange` would reject the key, which stays unchanged.
   */
  set(key: Key, value: Int64, options: SetOptions = NO_OPTIONS): Promise<void> {
    const request = (): ClientRequest => {
      checkNames('options', options, OPTION_NAMES.set);
      // Neither operation has a condition, so the transaction is applied unless the call fails.
      const operations = [
        objectOperation({ type: 'exchange', key, value }),
        objectOperation({ type: 'expire', key, ttlMs: options.ttlMs }),
      ];
      const requestId = requestIdOf(options);
      return { operations, path: 'write', transaction: true, requestId, method: 'set' };
    };
    return this.#submit(request, options, () => undefined);
  }

  /**
   * Stores `value` and returns the previous value. `ttlMs` replaces the key's TTL; without it, the
   * key keeps its TTL. To learn whether `ifAbsent` prevented the write, use `create`.
   *
   * @throws AtomicError `invalidArgument` for a rate, and for a counter with open reservations. Add the
   *   difference to that counter instead.
   */
  exchange(key: Key, value: Int64, options: ExchangeOptions = NO_OPTIONS): Promise<bigint> {
    return this.#run({ type: 'exchange', key, value }, options, valueOf);
  }

  /** Stores `value` only if the key does not exist. A key whose value is 0 exists. For a rate or a held lock, the result's `value` has no meaning. */
  async create(key: Key, value: Int64, options: CreateOptions = NO_OPTIONS): Promise<CreateResult> {
    checkNames('options', options, OPTION_NAMES.create);
    const ifAbsent: ExchangeOptions = { ...options, ifAbsent: true };
    return this.#run({ type: 'exchange', key, value }, ifAbsent, (result) => {
      const created = result.status === DONE;
      return { created, value: created ? BigInt(value) : result.value };
    });
  }

  /**
   * Stores `newValue` if the value is `expectedValue`, and keeps the key's TTL. A mismatch is not
   * an error: the result then has `exchanged: false` and the current value.
   */
  compareExchange(
    key: Key,
    values: CompareExchangeValues,
    options: WriteOptions = NO_OPTIONS,
  ): Promise<CompareExchangeResult> {
    const error = misplacedOption(values);
    if (error !== undefined) return Promise.reject(error);
    const { expectedValue, newValue } = values;
    const unchecked = { type: 'compareExchange', key, expectedValue, newValue } as const;
    return this.#run(unchecked, options, CLIENT_OPERATIONS.compareExchange.api.result);
  }

  /**
   * Deletes a counter and returns its value. Succeeds even if the memory budget is used up. It discards
   * the amounts that reservations hold, so their settlements are not charged. With `expectedValue`, it
   * rejects such a counter instead.
   */
  delete(key: Key, options: DeleteOptions = NO_OPTIONS): Promise<ChangeResult> {
    return this.#run({ type: 'delete', key }, options, CLIENT_OPERATIONS.delete.api.result);
  }

  /**
   * Sets the TTL of a counter in milliseconds, or removes it if `ttlMs` is undefined. Does not
   * create an absent key. Returns the state after the call.
   */
  expire(
    key: Key,
    ttlMs: number | undefined,
    options: WriteOptions = NO_OPTIONS,
  ): Promise<LookupResult> {
    return this.#run({ type: 'expire', key, ttlMs }, options, CLIENT_OPERATIONS.expire.api.result);
  }

  /**
   * Takes `cost` tokens from a bucket that holds up to `burst` and gains `count` in each `periodMs`.
   * Too few tokens are not an error: nothing changes, and the result has `applied: false` and
   * `retryAfterMs`. A negative cost refunds tokens, and `allowDebt` takes a cost that does not fit.
   * The used tokens stay used if the rate changes. The key accepts no other write than `delete`.
   *
   * With `waitMs`, this client's calls on the key wait for their tokens in order. The result has
   * `applied: false` if they do not arrive in time, and its other fields are then estimates. Other
   * clients, and calls without `waitMs`, compete with the first call in the queue. A read, a refund, a
   * debt and a cost above the burst do not wait. If a call gives up in flight, it is refunded, unless
   * the bucket may have refilled. An outage can prevent that, so its error has the outcome `unknown`.
   *
   * @throws AtomicError `invalidArgument` if the key holds another counter, which stays unchanged.
   */
  async throttle(
    key: Key,
    rate: ThrottleRate,
    options: ThrottleOptions = NO_OPTIONS,
  ): Promise<ThrottleResult> {
    checkThrottle(rate, options);
    const operation = objectOperation({ ...rate, type: 'throttle', key });
    const { waitMs, timeoutMs = this.#timeoutMs, signal } = options;
    if (waitMs === undefined || !canWait(operation)) {
      return this.#run(operation, options, CLIENT_OPERATIONS.throttle.api.result, () => operation);
    }
    const wait = (): Promise<ThrottleResult> => {
      const rejection = waitMs === 0 ? this.#outage.rejectionOf(timeoutMs) : undefined;
      return rejection ?? this.#throttles.wait(operation, { waitMs, timeoutMs, signal });
    };
    return traced('throttle', wait, ({ applied }) => applied);
  }

  /**
   * Adds an amount to each of 1 to 16 keys, or to none, until the reservation is settled, is released
   * or expires. A sum above `max` is not an error: the result then has `applied: false`.
   *
   * If the call fails with an unknown outcome, the client tries to release the reservation in the
   * background. With the option `id`, that is left to the caller, who can also repeat the call.
   * A call with `id` first waits until this client has settled the ID's previous reservation.
   *
   * @throws AtomicError `memoryFull`, or `invalidArgument` if a live reservation has this ID and
   * other arguments. Nothing has changed then.
   */
  async reserve(holds: readonly Hold[], options: ReserveOptions): Promise<Reservation> {
    checkNames('options', options, OPTION_NAMES.reserve);
    const { id = randomUUID(), ttlMs, keepOnExpiry, renew = false, signal } = options;
    checkType('renew', renew, 'boolean');
    const rows = reservationOperations({ id, ttlMs, keepOnExpiry, holds });
    // The caller's ID may be that of an older reservation, whose TTL the signal could not count.
    const mayExist = options.id !== undefined;
    const operations = mayExist ? [...rows, ...extendOperations(id, ttlMs, DIALECT)] : rows;
    // The caller may change its objects before the reservation ends.
    const held = holds.map(({ key, amount, ttlMs: keyTtlMs }) => ({
      key,
      amount,
      ttlMs: keyTtlMs,
    }));
    const terms = { id, keepOnExpiry, holds: held, mayReuseId: mayExist, ttlMs, renew };
    let { timeoutMs } = options;
    if (mayExist && this.#settlements.has(id))
      timeoutMs = await this.#waitForSettlement(id, options);
    const sentAt = this.#clock.now();
    try {
      const result = await this.#submit(
        () => ({ operations, path: 'write', transaction: mayExist }),
        { timeoutMs, signal },
        (results, at) => reserveResult(rows.map((_, index) => resultAt(results, at + index))),
      );
      return this.#reservationOf(Object.assign(terms, result, { sentAt }));
    } catch (error) {
      const mayHold = error instanceof AtomicError && error.outcome === 'unknown';
      if (!mayHold || mayExist) throw error;
      this.#settlements.add(id, this.#releaseUnseen(terms));
      throw error;
    }
  }

  /** Releases a reservation or a lock of which the caller has no handle. */
  async #releaseUnseen(terms: BillTerms): Promise<void> {
    // On another route, the first attempts could overtake the reservation.
    if (await this.#settleInBackground(terms.id, 0n, this.#timeoutMs)) return;
    // No caller waits, so it is postponed at once.
    const deps = { route: this.#upkeep, settlements: this.#settlements, timeoutMs: 1 };
    void untraced(() => new Bill(deps, terms, { mayHaveExpired: () => false }).release());
  }

  /** Returns the milliseconds that are left of the call's timeout afterwards. */
  async #waitForSettlement(id: string, options: CallOptions): Promise<number> {
    const { timeoutMs = this.#timeoutMs, signal } = options;
    const deadline = this.#admit(this.#route, options);
    await this.#outage.rejectionOf(timeoutMs);
    await this.#settlements.waitFor(id, { timeoutMs, signal });
    return Math.max(1, Math.ceil(deadline - performance.now()));
  }

  /**
   * Ends the reservation with this ID, which may be another process's, and replaces the held amounts
   * with the actual ones. No maximum applies. Succeeds even if the memory budget is used up.
   *
   * @param amounts - one for all keys, or one for each. Each is at least 0, and 0 releases the hold.
   * @returns false if the reservation is unknown, or has expired or ended. Nothing has changed then.
   * Repeating a successful call with equal amounts returns true again, for 2 minutes by default.
   * @throws AtomicError `invalidArgument` if the reservation has another number of keys.
   */
  settle(id: string, amounts: Amounts, options: WriteOptions = NO_OPTIONS): Promise<boolean> {
    return this.#change(() => settleOperations(id, [amounts].flat(), DIALECT), options);
  }

  /**
   * Sets a new TTL in milliseconds, counted from now, for the reservation with this ID. The `signal`
   * of its holder does not learn of that.
   *
   * @returns false if the reservation is unknown, or has expired or ended.
   */
  extend(id: string, ttlMs: number, options: WriteOptions = NO_OPTIONS): Promise<boolean> {
    return this.#change(() => extendOperations(id, ttlMs, DIALECT), options);
  }

  /**
   * Waits for a lock in order of arrival, and renews it until it is released. It is not reentrant.
   * The wait outlasts failovers and outages, unless the client has never reached a server.
   * A client's first 256 waiters for a lock are in the group's queue. The others join it in order as
   * those leave, so later waiters of other clients can pass them.
   *
   * @throws AtomicError `lockNotGranted` if it is still taken after `waitMs`, `timeout` if the group is
   * unreachable then, `busy` if too many callers wait, or `invalidArgument` if the name holds other
   * data. After an error, the client releases a late grant in the background.
   */
  lock(name: string, options: LockOptions = NO_OPTIONS): Promise<Lock> {
    return traced(
      'lock',
      () => this.#locks.acquire(name, options),
      () => true,
    );
  }

  /**
   * Runs `work` while holding a lock, and returns its result. `work` must stop when the lock's
   * `signal` aborts.
   *
   * @throws what `lock` or `work` throws, or else AtomicError `lockLost` if the lock was lost meanwhile.
   * That error also replaces the `AbortError` or `cancelled` of work that the signal has stopped.
   */
  withLock<Value>(name: string, work: LockedWork<Value>): Promise<Value>;
  withLock<Value>(name: string, options: LockOptions, work: LockedWork<Value>): Promise<Value>;
  async withLock<Value>(
    name: string,
    ...rest: [LockedWork<Value>] | [LockOptions, LockedWork<Value>]
  ): Promise<Value> {
    const [options, work] = rest.length === 1 ? [NO_OPTIONS, rest[0]] : rest;
    if (typeName(work) !== 'function') {
      throw invalidArgument('work', 'expected a function; use withLock(name, options, work)');
    }
    return runLocked(await this.lock(name, options), work);
  }

  /**
   * Breaks the lock of a holder, who notices that at its next renewal. `reservations({ key: name })`
   * lists the holders, whose IDs are their tokens.
   *
   * @returns false if the token holds no lock. Repeating a successful call returns true again, for
   * 2 minutes by default.
   */
  unlock(token: string, options: WriteOptions = NO_OPTIONS): Promise<boolean> {
    return this.#change(() => unlockOperations(token, DIALECT), options);
  }

  /**
   * Runs one operation that is given as an object, as in `transaction`, and returns its result in
   * the same form. It takes the options of a read or of a write, as the operation requires.
   */
  execute<const Given extends TransactionOperation>(
    operation: Given,
    options?: GetOptions | WriteOptions,
  ): Promise<OperationResults[Given['type']]>;
  async execute(
    given: TransactionOperation,
    options: GetOptions | WriteOptions = {},
  ): Promise<object> {
    if (isDraw(given)) {
      checkNames('options', options, OPTION_NAMES.write);
      const request = { ...transactionRequest(drawRows(given), options), method: 'draw' };
      return this.#submit(() => request, options, drawCallResult);
    }
    const operation = objectOperation(given);
    checkNames('options', options, isRead(operation) ? OPTION_NAMES.read : OPTION_NAMES.write);
    const convert = CLIENT_OPERATIONS[operation.type].api.result;
    return this.#run<object>(operation, options, convert, () => operation);
  }

  /**
   * Runs 1 to 128 operations in order, all or nothing. A failed bound or condition is not an error:
   * the result then has `applied: false` and the position of that operation.
   *
   * With `once` and `onceTtlMs`, a repeat of the event changes nothing, and has `duplicate: true`.
   * `once` and each source of a draw count as one of the 128.
   *
   * @throws AtomicError `overflow` or `memoryFull`, whose message names the operation, or
   * `alreadyCounted` if the event was counted with other keys. Nothing has changed then.
   */
  transaction<const Operations extends readonly TransactionOperation[]>(
    operations: Operations,
    options: WriteOptions & OnceOptions,
  ): Promise<OnceTransactionResult<Operations>>;
  transaction<const Operations extends readonly TransactionOperation[]>(
    operations: Operations,
    options?: WriteOptions,
  ): Promise<TransactionResult<Operations>>;
  transaction(
    given: readonly TransactionOperation[],
    options: WriteOptions = {},
  ): Promise<TransactionResult> {
    const request = (): ClientRequest<RowOperation> => {
      checkNames('options', options, OPTION_NAMES.transaction);
      return transactionRequest(transactionOperations(given), options);
    };
    return this.#submit(request, options, transactionResult);
  }

  /**
   * Iterates over the counters in no particular order. A key that exists during the whole scan is
   * returned at least once. The timeout applies to each page.
   */
  async *list(options: ListOptions = {}): AsyncGenerator<Counter, void, undefined> {
    let page = await this.listPage(options);
    yield* page.counters;
    while (page.nextPageToken !== undefined) {
      page = await this.listPage({ ...options, pageToken: page.nextPageToken });
      yield* page.counters;
    }
  }

  /** Returns one page of `list`. Its token is valid for any client of the group. */
  async listPage(options: ListOptions = {}): Promise<CounterPage> {
    checkNames('options', options, OPTION_NAMES.list);
    const page = await traced('list', () => this.#page(listQuery(options), options));
    return counterPage(page, options.withSpent);
  }

  /**
   * Iterates over the live reservations, as `list` does over the counters. With `key`, it returns those
   * that hold an amount in that counter.
   */
  async *reservations(
    options: ReservationsOptions = {},
  ): AsyncGenerator<ReservationInfo, void, undefined> {
    checkNames('options', options, OPTION_NAMES.reservations);
    const key = options.key === undefined ? undefined : checkedKey(options.key);
    const query = {
      ...listQuery({ prefix: options.prefix, pageSize: PAGE_SIZE_MAX }),
      reservations: { key },
    };
    for (let position: number | undefined = 0; position !== undefined;) {
      const next: ListQuery = { ...query, position };
      const page = await traced('reservations', () => this.#page(next, options));
      yield* page.reservations ?? [];
      position = page.nextPosition;
    }
  }

  /**
   * Explains a key of any kind, and changes nothing. It is meant for diagnosis: for a key with holders,
   * the leader may search all reservations of the keyspace.
   */
  async describe(key: Key, options: DescribeOptions = {}): Promise<Description> {
    checkNames('options', options, OPTION_NAMES.describe);
    const query = describeQuery(checkedKey(key), checkedDatabase(options.database));
    const { description } = await traced('describe', () => this.#page(query, options));
    if (description === undefined)
      throw new AtomicError('rejected', 'the server sent no description');
    return description;
  }

  #page(query: ListQuery, options: CallOptions): Promise<ServicePage> {
    const { signal } = options;
    const deadline = this.#admit(this.#route, options);
    const rejection = this.#outage.rejectionOf(options.timeoutMs ?? this.#timeoutMs);
    if (rejection !== undefined) return rejection;
    const { promise, resolve, reject } = Promise.withResolvers<ServicePage>();
    const call = this.#route.sender.list({
      ...query,
      deadline,
      succeeded: resolve,
      failed: (failure) => {
        reject(errorOf(failure));
      },
    });
    const unwatch = signal && this.#route.watch(call, signal);
    return promise.finally(unwatch);
  }

  /**
   * Returns an allocator, which reserves blocks of numbers from a counter and issues them from memory.
   * Equal arguments return the same allocator, so it is cheap to call this for each request. The
   * client keeps at least the 10,000 latest allocators. The unused numbers of older ones may be skipped.
   *
   * **Numbers can repeat if the counter goes back.** That happens when a backup is restored, when a
   * recovery loses writes, and when the counter is deleted, is lowered or expires. This method does
   * not protect the key. To prevent repeats, make the key a sequence with a rule on the servers; see
   * docs/guides/sequences.md.
   *
   * @throws AtomicError `invalidArgument` if the key or an option is invalid.
   */
  blockAllocator(key: Key, options: BlockAllocatorOptions = {}): BlockAllocator {
    checkNames('options', options, OPTION_NAMES.blockAllocator);
    return this.#allocators.get(checkedKey(key), options);
  }

  /**
   * Returns a quota that admits most calls without asking the group. It reserves slices of the counter,
   * which never exceeds `max`, and returns what it has not used. Allowances with equal arguments share
   * their slices, so it is cheap to call this for each request.
   *
   * @throws AtomicError `invalidArgument` if the key or an option is invalid.
   */
  allowance(key: Key, options: AllowanceOptions): Allowance {
    checkNames('options', options, OPTION_NAMES.allowance);
    const { max, ttlMs } = options;
    const terms = operationOf({ type: 'hold', key, amount: 1n, max, ttlMs }, DIALECT);
    return new Allowance(this.#allowances, terms);
  }

  /**
   * Settles what was spent on open reservations, returns the unused slices of allowances, rejects the
   * calls in progress with `closed`, releases the exactly-once sessions, and closes all connections.
   * Waits for the client's timeout for unsettled usage, and at most a second in each other step. It never
   * rejects, and warns of each settlement that is not complete by then. Other reservations and held locks are not released, because
   * their work may still be running: their signals abort, and they expire.
   */
  close(): Promise<void> {
    this.#closing ??= this.#close();
    return this.#closing;
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  async #close(): Promise<void> {
    this.#outage[Symbol.dispose]();
    const returned = this.#allowances.close();
    const refunded = this.#throttles.close();
    const unlocked = this.#locks.close();
    const settled = this.#settlements.close(this.#timeoutMs);
    if (settled !== undefined) await settled;
    if (unlocked !== undefined) await unlocked;
    if (returned !== undefined) await returned;
    if (refunded !== undefined) await refunded;
    this.#finder[Symbol.dispose]();
    const closed = Promise.all(this.#routes().map((route) => route.close()));
    // A listener of a signal may call `close` again, which must find `#closing` set.
    queueMicrotask(this.#notifyReservations);
    await closed;
    this.#pool[Symbol.dispose]();
  }

  #routes(): ClientRoute[] {
    return [this.#route, this.#members, this.#upkeep];
  }

  readonly #notifyReservations = (): void => {
    for (const notify of this.#onClose.items()) notify();
  };

  #reservationOf(terms: ReservationTerms): Reservation {
    // The client may have been closed since the result arrived.
    if (this.#closing !== undefined) queueMicrotask(this.#notifyReservations);
    const deps = {
      route: this.#upkeep,
      settlements: this.#settlements,
      timeoutMs: this.#timeoutMs,
      extend: this.#extendHeld,
      onClose: this.#onClose,
      clock: this.#clock,
    };
    return new Reservation(deps, terms);
  }

  readonly #extendHeld = (
    id: string,
    ttlMs: number,
    options: CallOptions = NO_OPTIONS,
  ): Promise<boolean> => {
    const extended = this.#change(() => extendOperations(id, ttlMs, DIALECT), options, true);
    if (options === UPKEEP) return extended;
    // The route does not keep the process alive for this caller.
    const timer = setInterval(() => undefined, TIMER_MS_MAX);
    return extended.finally(() => {
      clearInterval(timer);
    });
  };

  /**
   * Returns whether the group has answered. It is sent even if the queue is full, because earlier
   * calls bound the number of these.
   */
  #settleInBackground(id: string, amount: Int64, timeoutMs: number): Promise<boolean> {
    return new Promise((done) => {
      const rows = encodeRows(settleOperations(id, [amount], DIALECT));
      const deadline = performance.now() + timeoutMs;
      const [succeeded, failed] = [done.bind(undefined, true), done.bind(undefined, false)];
      this.#route.sender.enqueue({ path: 'write', rows, deadline, succeeded, failed });
    });
  }

  /** Runs a call on an existing reservation, and returns whether it was applied. */
  #change(build: () => RowOperation[], options: WriteOptions, isUpkeep = false): Promise<boolean> {
    const request = (): ClientRequest<RowOperation> => {
      checkNames('options', options, OPTION_NAMES.write);
      return {
        operations: build(),
        path: 'write',
        requestId: requestIdOf(options),
        keepsTrying: true,
        isUpkeep,
      };
    };
    return this.#submit(request, options, (results, at) => results.statuses[at] === DONE);
  }

  /** Runs one operation. It is built here so that an invalid argument rejects the promise. */
  #run<Value>(
    unchecked: UncheckedOperation,
    options: GetOptions & WriteOptions,
    convert: (result: Result, operation: object) => Value,
    build = methodOperation,
  ): Promise<Value> {
    const request = (): ClientRequest => {
      const operation = build(unchecked, options);
      const path = isRead(operation) ? consistencyOf(options) : 'write';
      return { operations: [operation], path, transaction: false, requestId: requestIdOf(options) };
    };
    return this.#submit(request, options, (results, at, { operations: [operation = unchecked] }) =>
      convert(resultAt(results, at), operation),
    );
  }

  /** Sends a call of the application, in a span if there is a tracer. */
  #submit<Value, Row extends RowOperation>(
    build: () => ClientRequest<Row>,
    options: CallOptions,
    convert: (results: ResultColumns, at: number, request: ClientRequest<Row>) => Value,
  ): Promise<Value> {
    if (!isTracing()) return this.#send(build, options, convert);
    return new Promise((resolve) => {
      const request = build();
      let isApplied = false;
      const record = (results: ResultColumns, at: number): Value => {
        isApplied = request.operations.every(
          ({ type }, row) => type === 'once' || results.statuses[at + row] !== NOT_APPLIED,
        );
        return convert(results, at, request);
      };
      const send = (): Promise<Value> => this.#send(() => request, options, record);
      resolve(
        traced(operationNameOf(request), send, canBeDenied(request) ? () => isApplied : undefined),
      );
    });
  }

  #send<Value, Row extends RowOperation>(
    build: () => ClientRequest<Row>,
    options: CallOptions,
    convert: (results: ResultColumns, at: number, request: ClientRequest<Row>) => Value,
  ): Promise<Value> {
    return new Promise((resolve, reject) => {
      const request = build();
      const { path, operations, transaction, requestId } = request;
      const ordinary = path === 'member' ? this.#members : this.#route;
      const route = request.isUpkeep === true ? this.#upkeep : ordinary;
      const deadline = this.#admit(route, options);
      const timeoutMs = keepsTrying(request) ? Infinity : (options.timeoutMs ?? this.#timeoutMs);
      const rejection = this.#outage.rejectionOf(timeoutMs, requestId);
      if (rejection !== undefined) {
        resolve(rejection);
        return;
      }
      const rows = encodeRows(operations);
      const call = route.sender.enqueue({
        path,
        rows,
        transaction,
        requestId,
        deadline,
        succeeded: (results, _position, at) => {
          unwatch?.();
          const error = errorOfResults(request, results, at);
          if (error === undefined) resolve(convert(results, at, request));
          else reject(error);
        },
        failed: (failure) => {
          unwatch?.();
          reject(errorOf(failure));
        },
      });
      const unwatch = options.signal && route.watch(call, options.signal);
    });
  }

  /** Returns the deadline of a new call. @throws AtomicError if the call must fail at once. */
  #admit(route: ClientRoute, options: CallOptions): number {
    checkCallOptions(options);
    const rejection = route.check(options.signal, options === UPKEEP);
    if (rejection !== undefined) throw errorOf(rejection);
    return performance.now() + (options.timeoutMs ?? this.#timeoutMs);
  }
}

function addressBookOf(servers: string, direct: boolean): AddressBook {
  const parsed = parsePeers(servers);
  if (!parsed.ok) throw invalidArgument('servers', parsed.reason);
  if (parsed.peers.size === 0) throw invalidArgument('servers', 'the list of servers is empty');
  return new AddressBook(parsed.peers, { direct });
}

function checkedAccess(options: AccessOptions, servers: string | undefined): Access {
  try {
    return accessOf(options, servers);
  } catch (cause) {
    throw new AtomicError('invalidArgument', messageOf(cause), { cause });
  }
}
