// The HTTP port has no authentication, so it must show no value, and nothing that identifies a key or a caller.
import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { writeFileSync } from 'node:fs';
import { createConnection } from 'node:net';
import { join } from 'node:path';
import { AddRequest, AtomicServiceService } from '../../../proto/gen/atomic/v1/atomic.ts';
import type { ClusterView } from '../../../server/ports/http/view.ts';
import { GrpcCaller } from '../../support/network/grpc-caller.ts';
import { ClusterProcess, type ServerProcess } from '../../support/processes/cluster-process.ts';
import { writeUsersFile } from '../../support/processes/users.ts';
import { RawClient } from '../../support/resp/raw-client.ts';

const CALLER = { host: '127.0.0.1', localAddress: '127.77.88.99' };
/** Every private text starts with "planted". The pattern also has its start in hex and base64. */
const PRIVATE = /planted|706c616e74|cGxhbnRl|127\.77\.88\.99/i;
const PATHS = ['/', '/healthz', '/readyz', '/metrics', '/raft_stat', '/status.json?samples=600'];
const CONNECTIONS_MAX = 4;
const STEP = 900_000_000_001;
const SEQUENCES = JSON.stringify([{ keyspace: 'shop', prefix: 'orders', step: STEP }]);
/** Each command, with the start of its reply. */
const COMMANDS = [
  ['AUTH planted-user planted-guess', '-WRONGPASS'],
  ['AUTH shop planted-password', '+OK'],
  ['CLIENT SETNAME planted-name', '+OK'],
  ['SET planted-text planted-value', '+OK'],
  ['GET planted-text', '$13'],
  ['INCR planted-text', '-ERR'],
  ['HSET planted-hash planted-field 1', ':'],
  ['CL.THROTTLE planted-rate 0 1 3600', '*5'],
  ['CL.THROTTLE planted-rate 0 1 3600', '*5\r\n:1'],
  ['ATOMIC.RESERVE planted-id 600000 RELEASE planted-quota 1 5', '*2\r\n:1'],
  ['ATOMIC.LOCK planted-lock planted-token 600000', ':'],
  ['EVAL error(KEYS[1]) 1 planted-script-key', '-'],
  ['planted-command', '-ERR'],
] as const;

const cluster: ClusterProcess = new ClusterProcess({
  size: 2,
  resp: true,
  flags: [
    '--memory_budget_mib=1',
    `--resp_connections_max=${CONNECTIONS_MAX}`,
    `--sequences=${SEQUENCES}`,
  ],
  flagsOf: () => [`--auth_secret_file=${secretFile}`, `--users_file=${usersFile}`],
});
const secretFile = join(cluster.folder, 'secret');
const usersFile = join(cluster.folder, 'users.json');

beforeAll(async () => {
  writeFileSync(secretFile, 'planted-secret-of-the-group');
  await writeUsersFile(usersFile, [{ name: 'shop', password: 'planted-password' }]);
  await cluster.start();
});
afterAll(() => cluster.stop());

function newClient({ respPort }: ServerProcess): RawClient {
  return new RawClient(createConnection({ ...CALLER, port: respPort }));
}

async function callOverGrpc({ port }: ServerProcess): Promise<void> {
  using caller = new GrpcCaller({ ...CALLER, port });
  const { path, requestSerialize } = AtomicServiceService.add;
  const add = AddRequest.create({ name: 'planted-counter', delta: 1n, requestId: 'planted-id' });
  const call = (to: string, login: string) =>
    caller.call(to, requestSerialize(add), { authorization: `Bearer ${login}` });
  expect((await call(path, 'shop:planted-password')).code).toBe(0);
  expect((await call('/planted.Service/Method', 'shop:planted-password')).code).not.toBe(0);
  expect((await call(path, 'planted-user:planted-guess')).code).not.toBe(0);
}

async function read(server: ServerProcess, path: string): Promise<string> {
  const response = await cluster.http(server, path);
  if (response === undefined) throw new Error(`no response for ${path}`);
  return response.text();
}

it("shows no key's value, not even as the difference of two numbers", async () => {
  const leader = await cluster.leader();
  const granted = await cluster.atomic(
    ...['admin', 'grant_range', '--keyspace=shop', '--prefix=orders', '--from=0', `--to=${STEP}`],
    ...[`--conf=${cluster.conf}`, `--auth-secret-file=${secretFile}`, '--timeout-ms=60000'],
  );
  expect(granted).toMatchObject({ code: 0 });
  using client = newClient(leader);
  await client.call('AUTH', 'shop', 'planted-password');
  const replies = [
    await client.call('INCRBY', 'balance', '731942865017'),
    await client.call('ATOMIC.LOCK', 'lock', 'token', '600000'),
  ];
  const values = replies.map((reply) => Number(reply.slice(1)));

  // The exact remainders, around the thresholds of the alerts, and what the metric shows for each.
  const [half, tenth] = [450_000_000_001, 90_000_000_001];
  const remainders = [
    [STEP - 123_456_789_012, half],
    [half, half],
    [half - 1, tenth],
    [tenth, tenth],
    [tenth - 1, 1],
    [0, 0],
  ] as const;
  let before = STEP;
  for (const [exact, shown] of remainders) {
    const reply = await client.call('INCRBY', 'orders', String(before - exact));
    expect(reply).toBe(`:${STEP - exact}\r\n`);
    expect(await cluster.metric(leader, 'atomic_sequence_remaining')).toBe(shown);
    if (before === STEP) {
      const pages = await Promise.all(PATHS.map((path) => read(leader, path)));
      const numbers = new Set([0, ...(pages.join().match(/\d+/g) ?? []).map(Number)]);
      const isShown = (value: number) => [...numbers].some((other) => numbers.has(other + value));
      expect([...values, STEP - exact].filter((value) => isShown(value))).toEqual([]);
    }
    before = exact;
  }
  expect(values.every((value) => value > 1e9)).toBe(true);
});

it('shows no key, token, password or address of a caller, even in its problems', async () => {
  using open = new DisposableStack();
  const first = cluster.server(0);
  for (const server of cluster.servers) {
    const client = open.use(newClient(server));
    for (const [command, start] of COMMANDS) {
      const reply = await client.call(...command.split(' '));
      expect([command, reply.slice(0, start.length)]).toEqual([command, start]);
    }
    client.write(`ATOMIC.LOCK planted-lock planted-waiter-${server.number} 1000 WAIT 60000\r\n`);
    await callOverGrpc(server);
  }
  const filler = open.use(newClient(first));
  await filler.call('AUTH', 'shop', 'planted-password');
  for (let count = 0; count < CONNECTIONS_MAX; count++) open.use(newClient(first));
  let keys = 0;
  await cluster.until('the page shows the waiters and the problems', async () => {
    for (let count = 0; count < 500; count++) {
      filler.write(`INCR ${`planted-${keys++}`.padEnd(500, '.')}\r\n`);
    }
    await filler.replies(500);
    const { health, calls } = JSON.parse(await read(first, '/status.json')) as ClusterView;
    const problems = ['MemoryFull', 'ConnectionLimit'];
    return calls.total.lockWaiters === 2 && problems.every((kind) => health.text.includes(kind));
  });

  for (const server of cluster.servers) {
    for (const path of PATHS) expect(await read(server, path)).not.toMatch(PRIVATE);
    expect(await read(server, '/metrics')).toContain('keyspace="shop"');
  }
});
