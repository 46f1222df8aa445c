// Counts with ioredis in its default configuration until a file exists. It runs in a pod; see
// redis-client.ts. Arguments: HOST KEY STOP_FILE, and optionally PASSWORD and TLS_FOLDER.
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

const [host = '', key = '', stopFile = '', password = '', tlsFolder = ''] = process.argv.slice(2);
const values = new Set<number>();
const errors = new Set<string>();
let calls = 0;
let handshakes = 0;

function connect(): Redis {
  const file = (name: string): Buffer => readFileSync(`${tlsFolder}/${name}`);
  const redis = new Redis({
    host,
    ...(password !== '' && { password }),
    ...(tlsFolder !== '' && {
      tls: { ca: file('ca.crt'), cert: file('tls.crt'), key: file('tls.key') },
    }),
  });
  // The client reconnects by itself; only failed calls count as errors.
  redis.on('error', () => undefined);
  return redis;
}

async function countOnOwnConnection(): Promise<void> {
  const redis = connect().on('ready', () => handshakes++);
  do {
    calls++;
    await redis.incr(key).then(
      (value) => values.add(value),
      (error: unknown) => errors.add(String(error)),
    );
    await pause(PACE_MS);
  } while (!existsSync(stopFile) && errors.size === 0);
  redis.disconnect();
}

await Promise.all(Array.from({ length: CONNECTIONS }, countOnOwnConnection));
const reader = connect();
const report: RedisReport = {
  calls,
  distinctValues: values.size,
  total: Number(await reader.get(key).catch((error: unknown) => void errors.add(String(error)))),
  errors: [...errors],
  reconnections: handshakes - CONNECTIONS,
};
reader.disconnect();
process.stdout.write(JSON.stringify(report));
