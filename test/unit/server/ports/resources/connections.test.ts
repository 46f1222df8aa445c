import { expect, it } from '@jest/globals';
import { Socket } from 'node:net';
import {
  CONNECTION_BYTES,
  ConnectionMemory,
  Connections,
  type ConnectionKind,
} from '../../../../../server/ports/resources/connections.ts';
import { respLimit } from '../../../../../server/ports/resp/resp-port.ts';
import { grpcConnections } from '../../../../../server/ports/grpc/listener/connections.ts';

const MIB = 1 << 20;

/** A gRPC port, a health port and a Redis port with TLS. The functions return how many connections were admitted. */
function portsIn(limitBytes: number, hasTls = false) {
  const memory = new ConnectionMemory(limitBytes);
  const common = {
    connectionsMax: 2_000,
    connectionsSetting: 'a flag',
    affordable: () => Infinity,
    memory,
    hasTls,
    close: () => undefined,
    authenticationTimeoutMs: 1,
  };
  const grpc = grpcConnections({ ...common, isPublic: false });
  const health = grpcConnections({ ...common, isPublic: true });
  const redis = new Connections({
    ...common,
    connectionBytes: CONNECTION_BYTES.tls,
    reservedClients: 0,
    limit: (size, inMemory) => respLimit(common, size, inMemory),
  });
  const open = (count: number, admit: (socket: Socket) => boolean): number =>
    Array.from({ length: count }, () => new Socket()).filter(admit).length;
  return {
    grpc: (count: number, kind: ConnectionKind = 'client') =>
      open(count, (socket) => grpc.add(socket) && grpc.identify(socket, kind) === undefined),
    health: (count: number) => open(count, (socket) => health.add(socket)),
    redis: (count: number, isAuthenticated = true) =>
      open(count, (socket) => {
        const kind = isAuthenticated ? 'client' : 'unidentified';
        return redis.add(socket) && redis.identify(socket, kind) === undefined;
      }),
    usedBytes: () => grpc.size * grpc.connectionBytes + redis.size * redis.connectionBytes,
  };
}

it.each([
  [0, 1_800, 2_000],
  [2 ** 64, 1_800, 2_000],
  [512 * MIB, 921, 679],
  [256 * MIB, 307, 218],
  [128 * MIB, 153, 103],
])('at a memory limit of %d, admits %d gRPC clients or %d Redis clients', (limit, grpc, redis) => {
  expect([portsIn(limit).grpc(2_100), portsIn(limit).redis(2_100)]).toEqual([grpc, redis]);
});

it.each([
  [1_024 * MIB, 1_612],
  [512 * MIB, 691],
  [256 * MIB, 230],
])('at a memory limit of %d, admits %d gRPC clients with TLS', (limit, clients) => {
  expect(portsIn(limit, true).grpc(2_100)).toBe(clients);
});

it("takes one port's clients from the other's limit", () => {
  const { grpc, redis } = portsIn(256 * MIB);
  expect([grpc(200), redis(300), grpc(100)]).toEqual([200, 80, 0]);
});

it('leaves room for peers, administrators and a few gRPC clients', () => {
  const { grpc, redis, usedBytes } = portsIn(256 * MIB);
  redis(300);
  expect([grpc(100), grpc(20, 'peer'), grpc(5, 'admin')]).toEqual([16, 20, 5]);
  expect(usedBytes()).toBeLessThanOrEqual(32 * MIB);
});

it("lets clients replace the other port's callers without credentials", () => {
  const [first, second] = [portsIn(256 * MIB), portsIn(256 * MIB)];
  first.grpc(400, 'unidentified');
  second.redis(400, false);
  expect([first.redis(400), second.grpc(400)]).toEqual([218, 307]);
  for (const { usedBytes } of [first, second]) expect(usedBytes()).toBeLessThanOrEqual(32 * MIB);
});

it('admits probes when clients and peers have used up the allowance', () => {
  const { grpc, health } = portsIn(128 * MIB);
  expect([grpc(17, 'peer'), grpc(153), health(3)]).toEqual([17, 153, 3]);
});

it('admits peers beside many clients while the health port is flooded', () => {
  const { grpc, health } = portsIn(256 * MIB);
  grpc(307);
  health(100);
  expect(grpc(30, 'peer')).toBe(30);
});
