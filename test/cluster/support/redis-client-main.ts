// Counts with ioredis in its default configuration until a file exists. It runs in a pod; see
// redis-client.ts. Arguments: SECRET_FOLDER KEY STOP_FILE, and optionally a URI instead of the Secret's.
import { Redis } from 'ioredis';
import { existsSync, readFileSync } from 'node:fs';
import { setTimeout as pause } from 'node:timers/promises';

/** With this many connections, it is practically certain that every member gets one. */
const CONNECTIONS = 16;
const PACE_MS = 50;

/** What the client observed. It is printed as JSON. */
export type RedisReport = {
  readonly calls: number;
  readonly distinctValues: number;
  /** The counter's value after the last call. */
  readonly total: number;
  readonly errors: readonly string[];
  /** How often a connection was established again. */
  readonly reconnections: number;
};

const [folder = '', key = '', stopFile = '', givenUri] = process.argv.slice(2);
const values = new Set<number>();
const errors = new Set<string>();
let calls = 0;
let connections = 0;
let handshakes = 0;

const file = (name: string): string => readFileSync(`${folder}/${name}`, 'utf8');
const currentUri = (): string => givenUri ?? file('uri');

function connect(uri: string): Redis {
  const redis = new Redis(uri, {
    ...(uri.startsWith('rediss:') && { tls: { ca: file('ca.crt') } }),
    // A given URI is usually a wrong one, which the default would retry for more than a minute.
    ...(givenUri !== undefined && { maxRetriesPerRequest: 2 }),
  });
  // The client reconnects by itself; only failed calls count as errors.
  redis.on('error', () => undefined);
  return redis;
}

const shouldStop = (): boolean => existsSync(stopFile) || errors.size > 0;

/** Counts until the kubelet delivers another URI, as an application that reloads its Secret does. */
async function countWith(uri: string): Promise<void> {
  connections++;
  const redis = connect(uri).on('ready', () => handshakes++);
  do {
    calls++;
    await redis.incr(key).then(
      (value) => values.add(value),
      (error: unknown) => errors.add(String(error)),
    );
    await pause(PACE_MS);
  } while (!shouldStop() && currentUri() === uri);
  redis.disconnect();
}

async function countOnOwnConnection(): Promise<void> {
  do await countWith(currentUri());
  while (!shouldStop());
}

await Promise.all(Array.from({ length: CONNECTIONS }, countOnOwnConnection));
const reader = connect(currentUri());
const report: RedisReport = {
  calls,
  distinctValues: values.size,
  total: Number(await reader.get(key).catch((error: unknown) => void errors.add(String(error)))),
  errors: [...errors],
  reconnections: handshakes - connections,
};
reader.disconnect();
process.stdout.write(JSON.stringify(report));
