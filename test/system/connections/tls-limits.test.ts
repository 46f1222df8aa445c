// The limits on connections and their memory, with TLS as in a default cluster.
import { status } from '@grpc/grpc-js';
import { afterAll, describe, expect, it } from '@jest/globals';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { connect as connectTcp } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { connect as connectTls } from 'node:tls';
import { createClient } from 'redis';
import * as api from '../../../proto/gen/atomic/v1/atomic.ts';
import { TestAuthority, writeTlsFolder } from '../../../scripts/certificate-authority.ts';
import { measureResident } from '../../soak/resident.ts';
import { grpcFrame } from '../../support/network/greedy-callers.ts';
import { endingOf, GrpcCaller } from '../../support/network/grpc-caller.ts';
import {
  ClusterProcess,
  type ClusterProcessOptions,
} from '../../support/processes/cluster-process.ts';
import { MemoryCgroup } from '../../support/processes/memory-cgroup.ts';
import { requires } from '../../support/requires.ts';
import { RawClient } from '../../support/resp/raw-client.ts';

const KIB = 1 << 10;
const MIB = 1 << 20;
const PRELOAD = join(import.meta.dirname, '../../support/preloads/write-resident-memory.mjs');
const TOO_MANY = 'ERR max number of clients reached';

const folder = mkdtempSync(join(tmpdir(), 'atomicraft-'));
const authority = await TestAuthority.create('trusted');
const certify = async (name: string) => ({
  ...(await authority.issue({ names: [name, '127.0.0.1'] })),
  ca: authority.cert,
});
writeTlsFolder(join(folder, 'tls'), await certify('server.test'));
const tls = await certify('app.test');

afterAll(() => {
  rmSync(folder, { recursive: true });
});

const { list, get, batch, session } = api.AtomicServiceService;
const { backup } = api.MaintenanceServiceService;
const BACKUP = backup.requestSerialize(api.BackupRequest.create({ group: 'Atomic' }));
const PAGE = list.requestSerialize(api.ListRequest.create({ pageSize: 1_000 }));
const GET = get.requestSerialize(api.GetRequest.create({ name: 'key' }));

async function serverIn(open: AsyncDisposableStack, options: Partial<ClusterProcessOptions> = {}) {
  const cluster = new ClusterProcess({
    size: 1,
    resp: true,
    nodeFlags: ['--import', PRELOAD],
    env: { HEAP_SNAPSHOT_FOLDER: folder },
    flagsOf: () => [`--tls_path=${join(folder, 'tls')}`, '--tls_peer_names=server.test'],
    ...options,
  });
  open.defer(() => cluster.stop());
  await cluster.start();
  const server = cluster.server(0);
  const redis = () =>
    open.use(new RawClient(connectTls({ host: '127.0.0.1', port: server.respPort, ...tls })));
  return {
    cluster,
    server,
    redis,
    grpc: (settings = {}) => open.use(new GrpcCaller({ port: server.port, tls }, settings)),
    resident: () => measureResident(cluster, server, folder),
    /** Stores the keys of a page of 64 KiB. */
    fill: async (database = 0) => {
      using client = redis();
      await client.call('SELECT', String(database));
      for (let at = 0; at < 128; at++) await client.call('INCR', String(at).padEnd(500, 'k'));
    },
  };
}

describe('gRPC connections', () => {
  requires('root', 'memoryCgroup')(
    'stay within their memory, at the limit of 256 MiB',
    async () => {
      using cgroup = new MemoryCgroup(256 * MIB);
      await using open = new AsyncDisposableStack();
      const options = { hosts: cgroup.hosts, flags: ['--tls_admin_names=admin.test'] };
      const { cluster, server, grpc, fill, resident } = await serverIn(open, options);
      for (const database of [0, 1, 2, 3]) await fill(database);
      const admitted: GrpcCaller[] = [];
      for (let next = grpc(); (await next.call(get.path, GET)).code === 0; next = grpc()) {
        admitted.push(next);
      }
      expect(admitted).toHaveLength(230);
      const [modest, ...others] = admitted as [GrpcCaller, ...GrpcCaller[]];
      const isRetired = ({ session }: GrpcCaller) => session.closed || session.destroyed;

      // The first pages also leave compiled code.
      for (let count = 0; count < 100; count++) await modest.call(list.path, PAGE);
      const before = await resident();
      for (const caller of others) {
        expect((await caller.call(list.path, PAGE)).response.length).toBeGreaterThan(64_000);
      }
      const growth = (await resident()).nativeBytes - before.nativeBytes;
      // An idle connection takes 84 KiB, and counts as 128.
      expect(growth / others.length).toBeLessThan(44 * KIB);
      expect(admitted.filter(isRetired)).toHaveLength(0);

      // A backup leaves the largest buffers, and may take longer than a retired connection lasts.
      const admin = open.use(
        new GrpcCaller({ port: server.port, tls: await certify('admin.test') }),
      );
      expect((await admin.call(backup.path, BACKUP)).response.length).toBeGreaterThan(250_000);

      // Large requests leave buffers that only the end of the connection frees.
      const read = { request: { $case: 'get', get: { name: 'k'.repeat(500) } } } as const;
      const operations = Array.from({ length: 120 }, () => read);
      const large = batch.requestSerialize(api.BatchRequest.create({ operations }));
      const heavy = others.slice(0, 220);
      for (const caller of heavy) expect((await caller.call(batch.path, large)).code).toBe(0);
      await cluster.until('some are told to reconnect', () => heavy.some(isRetired));
      expect(admitted.filter((each) => isRetired(each) && !heavy.includes(each))).toHaveLength(0);
      expect(isRetired(admin)).toBe(false);
      await cluster.until('a new one is served', async () => {
        return (await grpc().call(get.path, GET)).code === 0;
      });
    },
  );

  requires('linux')('hold few unread pages, and get all of them once they read', async () => {
    await using open = new AsyncDisposableStack();
    const { cluster, server, grpc, fill, resident } = await serverIn(open);
    await fill();
    const [other, caller] = [grpc(), grpc({ initialWindowSize: 0 })];
    const before = await resident();
    let responses = 0;
    const streams = Array.from({ length: 900 }, () =>
      caller
        .begin(list.path)
        .end(grpcFrame(PAGE))
        .on('response', () => responses++),
    );
    const endings = streams.slice(800).map(endingOf);
    await cluster.until('the first pages are ready', () => responses > 0);
    // Pages are served in order, so these would follow all that have started.
    for (let page = 0; page < 2; page++) {
      await cluster.until('another caller gets a page', async () => {
        const { code } = await other.call(list.path, PAGE);
        // On a busy machine, the 900 calls overload the keyspace for a moment.
        expect([status.OK, status.RESOURCE_EXHAUSTED]).toContain(code);
        return code === 0;
      });
    }
    expect((await resident()).totalBytes - before.totalBytes).toBeLessThan(48 * MIB);
    expect(await cluster.metric(server, 'atomic_caller_memory_used_bytes')).toBeLessThan(16 * MIB);
    expect(responses).toBe(4);

    // Cancelled calls give up their turns, whether they have started or not.
    for (const stream of streams.slice(0, 800)) {
      stream.destroy();
      await once(stream, 'close');
    }
    caller.session.settings({ initialWindowSize: 65_535 });
    for (const { code, response } of await Promise.all(endings)) {
      expect([code, list.responseDeserialize(response).counters.length]).toEqual([0, 128]);
    }
  });

  it('hold few unread pages of sessions too', async () => {
    await using open = new AsyncDisposableStack();
    const { cluster, server, grpc, fill } = await serverIn(open);
    await fill();
    const [other, caller] = [grpc(), grpc({ initialWindowSize: 0 })];
    const page = { kind: api.OperationBatch_Kind.KIND_LIST, list: { pageSize: 1_000 } };
    const batches = Array.from({ length: 60 }, (_, number) => ({
      ...page,
      number,
      timeoutMs: 60_000,
    }));
    const message = grpcFrame(session.requestSerialize(api.SessionRequest.create({ batches })));
    const streams = Array.from({ length: 4 }, () => caller.begin(session.path).end(message));
    const endings = streams.map(endingOf);
    const usedBytes = () => cluster.metric(server, 'atomic_caller_memory_used_bytes');
    await cluster.until('the first pages are ready', async () => (await usedBytes()) > 256 * KIB);
    // Pages are served in order, so this follows all that have started.
    expect((await other.call(list.path, PAGE)).code).toBe(0);
    expect(await usedBytes()).toBeLessThan(MIB);

    caller.session.settings({ initialWindowSize: 65_535 });
    for (const { code, response } of await Promise.all(endings)) {
      expect(code).toBe(0);
      expect(response.length).toBeGreaterThan(batches.length * 64_000);
    }
  });
});

describe('beyond the limit on connections', () => {
  it('Redis clients get an error, as far as a bounded number of handshakes allows', async () => {
    await using open = new AsyncDisposableStack();
    const { cluster, server, redis } = await serverIn(open, {
      flags: ['--resp_connections_max=2'],
    });
    const first = redis();
    expect(await first.call('PING')).toBe('+PONG\r\n');

    // These compete for the last place, so some lose it during their handshake.
    const burst = Array.from({ length: 30 }, redis);
    const replies = await Promise.all(burst.map((client) => client.call('PING')));
    expect(replies.filter((reply) => reply !== `-${TOO_MANY}\r\n`)).toEqual(['+PONG\r\n']);

    const address = { host: '127.0.0.1', port: server.respPort };
    const stock = createClient({
      socket: { ...address, ...tls, tls: true, reconnectStrategy: false },
    });
    await expect(stock.on('error', () => undefined).connect()).rejects.toThrow(TOO_MANY);

    const silent = Array.from({ length: 150 }, () =>
      connectTcp(address)
        .on('error', () => undefined)
        .resume(),
    );
    for (const socket of silent) open.defer(() => void socket.destroy());
    await cluster.until('silent callers are closed', () => silent.every(({ closed }) => closed));
    expect(await redis().call('PING')).toBe(`-${TOO_MANY}\r\n`);
    expect(await first.call('PING')).toBe('+PONG\r\n');
  });
});
