import { randomUUID } from 'node:crypto';
import { createConnection } from 'node:net';
import { setTimeout as pause } from 'node:timers/promises';
import { Client, credentials, Metadata } from '@grpc/grpc-js';
import { connect, type AtomicClient } from '../../client/index.ts';
import { unaryCall } from '../../common/grpc/unary-call.ts';
import { AtomicServiceService, LockRequest } from '../../proto/gen/atomic/v1/atomic.ts';
import type { ClusterProcess, ServerProcess } from '../support/processes/cluster-process.ts';
import { encodeRequest, RawClient, type Request } from '../support/resp/raw-client.ts';

const HANG_GUARD_MS = 120_000;
const KEY_TTL_MS = 2_000;
const LOCK_TTL_MS = 10_000;
const SHORT_WAIT_MS = 50;
const ABANDONED_SESSIONS = 12;
// Long scripts and tokens fill their caches several times in an hour.
const SCRIPT_PADDING = 'x'.repeat(4_096);
const TOKEN_LENGTH = 500;

/**
 * The kinds of work that callers give one server. Keys, tokens and scripts are never reused, so that
 * whatever the server keeps for each of them adds up. Every key expires.
 */
export class Callers implements AsyncDisposable {
  readonly #cluster: ClusterProcess;
  readonly #server: ServerProcess;
  readonly #address: string;
  // These two stay connected, which shows what a server frees only when a connection closes.
  readonly #client: AtomicClient;
  #redis: RawClient;

  constructor(cluster: ClusterProcess, server: ServerProcess) {
    this.#cluster = cluster;
    this.#server = server;
    this.#address = `${cluster.hostOf(server)}:${server.port}`;
    this.#client = connect({ servers: this.#address, direct: false, timeoutMs: HANG_GUARD_MS });
    this.#redis = this.#connectRedis();
  }

  async useLastingConnections(): Promise<void> {
    if (this.#redis.isClosed) this.#redis = this.#connectRedis();
    const token = newToken();
    await send(
      this.#redis,
      ['SET', randomUUID(), 'text', 'PX', String(KEY_TTL_MS)],
      ['CL.THROTTLE', randomUUID(), '5', '5', '1'],
      ['EVAL', "return redis.call('GET', KEYS[1])", '1', randomUUID()],
      lockRequest(randomUUID(), token, SHORT_WAIT_MS),
      ['ATOMIC.UNLOCK', token],
    );
    await useClient(this.#client);
  }

  /** Disconnects with a watched key, in a transaction and in the middle of a command. */
  async useNewConnection(): Promise<void> {
    using redis = this.#connectRedis();
    const key = randomUUID();
    await send(redis, ['HELLO', '3', 'SETNAME', key], ['WATCH', key]);
    await send(redis, ['MULTI'], ['INCR', key], ['PEXPIRE', key, String(KEY_TTL_MS)], ['EXEC']);
    await redis.call(`UNKNOWN-${key}`);
    await send(redis, ['WATCH', key], ['MULTI'], ['GET', key]);
    redis.write('*2\r\n$3\r\nGET');
  }

  async useNewClient(): Promise<void> {
    await using client = connect({ servers: this.#address, timeoutMs: HANG_GUARD_MS });
    await useClient(client);
  }

  /** Leaves what crashed gRPC clients leave: sessions, a held lock and a waiting call. */
  async abandonClient(): Promise<void> {
    const { registerSession, lock } = AtomicServiceService;
    const client = new Client(this.#address, credentials.createInsecure(), {
      'grpc.use_local_subchannel_pool': 1,
    });
    const options = { metadata: new Metadata(), timeoutMs: HANG_GUARD_MS };
    const name = randomUUID();
    const request = () =>
      LockRequest.fromPartial({
        name,
        token: newToken(),
        ttl: { seconds: 2n },
        wait: { seconds: 2n },
      });
    try {
      await Promise.all(
        Array.from({ length: ABANDONED_SESSIONS }, () =>
          unaryCall(client, registerSession, {}, options),
        ),
      );
      await unaryCall(client, lock, request(), options);
      const { path, requestSerialize, responseDeserialize } = lock;
      const waiting = client.makeUnaryRequest(
        path,
        requestSerialize,
        responseDeserialize,
        request(),
        () => undefined,
      );
      await pause(SHORT_WAIT_MS);
      waiting.cancel();
    } finally {
      client.close();
    }
  }

  /** Runs a script that succeeds, and one that raises an error. */
  async runNewScripts(): Promise<void> {
    using redis = this.#connectRedis();
    const key = randomUUID();
    const source = `return redis.call('SET', KEYS[1], #'${key}${SCRIPT_PADDING}', 'PX', ${KEY_TTL_MS})`;
    await send(redis, ['EVAL', source, '1', key]);
    await redis.call('EVAL', `error('${key}${SCRIPT_PADDING}')`, '0');
  }

  /** One waiter disconnects, one times out, one yields to its own unlock, and one gets the lock. */
  async contend(): Promise<void> {
    using holder = this.#connectRedis();
    using waiter = this.#connectRedis();
    const name = randomUUID();
    const [first, withdrawn, next] = [newToken(), newToken(), newToken()];
    await send(holder, lockRequest(name, first, 0));
    waiter.write(encodeRequest(lockRequest(name, next, LOCK_TTL_MS)));
    {
      using leaver = this.#connectRedis();
      leaver.write(encodeRequest(lockRequest(name, newToken(), LOCK_TTL_MS)));
      await send(holder, lockRequest(name, newToken(), SHORT_WAIT_MS));
    }
    await send(holder, lockRequest(name, withdrawn, SHORT_WAIT_MS), ['ATOMIC.UNLOCK', withdrawn]);
    await send(holder, ['ATOMIC.UNLOCK', first]);
    const grant = await waiter.reply();
    if (!grant.startsWith(':')) throw new Error(`the waiter got ${grant.trim()}`);
    await send(waiter, ['ATOMIC.UNLOCK', next]);
  }

  async scrape(): Promise<void> {
    for (const path of ['/metrics', '/readyz', `/${randomUUID()}`]) {
      const response = await this.#cluster.http(this.#server, path);
      if (response === undefined) throw new Error(`no response to GET ${path}`);
      await response.text();
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#redis[Symbol.dispose]();
    await this.#client.close();
  }

  #connectRedis(): RawClient {
    const socket = createConnection(this.#server.respPort, this.#cluster.hostOf(this.#server));
    return new RawClient(socket.setTimeout(HANG_GUARD_MS, () => socket.destroy()));
  }
}

async function useClient(client: AtomicClient): Promise<void> {
  const key = randomUUID();
  await Promise.all([
    client.add(key, 1n, { ttlMs: KEY_TTL_MS, requestId: key }),
    client.withLock(randomUUID(), { ttlMs: LOCK_TTL_MS }, () => client.get(key)),
  ]);
}

/** Pipelines commands. @throws Error if a reply is an error. */
async function send(redis: RawClient, ...requests: readonly Request[]): Promise<void> {
  redis.write(requests.map(encodeRequest).join(''));
  const error = (await redis.replies(requests.length)).find((reply) => reply.startsWith('-'));
  if (error !== undefined) throw new Error(error.trim());
}

function lockRequest(name: string, token: string, waitMs: number): Request {
  return ['ATOMIC.LOCK', name, token, String(LOCK_TTL_MS), 'WAIT', String(waitMs)];
}

function newToken(): string {
  return randomUUID().padEnd(TOKEN_LENGTH, '-');
}
