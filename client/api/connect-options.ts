import process from 'node:process';
import type { AccessOptions } from '../connection/access.ts';
import { URL_VARIABLE } from '../connection/url.ts';
import { checkLimit, checkType } from './arguments.ts';
import { checkNames, invalidArgument } from './option-names.ts';

/** @interface */
export type ConnectOptions = AccessOptions & {
  /**
   * Comma-separated addresses, each `host:port[:index[:role]]`. One is enough: any member, or a
   * load balancer, proxy or forwarded port that leads to one. Default: the hosts of `url`. If both
   * are absent, the URL comes from the environment variable ATOMIC_URL.
   */
  readonly servers?: string | undefined;
  /** Name of the Raft group. Default: `Atomic`. */
  readonly group?: string;
  /**
   * The `lineage` of another client, which identifies the group's history. The client rejects
   * servers with an older or unrelated lineage. Default: the lineage of the first server that knows
   * a leader.
   */
  readonly lineage?: string;
  /** The `position` of another client, as for `advancePosition`. Default: none. */
  readonly position?: string | undefined;
  /** ID of the cluster that the servers must belong to. The default is chosen as for `lineage`. */
  readonly clusterId?: string;
  /** Default timeout of a call in milliseconds, including retries. Default: 10000. */
  readonly timeoutMs?: number;
  /**
   * Numbers every write within a registered session, so that the client can retry a write with an
   * unknown outcome without applying it twice. Default: true.
   */
  readonly exactlyOnce?: boolean;
  /**
   * Lets the client connect to the addresses that the members advertise, to save a network hop to
   * the leader. It checks them in the background and uses only those that lead to this group. If
   * false, it connects only to `servers`. Default: true.
   */
  readonly direct?: boolean;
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

/** Default name of the Raft group. */
export const DEFAULT_GROUP = 'Atomic';

/** Default timeout of a call. It covers a cold start and a failover. */
export const DEFAULT_TIMEOUT_MS = 10_000;

const DEFAULTS = {
  group: DEFAULT_GROUP,
  lineage: '',
  clusterId: '',
  timeoutMs: DEFAULT_TIMEOUT_MS,
  exactlyOnce: true,
  direct: true,
  operationsInFlightMax: 8_192,
  operationsWaitingMax: 65_536,
  operationsPerBatchMax: 1_024,
  stallMs: 300,
};

const TEXTS = [
  'url',
  'servers',
  'authSecretFile',
  'keyspace',
  'group',
  'lineage',
  'clusterId',
] as const;

const CONNECT_OPTIONS = new Set([...TEXTS, 'tls', 'position', ...Object.keys(DEFAULTS)]);
const TLS_OPTIONS = new Set(['folder', 'caFile', 'serverNames', 'mode']);

const LIMITS = [
  'timeoutMs',
  'operationsInFlightMax',
  'operationsWaitingMax',
  'operationsPerBatchMax',
  'stallMs',
] as const;

/**
 * Validates the options and fills in the defaults.
 *
 * @throws AtomicError `invalidArgument`
 */
export function settingsOf(options: ConnectOptions) {
  checkNames('options', options, CONNECT_OPTIONS);
  const given: [string, unknown][] = Object.entries(options);
  const defined: ConnectOptions = Object.fromEntries(
    given.filter(([, value]) => value !== undefined),
  );
  const settings = { ...DEFAULTS, ...defined, url: urlOf(options) };
  for (const name of LIMITS) checkLimit(name, settings[name]);
  for (const name of ['exactlyOnce', 'direct'] as const) checkType(name, settings[name], 'boolean');
  if (Array.isArray(settings.servers)) {
    throw invalidArgument('servers', 'got an array; join the addresses with commas');
  }
  if (settings.tls !== undefined) checkNames('tls', settings.tls, TLS_OPTIONS);
  for (const name of TEXTS) {
    if (settings[name] !== undefined) checkType(name, settings[name], 'string');
  }
  return settings;
}

/** The credentials in the environment are not sent to servers that the program has chosen. */
function urlOf({ url, servers }: ConnectOptions): string | undefined {
  if (url !== undefined || servers !== undefined) return url;
  const fromEnvironment = process.env[URL_VARIABLE] ?? '';
  if (fromEnvironment !== '') return fromEnvironment;
  const remedy = `pass a URL such as atomicraft://USER:PASSWORD@HOST:PORT, or set ${URL_VARIABLE}`;
  throw invalidArgument('servers', `no server is given; ${remedy}`);
}
