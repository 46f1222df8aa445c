import { afterAll, beforeAll, beforeEach, describe, expect, it } from '@jest/globals';
import { once } from 'node:events';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setImmediate } from 'node:timers/promises';
import { status } from '@grpc/grpc-js';
import { connect } from '../../../client/index.ts';
import { encodeRows } from '../../../common/counters/row-writer.ts';
import * as api from '../../../proto/gen/atomic/v1/atomic.ts';
import { CliServiceService } from '../../../proto/gen/raft/v1/cli.ts';
import { KEYSPACE_METADATA } from '../../../common/model/keyspace.ts';
import { SECRET_METADATA } from '../../../common/security/secret-file.ts';
import { hashPassword } from '../../../common/security/users-file.ts';
import { leasePort, leasePorts } from '../../support/network/port-lease.ts';
import { ClusterProcess, runProgram } from '../../support/processes/cluster-process.ts';
import { grpcFrame } from '../../support/network/greedy-callers.ts';
import { GrpcCaller, endingOf } from '../../support/network/grpc-caller.ts';
import { RawClient } from '../../support/resp/raw-client.ts';
import { writeUsersFile, type TestUser } from '../../support/processes/users.ts';

const ports = leasePorts();
const ADMINISTRATOR = { [SECRET_METADATA]: 'the secret of this group' };
const COUNTERS = api.AtomicServiceService;
const PATIENT = { timeoutMs: 60_000 };
const OK = '+OK\r\n';
const DEFAULT = { name: 'default', password: 'hunter1' };
const SHOP = { name: 'shop', password: 'hunter2' };
const AS_SHOP = { authorization: 'Bearer shop:hunter2' };

const cluster: ClusterProcess = new ClusterProcess({
  size: 1,
  ports,
  resp: true,
  flagsOf: () => [
    `--auth_secret_file=${secretFile}`,
    `--users_file=${usersFile}`,
    '--memory_budget_mib=8',
  ],
});
const secretFile = join(cluster.folder, 'secret');
const usersFile = join(cluster.folder, 'users.json');

const newCaller = () => new GrpcCaller({ port: ports.first });
const newClient = () => RawClient.connect(cluster.server(0).respPort);
const log = () => readFileSync(cluster.server(0).log, 'utf8');

async function memberStatus() {
  using caller = newCaller();
  const { path, requestSerialize, responseDeserialize } = CliServiceService.getStatus;
  const request = requestSerialize({ groupId: 'Atomic', peerId: '', linearizable: false });
  return responseDeserialize((await caller.call(path, request, ADMINISTRATOR)).response);
}

const activeRevision = async () => (await memberStatus()).usersRevision;

async function activate(users: readonly TestUser[], allowAnonymous = false): Promise<void> {
  const revision = await writeUsersFile(usersFile, users, allowAnonymous);
  await cluster.until('the users are active', async () => (await activeRevision()) === revision);
}

/** Adds 1 to a key, and returns the new value or the name of the status. */
async function add(
  caller: GrpcCaller,
  name: string,
  headers: object,
): Promise<bigint | string | undefined> {
  const request = COUNTERS.add.requestSerialize(api.AddRequest.create({ name, delta: 1n }));
  const { code, response } = await caller.call(COUNTERS.add.path, request, headers);
  return code === 0 ? api.AddResponse.decode(response).value : status[code];
}

async function pipeline(client: RawClient, ...commands: string[]): Promise<string[]> {
  client.write(commands.map((command) => `${command}\r\n`).join(''));
  return (await client.replies(commands.length)).map((reply) => reply.split(/ |\r/)[0] ?? '');
}

beforeAll(async () => {
  writeFileSync(secretFile, ADMINISTRATOR[SECRET_METADATA]);
  await writeUsersFile(usersFile, []);
  await cluster.start();
  await cluster.leader();
});
beforeEach(() => activate([DEFAULT, SHOP]));
afterAll(() => cluster.stop());

describe('a password', () => {
  it('selects the same keyspace in every form, on both ports', async () => {
    using caller = newCaller();
    using client = await newClient();
    expect(await add(caller, 'a', AS_SHOP)).toBe(1n);
    expect(await add(caller, 'a', { authorization: `Basic ${btoa('shop:hunter2')}` })).toBe(2n);
    expect(await add(caller, 'a', { ...ADMINISTRATOR, [KEYSPACE_METADATA]: 'shop' })).toBe(3n);
    expect(await add(caller, 'a', { authorization: 'Bearer hunter1' })).toBe(1n);
    expect(await add(caller, 'a', ADMINISTRATOR)).toBe(2n);
    expect(await add(caller, 'a', {})).toBe('UNAUTHENTICATED');
    expect(await add(caller, 'a', { ...ADMINISTRATOR, [KEYSPACE_METADATA]: 'A' })).toBe(
      'INVALID_ARGUMENT',
    );
    const logins = [
      'AUTH shop hunter2',
      'AUTH hunter1',
      'AUTH shop:hunter2',
      'HELLO 3 AUTH default hunter1',
      'HELLO 3 AUTH default shop:hunter2',
    ];
    const replies = await pipeline(client, ...logins.flatMap((login) => [login, 'INCR a']));
    expect(replies).toEqual(['+OK', ':4', '+OK', ':3', '+OK', ':5', '%7', ':4', '%7', ':6']);
  });

  it('serves the calls that have waited for its first check, with large messages too', async () => {
    await activate([{ ...SHOP, password: 'cold' }]);
    using caller = newCaller();
    const headers = { authorization: 'Bearer shop:cold' };
    const rows = encodeRows(
      Array.from({ length: 500 }, () => ({ type: 'get', key: 'k'.repeat(400) })),
    );
    const batch = { ...api.OperationBatch.create(), operations: rows.bytes };
    const streamed = caller.call(
      COUNTERS.session.path,
      COUNTERS.session.requestSerialize({ batches: [batch] }),
      headers,
    );
    const values = await Promise.all(Array.from({ length: 50 }, () => add(caller, 'b', headers)));
    expect(new Set(values)).toEqual(new Set(Array.from({ length: 50 }, (_, at) => BigInt(at + 1))));
    const { response, ...ending } = await streamed;
    expect(ending).toEqual({ code: status.OK, details: 'OK' });
    expect(api.SessionResponse.decode(response).results[0]?.statuses).toHaveLength(500);
  });

  it('that is wrong changes no identity, closes a gRPC connection in the end, and is not logged', async () => {
    using client = await newClient();
    const commands = [
      'AUTH hunter2',
      'GET c',
      'AUTH shop hunter2',
      'HELLO 3 AUTH hunter2 shop',
      'GET c',
    ];
    expect(await pipeline(client, ...commands)).toEqual([
      '-WRONGPASS',
      '-NOAUTH',
      '+OK',
      '-WRONGPASS',
      '$-1',
    ]);
    using caller = newCaller();
    for (let count = 0; count < 5; count++) {
      expect(await add(caller, 'c', { authorization: `Bearer hunter2:${count}` })).toBe(
        'UNAUTHENTICATED',
      );
    }
    await caller.closed;
    expect(log()).not.toContain('hunter');
  });

  it('is rotated without an error', async () => {
    using caller = newCaller();
    using client = await newClient();
    await client.call('AUTH', 'shop', 'hunter2');
    const next = { authorization: 'Bearer shop:next' };
    await activate([
      { name: 'shop', passwordHashes: await Promise.all(['hunter2', 'next'].map(hashPassword)) },
    ]);
    expect([await add(caller, 'd', AS_SHOP), await add(caller, 'd', next)]).toEqual([1n, 2n]);
    await client.call('AUTH', 'shop', 'next');
    await activate([{ ...SHOP, password: 'next' }]);
    expect([await add(caller, 'd', AS_SHOP), await add(caller, 'd', next)]).toEqual([
      'UNAUTHENTICATED',
      3n,
    ]);
    expect(await client.call('INCR', 'd')).toBe(':4\r\n');
  });

  it('that is hashed again ends nothing, and ends its clients once it is retired', async () => {
    using client = await newClient();
    using caller = newCaller();
    await client.call('AUTH', 'shop', 'hunter2');
    const stream = caller.begin(COUNTERS.session.path, AS_SHOP);
    stream.write(grpcFrame(new Uint8Array()));
    const ending = endingOf(stream);
    await once(stream, 'response');
    await using application = connect(`atomicraft://shop:hunter2@${cluster.conf}`, PATIENT);
    await application.add('retired');
    await activate([DEFAULT, SHOP]);
    expect(await client.call('INCR', 'retired')).toBe(':2\r\n');
    expect(await add(caller, 'retired', AS_SHOP)).toBe(3n);
    expect(await Promise.race([ending, setImmediate('open')])).toBe('open');

    await activate([DEFAULT, { ...SHOP, password: 'next' }]);
    await expect(application.add('retired')).rejects.toMatchObject({ code: 'unauthenticated' });
    expect(await client.rest()).toBe('');
    expect(await ending).toMatchObject({ code: status.UNAVAILABLE });
    stream.end();
    await caller.closed;
    using renewed = newCaller();
    expect(await add(renewed, 'retired', { authorization: 'Bearer shop:next' })).toBe(4n);
  });

  it("counts towards one limit of connections with the user's other password", async () => {
    const passwordHashes = await Promise.all(['old', 'new'].map(hashPassword));
    await activate([{ name: 'single', passwordHashes, limits: { connections: 1 } }]);
    using client = await newClient();
    using second = await newClient();
    expect(await pipeline(client, 'AUTH single old', 'AUTH single new')).toEqual(['+OK', '+OK']);
    expect(await pipeline(second, 'AUTH single old')).toEqual(['-ERR']);
  });
});

describe('an administrator', () => {
  const inKeyspace = (name: string) => ({ ...ADMINISTRATOR, [KEYSPACE_METADATA]: name });
  const atomic = (...args: string[]) =>
    cluster.atomic(...args, `--conf=${cluster.conf}`, `--auth-secret-file=${secretFile}`);

  it('needs a keyspace that has a user, or that it names and that has data', async () => {
    await activate([DEFAULT, { name: 'former' }]);
    using caller = newCaller();
    await add(caller, 'repair', ADMINISTRATOR);
    await add(caller, 'repair', inKeyspace('former'));
    await activate([{ name: 'unused' }]);
    const callers = [ADMINISTRATOR, ...['shpo', 'default', 'former', 'unused'].map(inKeyspace)];
    const results = await Promise.all(callers.map((headers) => add(caller, 'repair', headers)));
    expect(results).toEqual(['PERMISSION_DENIED', 'PERMISSION_DENIED', 2n, 2n, 1n]);
    expect(await atomic('add', 'repair', '--keyspace=former')).toEqual({
      code: 0,
      stdout: '3\n',
      stderr: '',
    });
  });

  it("cannot run a command beside the only user's keyspace, and gets the keyspaces", async () => {
    await activate([SHOP]);
    for (const [line, cause] of [
      ['set orders 2000', 'no keyspace was named'],
      ['get orders', 'no keyspace was named'],
      ['bench --duration=0.1', 'no keyspace was named'],
      ['add orders 500 --keyspace=shpo', 'shpo has no user and no data'],
      ['admin list_reservations --keyspace=shpo', 'shpo has no user and no data'],
    ] as const) {
      expect(await atomic(...line.split(' '), '--timeout-ms=60000')).toEqual({
        code: 3,
        stdout: '',
        stderr: expect.stringMatching(
          `${cause}.* --keyspace: .*former \\(no user\\).*shop(?! \\()`,
        ),
      });
    }
  });

  it('learns which of several keyspaces a command uses', async () => {
    expect(await atomic('add', 'noticed')).toEqual({
      code: 0,
      stdout: '1\n',
      stderr: 'atomic: using the keyspace default; select another with --keyspace\n',
    });
  });
});

describe('the metrics', () => {
  it('count the denials of each user on both ports', async () => {
    const limits = { connections: 2 };
    await activate([
      { name: 'audit', keyspace: 'shop', access: 'ReadOnly', password: 'pw', limits },
    ]);
    using client = await newClient();
    using caller = newCaller();
    using third = await newClient();
    await pipeline(client, 'AUTH audit wrong', 'AUTH audit pw', 'INCR a');
    await add(caller, 'a', { authorization: 'Bearer audit:wrong' });
    await add(caller, 'a', { authorization: 'Bearer audit:pw' });
    await pipeline(third, 'AUTH audit pw');
    const metrics = await (await cluster.http(cluster.server(0), '/metrics'))?.text();
    expect(metrics?.match(/^atomic_user_denials_total.*$/gm)).toEqual([
      'atomic_user_denials_total{keyspace="shop",user="audit",reason="wrong_password"} 2',
      'atomic_user_denials_total{keyspace="shop",user="audit",reason="read_only"} 2',
      'atomic_user_denials_total{keyspace="shop",user="audit",reason="connection_limit"} 1',
    ]);
  });
});

describe('a Redis connection', () => {
  it('loses its identity with RESET, after its earlier commands', async () => {
    using client = await newClient();
    const replies = await pipeline(client, 'AUTH shop hunter2', 'INCR e', 'RESET', 'INCR e');
    expect(replies).toEqual(['+OK', ':1', '+RESET', '-NOAUTH']);
    await activate([SHOP], true);
    const commands = ['AUTH shop hunter2', 'INCR e', 'RESET', 'INCR e'];
    expect(await pipeline(client, ...commands)).toEqual(['+OK', ':2', '+RESET', ':1']);
  });

  it('counts in the INFO of its keyspace until it logs in elsewhere or closes', async () => {
    await activate([DEFAULT, { ...SHOP, keyspace: 'counted' }]);
    using observer = await newClient();
    const connected = async () =>
      /connected_clients:(-?\d+)/.exec(await observer.call('INFO'))?.[1];
    await observer.call('AUTH', 'shop', 'hunter2');
    {
      using client = await newClient();
      const counts = [];
      for (const command of ['AUTH shop hunter2', 'AUTH hunter1', 'AUTH shop hunter2']) {
        await pipeline(client, command);
        counts.push(await connected());
      }
      expect(counts).toEqual(['2', '1', '2']);
    }
    await cluster.until('the closed one is not counted', async () => (await connected()) === '1');
  });

  it('cannot change its keyspace within a transaction or a watch', async () => {
    using client = await newClient();
    await client.call('AUTH', 'shop', 'hunter2');
    const queued = await pipeline(client, 'MULTI', 'AUTH hunter1', 'INCR f', 'EXEC');
    expect(queued.at(-1)).toBe('-EXECABORT');
    const watched = await pipeline(client, 'WATCH f', 'AUTH hunter1', 'MULTI', 'INCR f', 'EXEC');
    expect(watched.at(-1)).toBe('*-1');
  });
});

describe('a change of the users', () => {
  it.each([
    ['removes a user', [DEFAULT], 'UNAUTHENTICATED'],
    ['makes it read-only', [DEFAULT, { ...SHOP, access: 'ReadOnly' }], 'PERMISSION_DENIED'],
    ['moves it', [DEFAULT, { ...SHOP, keyspace: 'moved' }], 1n],
  ] as const)('that %s closes only its connections and streams', async (_change, users, next) => {
    using caller = newCaller();
    using client = await newClient();
    using other = await newClient();
    await client.call('AUTH', 'shop', 'hunter2');
    await other.call('AUTH', 'hunter1');
    await add(caller, 'g', AS_SHOP);
    const stream = caller.begin(COUNTERS.session.path, AS_SHOP);
    const ending = endingOf(stream);
    stream.write(grpcFrame(new Uint8Array()));
    await once(stream, 'response');
    await activate(users);
    expect(await ending).toMatchObject({
      code: status.UNAVAILABLE,
      details: expect.stringContaining('removed'),
    });
    stream.end();
    await caller.closed;
    expect(await client.rest()).toBe('');
    expect(await other.call('PING')).toBe('+PONG\r\n');
    using reconnected = newCaller();
    expect(await add(reconnected, 'g', AS_SHOP)).toBe(next);
  });

  it('limits the connections of a user over both ports, also after RESET', async () => {
    await activate([DEFAULT, { ...SHOP, name: 'few', limits: { connections: 2 } }]);
    const headers = { authorization: 'Bearer few:hunter2' };
    using caller = newCaller();
    using client = await newClient();
    expect(await add(caller, 'h', headers)).toBe(1n);
    expect(await pipeline(client, 'AUTH few hunter2', 'RESET')).toEqual(['+OK', '+RESET']);
    using thirdCaller = newCaller();
    using thirdClient = await newClient();
    expect(await add(thirdCaller, 'h', headers)).toBe('UNAVAILABLE');
    thirdClient.write('AUTH few hunter2\r\nINCR h\r\n');
    expect(await thirdClient.rest()).toBe('-ERR max number of clients reached\r\n');
    expect(await client.call('AUTH', 'hunter1')).toBe(OK);
    using admitted = newCaller();
    expect(await add(admitted, 'h', headers)).toBe(2n);
  });

  it('sets the memory limit of a keyspace', async () => {
    await activate([{ ...SHOP, limits: { memoryBytes: 1 << 20 } }]);
    using caller = newCaller();
    const { path, requestSerialize, responseDeserialize } =
      api.MaintenanceServiceService.listKeyspaces;
    await add(caller, 'i', AS_SHOP);
    await cluster.until('the group has the limit', async () => {
      const { response } = await caller.call(
        path,
        requestSerialize({ group: 'Atomic' }),
        ADMINISTRATOR,
      );
      const { keyspaces } = responseDeserialize(response);
      return keyspaces.find(({ name }) => name === 'shop')?.limitBytes === 1 << 20;
    });
  });

  it('is logged and ignored if its limits exceed the budget', async () => {
    const revision = await activeRevision();
    await writeUsersFile(usersFile, [{ ...DEFAULT, limits: { memoryBytes: 9 << 20 } }]);
    await cluster.until('the cause is logged', () => Promise.resolve(log().includes('add up to')));
    expect(await activeRevision()).toBe(revision);
    using caller = newCaller();
    expect(await add(caller, 'j', AS_SHOP)).toBe(1n);
  });

  it('does not keep the server from restarting if its limits exceed the budget', async () => {
    const limits = { memoryBytes: 9 << 20 };
    const usersRevision = await writeUsersFile(usersFile, [{ ...SHOP, limits }]);
    await cluster.kill(cluster.server(0));
    cluster.restart(cluster.server(0));
    await cluster.leader();
    expect(await memberStatus()).toMatchObject({ usersRevision, memoryBudgetBytes: 8 << 20 });
    expect(log()).toContain('starting with reduced memory limits');
    using caller = newCaller();
    expect(await add(caller, 'k', AS_SHOP)).toBe(1n);
  });
});

describe('a server with an unusable users file', () => {
  it.each([
    [
      [`--users_file=${secretFile}`, `--auth_secret_file=${secretFile}`],
      /--users-file: .*not valid JSON/,
    ],
    [[`--users-file=${usersFile}`], /--users-file: .*also give --auth-secret-file/],
  ])('exits with 64 (%#)', async (flags, message) => {
    const usual = [`--port=${leasePort()}`, `--data_path=${join(cluster.folder, 'unused')}`];
    const end = await runProgram('server/main.ts', [...usual, ...flags]);
    expect(end).toMatchObject({ code: 64, stderr: expect.stringMatching(message) });
  });
});
