import { performance } from 'node:perf_hooks';
import { COMPARE_EXCHANGE, EXCHANGE, GET } from '../proto/model/operation-kind.ts';
import { AtomicError } from './errors/atomic-error.ts';
import { ConnectionPool } from './connection/connection-pool.ts';
import { Dispatcher } from './pipeline/dispatcher.ts';
import { LeaderFinder } from './routing/leader-finder.ts';
import { LineageGuard } from './routing/lineage-guard.ts';
import { MemberFinder } from './routing/member-finder.ts';
import {
  checkInt64,
  fail,
  outcomeNow,
  type CompareExchangeResult,
  Operation,
  type ReadConsistency,
  type Request,
} from './pipeline/operation.ts';
import { RouteTable } from './routing/route-table.ts';
import { dialingFrom, type ClientTls } from './connection/tls.ts';

export type ConnectOptions = {
  /** Servers of the group, `host:port[:index[:role]]`, comma separated; some of them are enough. */
  readonly servers: string;
  /** The group's name. */
  readonly group?: string;
  /**
   * The newest lineage known of the group: servers of an older one, or of another one, are refused
   * from the first answer on. Default: whatever the first server tells that answers.
   */
  readonly lineage?: string;
  /** The cluster that the servers must belong to. */
  readonly clusterId?: string;
  /** For servers that want certificates; default: no encryption. */
  readonly tls?: ClientTls;
  /** How long a call waits for its answer, retries included, unless the call says otherwise. */
  readonly timeoutMs?: number;
  /**
   * Numbers every write within a registered session, so that one whose outcome is unknown can be,
   * and is, repeated without happening twice.
   */
  readonly exactlyOnce?: boolean;
  /** Unanswered operations on the way to the leader; more wait here. */
  readonly operationsInFlightMax?: number;
  /** Operations that wait here; more are refused with `busy`. */
  readonly operationsWaitingMax?: number;
  /** Operations that travel, and are decided, as one batch. */
  readonly operationsPerBatchMax?: number;
  /** A leader silent for this long is checked against what the other members say. */
  readonly stallMs?: number;
};

export type CallOptions = {
  readonly timeoutMs?: number;
  /** Stops the waiting. A write that was sent may happen all the same: see `AtomicError.outcome`. */
  readonly signal?: AbortSignal;
};

export type GetOptions = CallOptions & { readonly consistency?: ReadConsistency };

/** The name of a group that was given none. */
export const DEFAULT_GROUP = 'Atomic';

const DEFAULTS = {
  group: DEFAULT_GROUP,
  lineage: '',
  clusterId: '',
  timeoutMs: 1_000,
  exactlyOnce: false,
  operationsInFlightMax: 8_192,
  operationsWaitingMax: 65_536,
  operationsPerBatchMax: 1_024,
  stallMs: 300,
};

/** A timer of the platform holds no more. */
const TIMEOUT_MAX_MS = 2 ** 31 - 1;

/**
 * A client of the replicated counters. The leader is looked for when the first call is made.
 *
 * @throws AtomicError `invalidArgument` when an option makes no sense.
 */
export function connect(options: ConnectOptions): AtomicClient {
  return new AtomicClient(options);
}

/**
 * Reads and changes int64 counters by int64 id. Calls made in one turn of the event loop travel
 * together; each is a promise of its own. Failed calls reject with an `AtomicError` whose `outcome`
 * says whether the call certainly had no effect.
 */
export class AtomicClient implements AsyncDisposable {
  readonly #pool: ConnectionPool;
  readonly #dispatcher: Dispatcher;
  /** For reads at any member. */
  readonly #members: Dispatcher;
  readonly #guard: LineageGuard;
  readonly #timeoutMs: number;

  constructor(options: ConnectOptions) {
    const settings = { ...DEFAULTS, ...definedOf(options) };
    for (const name of LIMITS) checkLimit(name, settings[name]);
    const { servers, group, lineage, clusterId, tls, ...rest } = settings;
    const table = new RouteTable();
    const registered = table.updateConfiguration(group, servers);
    if (registered.type === 'invalid') {
      throw new AtomicError('invalidArgument', `servers: ${registered.reason}`);
    }
    const guard = new LineageGuard({ lineage: encoded(lineage), clusterId: encoded(clusterId) });
    const pool = poolWith(tls);
    this.#pool = pool;
    const shared = { group, table, guard, pool };
    const finder = new LeaderFinder({
      ...shared,
      onStrangersOnly: (error) => {
        this.#dispatcher.failWaiting(error);
        this.#members.failWaiting(error);
      },
    });
    this.#guard = guard;
    this.#timeoutMs = settings.timeoutMs;
    this.#dispatcher = new Dispatcher({ ...rest, ...shared, finder });
    const members = new MemberFinder({ group, table, leaders: finder });
    this.#members = new Dispatcher({ ...rest, ...shared, finder: members, exactlyOnce: false });
  }

  /** The peer id of the server that calls go to now; undefined while none is known. */
  get leader(): string | undefined {
    return this.#dispatcher.server;
  }

  /**
   * The newest lineage of the group that this client has seen; undefined before the first answer.
   * Another client that is given it is as safe from older ones.
   */
  get lineage(): string | undefined {
    return this.#guard.seen.lineage || undefined;
  }

  /** The value of `id`; 0 if it was never written. */
  get(id: bigint, options: GetOptions = {}): Promise<bigint> {
    return new Promise((resolve, reject) => {
      const kind = GET;
      this.#start({ id, kind, expectedValue: 0n, newValue: 0n, resolve, reject }, options);
    });
  }

  /** Stores `value` and resolves with the value before. */
  exchange(id: bigint, value: bigint, options: CallOptions = {}): Promise<bigint> {
    return new Promise((resolve, reject) => {
      const kind = EXCHANGE;
      this.#start({ id, kind, expectedValue: 0n, newValue: value, resolve, reject }, options);
    });
  }

  /** Stores `newValue` if the present value is `expectedValue`. */
  compareExchange(
    id: bigint,
    values: { readonly expectedValue: bigint; readonly newValue: bigint },
    options: CallOptions = {},
  ): Promise<CompareExchangeResult> {
    return new Promise((resolve, reject) => {
      const { expectedValue, newValue } = values;
      const kind = COMPARE_EXCHANGE;
      this.#start({ id, kind, expectedValue, newValue, resolve, reject }, options);
    });
  }

  /** Closes all connections; calls under way reject with `closed`. */
  close(): Promise<void> {
    this.#dispatcher[Symbol.dispose]();
    this.#members[Symbol.dispose]();
    this.#pool[Symbol.dispose]();
    return Promise.resolve();
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  #start(request: Request, options: GetOptions): void {
    checkInt64('id', request.id);
    checkInt64('expectedValue', request.expectedValue);
    checkInt64('newValue', request.newValue);
    const timeoutMs = options.timeoutMs ?? this.#timeoutMs;
    if (options.timeoutMs !== undefined) checkLimit('timeoutMs', timeoutMs);
    const deadline = performance.now() + timeoutMs;
    const operation = new Operation(request, deadline, options.consistency ?? 'linearizable');
    this.#submit(operation, options.signal);
  }

  #submit(operation: Operation, signal: AbortSignal | undefined): void {
    const dispatcher = operation.consistency === 'member' ? this.#members : this.#dispatcher;
    if (signal === undefined) {
      dispatcher.submit(operation);
      return;
    }
    const cancel = (): void => {
      const outcome = outcomeNow(operation);
      fail(operation, new AtomicError('cancelled', 'the caller cancelled the call', { outcome }));
    };
    operation.onSettled = (): void => {
      signal.removeEventListener('abort', cancel);
    };
    if (signal.aborted) {
      cancel();
      return;
    }
    signal.addEventListener('abort', cancel);
    dispatcher.submit(operation);
  }
}

const LIMITS = [
  'timeoutMs',
  'operationsInFlightMax',
  'operationsWaitingMax',
  'operationsPerBatchMax',
  'stallMs',
] as const;

function checkLimit(name: string, value: number): void {
  if (Number.isInteger(value) && value >= 1 && value <= TIMEOUT_MAX_MS) return;
  throw new AtomicError('invalidArgument', `${name}: expected a positive integer, got ${value}`);
}

/** As it travels. Text that no UTF-8 can hold becomes text that it can. */
function encoded(text: string): string {
  return encodeURIComponent(Buffer.from(text).toString());
}

function poolWith(tls: ClientTls | undefined): ConnectionPool {
  try {
    return new ConnectionPool(tls && dialingFrom(tls));
  } catch (cause) {
    const reason = cause instanceof Error ? cause.message : String(cause);
    throw new AtomicError('invalidArgument', `tls: ${reason}`, { cause });
  }
}

/** `options` without the members that are present but undefined. */
function definedOf(options: ConnectOptions): ConnectOptions {
  const given: [string, unknown][] = Object.entries(options);
  const entries = given.filter(([, value]) => value !== undefined);
  return { servers: options.servers, ...Object.fromEntries(entries) };
}
