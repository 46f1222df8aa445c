import { afterEach, expect, it } from '@jest/globals';
import {
  Metadata,
  Server,
  ServerCredentials,
  credentials,
  type ServerDuplexStream,
} from '@grpc/grpc-js';
import { once } from 'node:events';
import { createServer } from 'node:net';
import { promisify } from 'node:util';
import {
  AtomicServiceService,
  BatchResult,
  type SessionRequest,
  type SessionResponse,
} from '../../../../../../proto/gen/atomic/v1/atomic.ts';
import { KEYSPACE_METADATA } from '../../../../../../common/model/keyspace.ts';
import { toPeerId } from '../../../../../../common/model/peer-id.ts';
import type { LeaderConnection } from '../../../../../../server/atomic/forwarding/leader-link.ts';
import {
  STREAM_IDLE_MS,
  connectToLeader,
} from '../../../../../../server/ports/grpc/counters/leader-connection.ts';
import { until } from '../../../../../../scripts/until.ts';
import { ManualClock } from '../../../../../support/manual-clock.ts';
import { leasePort } from '../../../../../support/network/port-lease.ts';
import { MemberChannels } from '../../../../../../server/raft/transport/member-channels.ts';

type Stream = { readonly keyspace: string; readonly peer: string; readonly ended: Promise<void> };

let running = new DisposableStack();

afterEach(() => {
  running.dispose();
  running = new DisposableStack();
});

/** Connects to a leader that responds to every batch, except in the keyspace `silent`. */
async function connected() {
  const streams: Stream[] = [];
  const server = new Server();
  running.defer(() => {
    server.forceShutdown();
  });
  const session = (call: ServerDuplexStream<SessionRequest, SessionResponse>): void => {
    const keyspace = String(call.metadata.get(KEYSPACE_METADATA)[0]);
    const ended = new Promise<void>((resolve) => call.on('end', resolve));
    streams.push({ keyspace, peer: call.getPeer(), ended });
    call.sendMetadata(new Metadata());
    call.on('data', ({ batches }: SessionRequest) => {
      const results = batches.map(({ number }) => BatchResult.create({ number }));
      if (keyspace !== 'silent') call.write({ results });
    });
  };
  server.addService({ session: AtomicServiceService.session }, { session });
  const bind = promisify(server.bindAsync.bind(server));
  const port = await bind('127.0.0.1:0', ServerCredentials.createInsecure());
  return { streams, ...connectionTo(port) };
}

function connectionTo(port: number) {
  const clock = new ManualClock();
  const connection = connectToLeader(
    toPeerId(`127.0.0.1:${port}`),
    { clusterId: '', lineage: 'first' },
    {
      group: 'Atomic',
      clock,
      node: { evidenceFor: () => undefined },
      members: new MemberChannels(credentials.createInsecure()),
    },
  );
  running.defer(() => {
    connection.close('the test has ended');
  });
  return { clock, connection };
}

function ping(connection: LeaderConnection, keyspace: string): Promise<unknown> {
  return new Promise((resolve) => {
    connection.stream(keyspace).ping({ deadline: Infinity, succeeded: resolve, failed: resolve });
  });
}

it('opens one stream for each keyspace, on one connection', async () => {
  const { streams, connection } = await connected();
  for (const keyspace of ['shop', 'other', 'shop']) await ping(connection, keyspace);
  expect(streams.map(({ keyspace }) => keyspace)).toEqual(['shop', 'other']);
  expect(new Set(streams.map(({ peer }) => peer)).size).toBe(1);
});

it('ends an idle stream, and opens another for the next call', async () => {
  const { streams, clock, connection } = await connected();
  await ping(connection, 'shop');
  for (let sweep = 0; sweep < 2; sweep++) {
    await clock.advance(STREAM_IDLE_MS, STREAM_IDLE_MS);
    await ping(connection, 'default');
  }
  await streams[0]?.ended;
  expect(await ping(connection, 'shop')).toBeUndefined();
  expect(streams.map(({ keyspace }) => keyspace)).toEqual(['shop', 'default', 'shop']);
});

it('is not silent while only one keyspace waits for the leader', async () => {
  const { clock, connection } = await connected();
  void ping(connection, 'silent');
  await clock.advance(5_000, 5_000);
  expect(connection.silentMs()).toBe(5_000);
  await ping(connection, 'default');
  expect(connection.silentMs()).toBe(0);
});

it('is queued once TCP has connected to a leader that does not respond', async () => {
  const port = leasePort();
  const silent = createServer((socket) => socket.on('error', () => undefined).resume());
  running.defer(() => silent.close());
  await once(silent.listen(port, '127.0.0.1'), 'listening');
  const { connection } = connectionTo(port);
  void ping(connection, 'default');
  expect(connection.isQueued()).toBe(false);
  await until(() => connection.isQueued());
});

it('is not queued after a response', async () => {
  const { connection } = await connected();
  await ping(connection, 'default');
  expect(connection.isQueued()).toBe(false);
});
