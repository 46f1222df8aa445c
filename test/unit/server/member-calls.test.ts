import { afterEach, describe, expect, it, jest } from '@jest/globals';
import {
  Metadata,
  Server,
  ServerCredentials,
  status as Status,
  type handleUnaryCall,
} from '@grpc/grpc-js';
import { promisify } from 'node:util';
import { MaintenanceServiceService } from '../../../proto/gen/atomic/v1/atomic.ts';
import { until } from '../../../scripts/until.ts';
import { CliServiceService } from '../../../proto/gen/raft/v1/cli.ts';
import { RELAY_METADATA } from '../../../common/grpc/unary-call.ts';
import { DEFAULT_KEYSPACE } from '../../../common/model/keyspace.ts';
import { toPeerId } from '../../../common/model/peer-id.ts';
import { AdminRelay } from '../../../server/ports/grpc/admin-relay.ts';
import { ClockSkews } from '../../../server/atomic/clock-skews.ts';
import { observePeer } from '../../../server/observability/peer-observer.ts';
import { MaintenanceClient } from '../../../server/ports/grpc/counters/maintenance-client.ts';
import { connectToLeader } from '../../../server/ports/grpc/counters/leader-connection.ts';
import {
  peerAddress,
  silentLogger,
  systemClock as clock,
  type NodeStatus,
  type PeerId,
} from '../../../server/raft/index.ts';
import { NetworkTransport } from '../../../server/raft/transport/peer/network-transport.ts';
import { proxyVariables, SilentListener } from '../../support/network/silent-listener.ts';
import { addressed, heartbeat } from '../../support/raft/transport-host.ts';

const group = 'g';
const SELF = toPeerId('127.0.0.1:1');

type Caller = {
  readonly transport: NetworkTransport;
  readonly peer: PeerId;
  /** Takes what the owner of the call closes when it gives up. */
  readonly owned: AsyncDisposableStack;
};

const maintenanceClient = ({ members }: NetworkTransport) =>
  new MaintenanceClient(group, members, new ClockSkews(clock));

/** Returns a function that relays one call to the peer, and resolves with its error. */
function relayTo({ transport: { members }, peer, owned }: Caller): () => Promise<unknown> {
  const configuration = { voters: new Set([SELF, peer]), learners: new Set() };
  const status = { peer: SELF, configuration: { configuration } } as unknown as NodeStatus;
  const relay = new AdminRelay({ findNode: () => ({ status: () => status }), members });
  owned.defer(() => {
    relay.close();
  });
  const metadata = new Metadata();
  metadata.set(RELAY_METADATA, peerAddress(peer));
  const { getStatus = jest.fn() } = relay.wrap(CliServiceService, { getStatus: jest.fn() });
  return () =>
    new Promise((respond) => {
      Reflect.apply(getStatus, undefined, [{ metadata, request: { groupId: group } }, respond]);
    });
}

/** Each function starts one call, and does not wait for its result. */
const KINDS: Record<string, (caller: Caller) => unknown> = {
  "Raft's stream": ({ transport, peer }) => {
    transport.send([addressed(heartbeat(SELF, peer))]);
  },
  'a snapshot download': ({ transport, peer }) =>
    transport.openCopy({ group, peer, local: SELF, copyId: 'c' }).list(AbortSignal.any([])),
  forwarding: ({ transport: { members }, peer, owned }) => {
    const origin = { clusterId: '', lineage: 'first' };
    const connection = connectToLeader(peer, origin, {
      group,
      clock,
      members,
      node: { evidenceFor: () => undefined },
    });
    connection.stream(DEFAULT_KEYSPACE);
    owned.defer(() => {
      connection.close('the leader did not respond');
    });
  },
  'a relayed call': (caller) => relayTo(caller)(),
  'the self-check': ({ transport, peer }) => maintenanceClient(transport).fetchHash(peer, 1),
  'the query for settings': ({ transport, peer }) =>
    maintenanceClient(transport).fetchSettings(peer),
  'the status page': ({ transport, peer }) => observePeer(transport.members, group, peer, 1),
};

afterEach(() => {
  jest.restoreAllMocks();
});

describe.each(Object.entries(KINDS))('%s', (_kind, start) => {
  it('ignores the proxy variables, and leaves no socket to a silent member', async () => {
    await using proxy = await SilentListener.start();
    await using member = await SilentListener.start();
    jest.replaceProperty(process, 'env', { ...process.env, ...proxyVariables(proxy.port) });
    {
      await using owned = new AsyncDisposableStack();
      const transport = owned.use(new NetworkTransport({ clock, logger: silentLogger }));
      const peer = toPeerId(`127.0.0.1:${member.port}`);
      Promise.resolve(start({ transport, peer, owned })).catch(() => undefined);
      await until(() => [...proxy.sockets, ...member.sockets].some((one) => one.bytesRead > 0));
    }
    expect(proxy.sockets).toHaveLength(0);
    await until(() => member.sockets.every(({ closed }) => closed));
  });
});

it('calls on the same connection while a slow member has not served it', async () => {
  await using member = await SilentListener.start();
  await using transport = new NetworkTransport({ clock, logger: silentLogger });
  const peer = toPeerId(`127.0.0.1:${member.port}`);
  const request = { groupId: group, linearizable: false };
  for (let call = 0; call < 3; call++) {
    const result = transport.members.call(peer, CliServiceService.getStatus, request, 1_100);
    await expect(result).rejects.toMatchObject({ code: Status.DEADLINE_EXCEEDED });
  }
  expect(member.sockets).toHaveLength(1);
});

it('relays on the same connection while a slow member has not served it', async () => {
  await using member = await SilentListener.start();
  await using owned = new AsyncDisposableStack();
  const transport = owned.use(new NetworkTransport({ clock, logger: silentLogger }));
  const relay = relayTo({ transport, peer: toPeerId(`127.0.0.1:${member.port}`), owned });
  for (let call = 0; call < 2; call++) {
    expect(await relay()).toMatchObject({ code: Status.UNAVAILABLE });
  }
  expect(member.sockets).toHaveLength(1);
});

it('replaces a connection that has become silent, and keeps one that responds', async () => {
  const report = { term: 1, leader: '', isContinuous: true, catchUpIndex: 0, cannotClose: false };
  const connections = new Set<string>();
  let silent = new Set<string>();
  const getContinuity: handleUnaryCall<unknown, typeof report> = (call, respond) => {
    connections.add(call.getPeer());
    if (!silent.has(call.getPeer())) respond(null, report);
  };
  await using owned = new AsyncDisposableStack();
  const server = owned.adopt(new Server(), (started) => {
    started.forceShutdown();
  });
  server.addService(MaintenanceServiceService, { getContinuity });
  const bind = promisify(server.bindAsync.bind(server));
  const peer = toPeerId(
    `127.0.0.1:${await bind('127.0.0.1:0', ServerCredentials.createInsecure())}`,
  );
  const transport = owned.use(new NetworkTransport({ clock, logger: silentLogger }));
  const { members } = transport;
  const client = maintenanceClient(transport);
  const call = () => members.call(peer, MaintenanceServiceService.getContinuity, { group }, 2_000);
  await call();
  await expect(client.fetchHash(peer, 1)).rejects.toMatchObject({ code: Status.UNIMPLEMENTED });
  await call();
  expect(connections.size).toBe(1);

  silent = new Set(connections);
  // A leader that checks its continuity cannot wait for the timeout.
  expect(await client.fetchContinuity(peer)).toMatchObject(report);
  await expect(call()).rejects.toMatchObject({ code: Status.DEADLINE_EXCEEDED });
  await until(async () => (await call().catch(() => undefined)) !== undefined);
});
