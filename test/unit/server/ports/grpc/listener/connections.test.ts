import { expect, it } from '@jest/globals';
import { Socket } from 'node:net';
import {
  ConnectionMemory,
  type ConnectionKind,
} from '../../../../../../server/ports/resources/connections.ts';
import {
  grpcConnections,
  kindOfCall,
} from '../../../../../../server/ports/grpc/listener/connections.ts';

function limitedTo(affordable: number) {
  const budget = { affordable };
  const connections = grpcConnections({
    connectionsMax: 10_000,
    connectionsSetting: '--connections_max',
    affordable: () => budget.affordable,
    memory: new ConnectionMemory(0),
    isPublic: false,
    hasTls: false,
    close: (socket) => socket.destroy(),
  });
  /** Opens connections and returns those that were admitted. */
  const open = (kind: ConnectionKind, count: number): Socket[] =>
    Array.from({ length: count }, () => new Socket()).filter(
      (socket) => connections.add(socket) && connections.identify(socket, kind) === undefined,
    );
  return { budget, connections, open };
}

const countOpen = (sockets: readonly Socket[]): number =>
  sockets.filter(({ destroyed }) => !destroyed).length;

it.each(['unidentified', 'admin', 'client'] as const)(
  'keeps clients and admits peers and administrators during a flood of %s connections',
  (kind) => {
    const { open } = limitedTo(200);
    const clients = open('client', 200);
    const before = open(kind, 500);
    const peers = open('peer', 10);
    const after = open(kind, 500);
    const admins = open('admin', 2);
    expect([clients, peers, admins].map(countOpen)).toEqual([136, 10, 2]);
    expect(countOpen([...before, ...after])).toBeLessThanOrEqual(52);
  },
);

it('keeps an administrator connected during a flood of unidentified connections', () => {
  const { open } = limitedTo(200);
  const admins = open('admin', 2);
  open('unidentified', 1_000);
  expect(countOpen(admins)).toBe(2);
});

it('closes the newest clients, but no peer, when storage needs their descriptors', () => {
  const { budget, connections, open } = limitedTo(200);
  const clients = open('client', 136);
  const peers = open('peer', 10);
  budget.affordable = 195;
  connections.trim();
  expect(countOpen(clients)).toBe(136);
  budget.affordable = 100;
  connections.trim();
  expect([clients, clients.slice(0, 50), peers].map(countOpen)).toEqual([50, 50, 10]);
});

it.each([
  ['/atomic.v1.AtomicService/Session', 'peer', 'peer'],
  ['/atomic.v1.AtomicService/Session', 'client', 'client'],
  ['/raft.v1.CliService/GetLeader', 'client', 'unidentified'],
  ['/grpc.health.v1.Health/Check', 'client', 'unidentified'],
  ['/atomic.v1.MaintenanceService/Backup', 'admin', 'admin'],
] as const)('classifies a connection that calls %s in the role %s as %s', (path, role, kind) => {
  expect(kindOfCall(path, role)).toBe(kind);
});
