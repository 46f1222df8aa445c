// Counts or locks over TLS and prints each outcome as a line of JSON, until standard input ends.
// It runs in a pod; see tls-callers.ts. Arguments: SECRET_FOLDER CLIENT_MODULE KEY REDIS_KEY CALLER...
import { Redis } from 'ioredis';
import { readFileSync } from 'node:fs';
import type { TLSSocket } from 'node:tls';
import type * as library from '../../../client/index.ts';
import { LockCallers } from './lock-callers.ts';
import { repeatCall, timedCall, type Call } from './paced-calls.ts';

/** `newClient` and `newRedis` connect for each call. All but `newRedis` use gRPC. */
export type Caller = 'keptClient' | 'newClient' | 'newRedis' | 'lockHolder' | 'lockTurns';

const PACE_MS = { keptClient: 20, newClient: 500, newRedis: 250, lockHolder: 250, lockTurns: 20 };
/** On a busy machine, a call can take longer than the default. */
const TIMEOUT_MS = 60_000;

const [folder = '', module = '', key = '', redisKey = '', ...callers] = process.argv.slice(2);
const { connect } = (await import(module)) as typeof library;

const file = (name: string): string => readFileSync(`${folder}/${name}`, 'utf8');
const newClient = () =>
  connect({ url: file('grpc-uri'), tls: { caFile: `${folder}/ca.crt` }, timeoutMs: TIMEOUT_MS });
const kept = newClient();
let locks: LockCallers | undefined;
const lockCallers = () => (locks ??= new LockCallers(newClient));

async function addWithNewClient() {
  const client = newClient();
  try {
    return { value: Number((await client.add(key)).value) };
  } finally {
    await client.close();
  }
}

/** It does not connect again, so one failed handshake fails the call. */
async function addWithNewRedis() {
  const options = { tls: { ca: file('ca.crt') }, retryStrategy: null, connectTimeout: TIMEOUT_MS };
  const redis = new Redis(file('uri'), options);
  let cause: unknown;
  redis.on('error', (error) => (cause = error));
  try {
    const value = await redis.incr(redisKey);
    const { serialNumber = '', issuer = '' } =
      (redis.stream as TLSSocket).getPeerX509Certificate() ?? {};
    return { value, shown: { serialNumber, issuer } };
  } catch (error) {
    throw cause ?? error;
  } finally {
    redis.disconnect();
  }
}

const CALLS = {
  keptClient: async () => ({ value: Number((await kept.add(key)).value) }),
  newClient: addWithNewClient,
  newRedis: addWithNewRedis,
  lockHolder: () => lockCallers().hold(),
  lockTurns: () => lockCallers().takeTurns(),
};

function print(call: Call): void {
  process.stdout.write(`${JSON.stringify(call)}\n`);
}

function repeat(caller: Caller): Promise<void> {
  return repeatCall(caller, CALLS[caller], { paceMs: PACE_MS[caller], signal: stop.signal }, print);
}

const stop = new AbortController();
process.stdin.resume().on('end', () => {
  stop.abort();
});
// The rules of a Service reach the nodes some time after its pods are ready.
await kept.get(key);
await Promise.all((callers as Caller[]).map(repeat));
await kept.close();
if (locks !== undefined) print(await timedCall('lockHolder', () => lockCallers().close()));
