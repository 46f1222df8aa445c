import { describe, expect } from '@jest/globals';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { Redis } from 'ioredis';
import { connect } from '../../client/index.ts';
import { encodeRows } from '../../common/counters/row-writer.ts';
import {
  AtomicServiceService as Counters,
  ListRequest,
  SessionRequest,
} from '../../proto/gen/atomic/v1/atomic.ts';
import { TestAuthority, writeTlsFolder } from '../../scripts/certificate-authority.ts';
import { leasePorts } from '../support/network/port-lease.ts';
import { ClusterProcess } from '../support/processes/cluster-process.ts';
import { GreedyCallers, grpcFrame } from '../support/network/greedy-callers.ts';
import { MemoryCgroup } from '../support/processes/memory-cgroup.ts';
import { requires } from '../support/requires.ts';

const MIB = 1 << 20;
const ports = leasePorts();
const LONG_NAME = 'k'.repeat(500);

const authority = await TestAuthority.create('trusted');
const certify = async (name: string) => ({
  ...(await authority.issue({ names: [name, '127.0.0.1'] })),
  ca: authority.cert,
});
const app = await certify('app.test');
const client = { port: ports.first, tls: app };
const noRole = { port: ports.first, tls: await certify('other.test') };
const redis = { port: ports.at(50), tls: app };
const health = { port: ports.at(60) };
const http = { port: ports.at(100) };

const GZIP = { 'grpc-encoding': 'gzip' };
const WATCH = '/grpc.health.v1.Health/Watch';
const zeros = (bytes: number): Buffer => grpcFrame(Buffer.alloc(bytes), { gzip: true });
const page = grpcFrame(ListRequest.encode(ListRequest.create({ pageSize: 1_000 })).finish());

function sessionMessage(batches: number, operations: Uint8Array, options = {}): Buffer {
  const request = SessionRequest.create({
    batches: Array.from({ length: batches }, () => ({ operations })),
  });
  return grpcFrame(SessionRequest.encode(request).finish(), options);
}
const writes = (count: number): Uint8Array =>
  encodeRows(Array(count).fill({ type: 'add', key: LONG_NAME, delta: 1n })).bytes;
const SESSIONS = { path: Counters.session.path, staysOpen: true };

type Loads = Readonly<Record<string, (callers: GreedyCallers) => void>>;

const UNREAD_OR_DENIED: Loads = {
  'compressed calls to the health port': (callers) =>
    callers.call(health, {
      path: WATCH,
      body: zeros(15 * MIB),
      headers: GZIP,
      calls: 16,
      connections: 8,
    }),
  'compressed calls without a role': (callers) =>
    callers.call(noRole, {
      path: Counters.add.path,
      body: zeros(4 * MIB),
      headers: GZIP,
      calls: 128,
    }),
  'unread List responses': (callers) =>
    callers.call(client, { path: Counters.list.path, body: page, calls: 900 }),
  'pipelined HTTP requests': (callers) => {
    const requests = 'GET /metrics HTTP/1.1\r\nHost: a\r\n\r\n';
    callers.send(http, requests.repeat(1_000), { connections: 20 });
    callers.send(http, requests, { connections: 200 });
  },
  '200 Redis clients that never read': (callers) =>
    callers.send(redis, `ECHO ${'a'.repeat(1_000)}\r\nINCR greedy\r\n`.repeat(60), {
      connections: 200,
    }),
  'Redis commands with long replies': (callers) =>
    callers.send(redis, 'SCAN 0 COUNT 1000\r\n'.repeat(100), { connections: 200 }),
};

const STREAMS: Loads = {
  'compressed writes on streams': (callers) => {
    const body = sessionMessage(1, writes(7_000), { gzip: true });
    callers.call(client, { ...SESSIONS, body, headers: GZIP, calls: 20, connections: 8 });
  },
  'many small batches on streams': (callers) => {
    const get = encodeRows([{ type: 'get', key: 1n }]).bytes;
    const messages = [sessionMessage(2_000, get), sessionMessage(2_000, Uint8Array.of())];
    const body = Buffer.concat(Array(8).fill(Buffer.concat(messages)));
    callers.call(client, { ...SESSIONS, body, calls: 5, connections: 8 });
  },
  'unfinished messages': (callers) => {
    const body = sessionMessage(1, writes(7_000)).subarray(0, -1);
    callers.call(client, { ...SESSIONS, body, calls: 10, connections: 10 });
  },
};

const OPEN_CALLS: Loads = {
  'open calls with large headers': (callers) => {
    const headers = { padding: 'a'.repeat(4_000) };
    const body = grpcFrame(Uint8Array.of());
    callers.call(client, { path: WATCH, body, headers, calls: 1_000, connections: 20 });
  },
  'idle connections on every port': (callers) => {
    const open = { path: WATCH, body: grpcFrame(Uint8Array.of()), calls: 1 };
    callers.call(noRole, { ...open, connections: 800 });
    callers.call(health, { ...open, connections: 400 });
    callers.send(redis, 'PING\r\n', { connections: 800, times: 1 });
  },
};

/** Applies the loads to one server, one after the other, while two other clients keep counting. */
async function survive(loads: Loads): Promise<void> {
  using cgroup = new MemoryCgroup(256 * MIB);
  await using cleanup = new AsyncDisposableStack();
  const cluster: ClusterProcess = new ClusterProcess({
    size: 1,
    ports,
    resp: true,
    hosts: cgroup.hosts,
    flags: [
      `--health_port=${health.port}`,
      '--tls_peer_names=server.test',
      '--tls_client_names=app.test',
    ],
    flagsOf: () => [`--tls_path=${join(cluster.folder, 'server')}`],
  });
  cleanup.defer(() => cluster.stop());
  writeTlsFolder(join(cluster.folder, 'server'), await certify('server.test'));
  writeTlsFolder(join(cluster.folder, 'app'), app);
  await cluster.start();
  const { child, log } = cluster.server(0);
  const killed = once(child, 'exit').then(() => `was ended by ${child.signalCode ?? 'an error'}`);
  const tls = { folder: join(cluster.folder, 'app') };
  const counter = connect({ servers: cluster.conf, tls, timeoutMs: 60_000 });
  cleanup.defer(() => counter.close());
  // Without reconnects, a command fails if the server closes this connection.
  const ioredis = new Redis(redis.port, '127.0.0.1', { tls: app, retryStrategy: () => null });
  cleanup.defer(() => ioredis.disconnect());
  await Promise.all(Array.from({ length: 1_000 }, (_, at) => counter.add(`${LONG_NAME}${at}`, 1n)));

  await cluster.until('the budget follows the memory limit', async () => {
    const metrics = await (await cluster.probe(cluster.server(0), '/metrics'))?.text();
    return metrics?.includes(`atomic_caller_memory_budget_bytes ${16 * MIB}\n`) === true;
  });

  let count = 0n;
  const keepCounting = async (callers: GreedyCallers): Promise<string> => {
    do {
      expect((await counter.add('count', 1n)).value).toBe(++count);
      expect(await ioredis.ping()).toBe('PONG');
    } while (!callers.hasSettled);
    return 'kept serving';
  };
  for (const [name, load] of Object.entries(loads)) {
    using callers = new GreedyCallers();
    load(callers);
    expect([name, await Promise.race([keepCounting(callers), killed])]).toEqual([
      name,
      'kept serving',
    ]);
  }
  expect(readFileSync(log, 'utf8')).not.toContain('exception');
}

describe('a server with TLS in a cgroup of 256 MiB', () => {
  const test = requires('root', 'memoryCgroup');
  test('survives denied calls and unread responses on every port', () => survive(UNREAD_OR_DENIED));
  test('survives large and unfinished messages on streams', () => survive(STREAMS));
  test('survives many open calls and connections', () => survive(OPEN_CALLS));
});
