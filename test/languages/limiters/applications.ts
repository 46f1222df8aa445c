// Applications that use the limiter libraries unmodified. Ours take the arguments
// `[LIBRARY] REDIS_PORT PORT`, and respond to `GET /?key=K&limit=N&seconds=S` with 200 if the
// library allows the request, 429 if it blocks it, and 500 if it fails.
import { setTimeout as pause } from 'node:timers/promises';
import type { Facility } from '../../support/requires.ts';
import {
  envoyRateLimitService,
  goLimiters,
  javaWithLibraries,
  limitersInterpreter,
  phpServer,
  type Command,
} from '../programs.ts';
import type { Program } from './deployment.ts';
import { TRAEFIK_WINDOWS, askTraefik, traefikCommand } from './traefik.ts';

/** Allows `limit` requests for `key` in a window of `seconds`. */
export type Rule = { readonly key: string; readonly limit: number; readonly seconds: number };

export type Application = Program & {
  readonly name: string;
  readonly facilities: readonly Facility[];
  readonly request: (url: string, rule: Rule) => Promise<Response>;
  /** The windows to try, in seconds, until the machine is fast enough for one. */
  readonly shortWindows: readonly number[];
  /** Which requests the library's one key counts. A token bucket or a text is no such key. */
  readonly counts: 'all' | 'allowed' | 'none';
  /** The database of its keys, if that is not 0. */
  readonly database?: number;
  /** Set to 1 for a library that loses concurrent requests on any server. */
  readonly callers?: number;
};

/** A descriptor of Envoy's rate limit service with one entry. */
type Descriptor = { entries: [{ key: string; value: string }]; limit?: object };

const ENVOY_UNITS: Readonly<Record<number, string>> = { 1: 'SECOND', 60: 'MINUTE', 86_400: 'DAY' };

const OUR_REQUESTS: Pick<Application, 'request' | 'shortWindows'> = {
  request: (url, { key, limit, seconds }) =>
    fetch(`${url}/?key=${key}&limit=${limit}&seconds=${seconds}`),
  shortWindows: [1, 2, 4, 8, 16],
};

function ours(
  name: string,
  facilities: readonly Facility[],
  counts: Application['counts'],
  program: () => Command | Promise<Command>,
): Application {
  return {
    name,
    facilities,
    counts,
    command: async (redisPort, port) => [...(await program()), String(redisPort), String(port)],
    ...OUR_REQUESTS,
  };
}

const node = (library: string) => (): Command => [
  process.execPath,
  'test/languages/limiters/node/main.ts',
  library,
];

const python = (library: string) => async (): Promise<Command> => [
  await limitersInterpreter(),
  'test/languages/limiters/python/main.py',
  library,
];

const java = (library: string) => async (): Promise<Command> => [
  ...(await javaWithLibraries()),
  'test/languages/limiters/java/main.java',
  library,
];

const go = (library: string) => async (): Promise<Command> => [await goLimiters(), library];

function laravel(limiter: 'throttle' | 'funnel'): Application {
  return {
    ...OUR_REQUESTS,
    name: `Laravel's Redis::${limiter}`,
    facilities: ['php'],
    counts: 'none',
    command: phpServer('test/languages/limiters/php/laravel.php'),
    request: async (url, rule) => {
      // On any server, a throttle starts again if a request from the second before its window arrives late.
      const leftMs = 1_000 - (Date.now() % 1_000);
      if (limiter === 'throttle' && leftMs < 500) await pause(leftMs + 10);
      return OUR_REQUESTS.request(`${url}/${limiter}`, rule);
    },
  };
}

/** Asks Envoy's rate limit service about one request, with the JSON form of Envoy's gRPC call. */
export function askEnvoyService(
  url: string,
  descriptors: readonly Descriptor[],
): Promise<Response> {
  const body = JSON.stringify({ domain: 'web', descriptors });
  return fetch(`${url}/json`, { method: 'POST', body });
}

export const ENVOY_SERVICE: Application = {
  name: 'envoyproxy/ratelimit',
  facilities: ['go'],
  counts: 'all',
  command: async (redisPort, port) => [
    'env',
    'RUNTIME_ROOT=examples',
    'RUNTIME_SUBDIRECTORY=envoy',
    'RUNTIME_WATCH_ROOT=false',
    'REDIS_SOCKET_TYPE=tcp',
    `REDIS_URL=127.0.0.1:${redisPort}`,
    'EXPIRATION_JITTER_MAX_SECONDS=0',
    'USE_STATSD=false',
    ...['HOST', 'GRPC_HOST', 'DEBUG_HOST'].map((name) => `${name}=127.0.0.1`),
    ...[`PORT=${port}`, 'GRPC_PORT=0', 'DEBUG_PORT=0'],
    await envoyRateLimitService(),
  ],
  request: (url, { key, limit, seconds }) =>
    askEnvoyService(url, [
      {
        entries: [{ key: 'api_key', value: key }],
        limit: { requestsPerUnit: limit, unit: ENVOY_UNITS[seconds] },
      },
    ]),
  // The service has no unit between a second and a minute.
  shortWindows: [1, 1, 1, 1, 1, 1, 60],
};

export const SLIDING_WINDOW = ours(
  'limits, sliding window counter',
  ['python3'],
  'allowed',
  python('sliding-window-counter'),
);

export const APPLICATIONS: readonly Application[] = [
  ours('rate-limiter-flexible', [], 'all', node('rate-limiter-flexible')),
  {
    ...ours('rate-limiter-flexible, on database 1', [], 'all', node('database-1')),
    database: 1,
  },
  ours('rate-limit-redis', [], 'all', node('rate-limit-redis')),
  ours('@fastify/rate-limit', [], 'all', node('fastify')),
  ours('limits, fixed window', ['python3'], 'all', python('fixed-window')),
  SLIDING_WINDOW,
  ours('django-redis', ['python3'], 'all', python('django-redis')),
  ours('ulule/limiter', ['go'], 'all', go('ulule')),
  ours('redis_rate', ['go'], 'none', go('redis_rate')),
  ENVOY_SERVICE,
  ours('a token-bucket script on a hash', [], 'none', node('token-bucket')),
  {
    name: 'Traefik',
    facilities: ['traefik'],
    counts: 'none',
    command: traefikCommand,
    request: askTraefik,
    shortWindows: TRAEFIK_WINDOWS,
  },
];

export const LONG_APPLICATIONS: readonly Application[] = [
  ours("Spring Cloud Gateway's RedisRateLimiter", ['java'], 'none', java('gateway')),
  ours("Redisson's RAtomicLong", ['java'], 'allowed', java('redisson')),
  ours("Spring Data's RedisAtomicLong", ['java'], 'allowed', java('spring-data')),
  ours('bucket4j', ['java'], 'none', java('bucket4j')),
  laravel('throttle'),
  laravel('funnel'),
  {
    name: "Symfony's RateLimiter",
    facilities: ['php'],
    counts: 'none',
    // Without a lock factory, it reads and writes its state in separate steps.
    callers: 1,
    command: phpServer('test/languages/limiters/php/main.php'),
    ...OUR_REQUESTS,
  },
  {
    ...ours('rack-attack on the Rails cache, on database 1', ['ruby'], 'all', () => [
      'ruby',
      'test/languages/limiters/ruby/main.rb',
    ]),
    database: 1,
    // It starts a window with GET and then SET.
    callers: 1,
  },
];
