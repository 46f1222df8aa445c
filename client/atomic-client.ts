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
import { messageOf } from '../proto/model/error.ts';
import { percentEncoded } from '../proto/model/lineage-path.ts';

export type ConnectOptions = {
  /**
   * Comma-separated servers of the group, each `host:port[:index[:role]]`. A subset is enough: the
   * client discovers the other members.
   */
  readonly servers: string;
  /** Name of the Raft group. Default: `Atomic`. */
  readonly group?: string;
  /**
   * Newest known lineage of the group. The client rejects servers with an older or unrelated
   * lineage. Default: the lineage of the first server that responds.
   */
  readonly lineage?: string;
  /** ID of the cluster that the servers must belong to. Default: that of the first response. */
  readonly clusterId?: string;
  /** TLS settings. Default: plaintext. */
  readonly tls?: ClientTls;
  /** Default timeout of a call in milliseconds, including retries. Default: 1000. */
  readonly timeoutMs?: number;
  /**
   * Numbers every write within a registered session, so that the client can retry a write with an
   * unknown outcome without applying it twice. Default: false.
   */
  readonly exactlyOnce?: boolean;
  /** Maximum operations sent and awaiting a response; further ones are queued. Default: 8192. */
  readonly operationsInFlightMax?: number;
  /** Maximum queued operations; further calls reject with `busy`. Default: 65536. */
  readonly operationsWaitingMax?: number;
  /** Maximum operations in a batch. A batch of writes is one log entry. Default: 1024. */
  readonly operationsPerBatchMax?: number;
  /**
   * Milliseconds without a response after which the client asks the other members whether the
   * leader has changed. Default: 300.
   */
  readonly stallMs?: number;
};

export type CallOptions = {
  readonly timeoutMs?: number;
  /** Cancels the call. A write that was sent may still be applied; see `AtomicError.outcome`. */
  readonly signal?: AbortSignal;
};

export type GetOptions = CallOptions & { readonly consistency?: ReadConsistency };

/** Default name of the Raft group. */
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

/** Largest delay that `setTimeout` supports. */
const TIMEOUT_MAX_MS = 2 ** 31 - 1;

/**
 * Creates a client for the replicated counters. The client connects on the first call. Close it
 * with `close()` or `await using`.
 *
 * @throws AtomicError `invalidArgument` if an option is invalid.
 */
export function connect(options: ConnectOptions): AtomicClient {
  return new AtomicClient(options);
}

/**
 * Reads and writes counters. IDs and values are signed 64-bit integers. Calls made in the same turn
 * of the event loop are batched, but each has its own promise. A failed call rejects with an
 * `AtomicError`, whose `outcome` says whether the call may have taken effect.
 */
export class AtomicClient implements AsyncDisposable {
  readonly #pool: ConnectionPool;
  readonly #dispatcher: Dispatcher;
  /** Dispatches reads with `member` consistency. */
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
    const guard = new LineageGuard({
      lineage: percentEncoded(lineage),
      clusterId: percentEncoded(clusterId),
    });
    const pool = poolWith(tls);
    this.#pool = pool;
    const shared = { group, table, guard, pool };
    const finder = new LeaderFinder({
      ...shared,
      onAllForeign: (error) => {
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

  /** Peer ID of the server that currently receives calls, or undefined if there is none. */
  get leader(): string | undefined {
    return this.#dispatcher.server;
  }

  /**
   * Newest lineage that this client has seen, or undefined if none is known yet. Pass it as the
   * `lineage` option of another client to protect that client from superseded servers.
   */
  get lineage(): string | undefined {
    return this.#guard.seen.lineage || undefined;
  }

  /** Returns the value of counter `id`, or 0 if it was never written. Linearizable by default. */
  get(id: bigint, options: GetOptions = {}): Promise<bigint> {
    return new Promise((resolve, reject) => {
      const kind = GET;
      this.#start({ id, kind, expectedValue: 0n, newValue: 0n, resolve, reject }, options);
    });
  }

  /** Stores `value` in counter `id` and returns the previous value. */
  exchange(id: bigint, value: bigint, options: CallOptions = {}): Promise<bigint> {
    return new Promise((resolve, reject) => {
      const kind = EXCHANGE;
      this.#start({ id, kind, expectedValue: 0n, newValue: value, resolve, reject }, options);
    });
  }

  /**
   * Stores `newValue` in counter `id` if its value is `expectedValue`. A mismatch is not an error:
   * the result then has `exchanged: false` and the current value.
   */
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

  /** Closes all connections. Calls in progress reject with `closed`. */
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

function poolWith(tls: ClientTls | undefined): ConnectionPool {
  try {
    return new ConnectionPool(tls && dialingFrom(tls));
  } catch (cause) {
    throw new AtomicError('invalidArgument', `tls: ${messageOf(cause)}`, { cause });
  }
}

/** Returns `options` without the properties whose value is undefined. */
function definedOf(options: ConnectOptions): ConnectOptions {
  const given: [string, unknown][] = Object.entries(options);
  const entries = given.filter(([, value]) => value !== undefined);
  return { servers: options.servers, ...Object.fromEntries(entries) };
}
