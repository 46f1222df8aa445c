// The stream of calls, `atomic top` and `atomic monitor`, on real servers with users.
import { Client, credentials, Metadata, status, type ServiceError } from '@grpc/grpc-js';
import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { connect } from '../../client/index.ts';
import { MEMBER_METADATA } from '../../common/grpc/call-metadata.ts';
import { RELAY_METADATA } from '../../common/grpc/unary-call.ts';
import { KEYSPACE_METADATA, KEYSPACES_MAX } from '../../common/model/keyspace.ts';
import { SECRET_METADATA } from '../../common/security/secret-file.ts';
import { AtomicServiceService, BatchRequest } from '../../proto/gen/atomic/v1/atomic.ts';
import { WatchServiceService, type WatchCallsResponse } from '../../proto/gen/atomic/v1/watch.ts';
import {
  addressOf,
  GROUP,
  lastReply,
  logIn,
  MemberCaller,
  PASSWORD,
  SECRET,
  urlOf,
} from '../support/mixed-versions/member-caller.ts';
import { ClusterProcess } from '../support/processes/cluster-process.ts';
import { writeUsersFile, type TestUser } from '../support/processes/users.ts';

const MEMBERS = [0, 1, 2];
const USERS: readonly TestUser[] = [
  { name: 'shop' },
  { name: 'reader', keyspace: 'shop', access: 'ReadOnly' as const },
  { name: 'other' },
  { name: 'default' },
  { name: 'crowd' },
  { name: 'leaver', keyspace: 'shop' },
].map((user) => ({ ...user, password: PASSWORD }));

const cluster: ClusterProcess = new ClusterProcess({
  size: 3,
  resp: true,
  electionTimeoutMs: 2_000,
  // As in a pod, the sockets report callers with IPv4-mapped addresses.
  flagsOf: () => [
    '--listen_address=::',
    '--tls_mode=off',
    `--auth_secret_file=${secretFile}`,
    `--users_file=${usersFile}`,
  ],
});
const secretFile = join(cluster.folder, 'secret');
const usersFile = join(cluster.folder, 'users.json');

beforeAll(async () => {
  writeFileSync(secretFile, SECRET);
  await writeUsersFile(usersFile, USERS, true);
  await cluster.start();
});
afterAll(() => cluster.stop());

const as = (user: string) => ({ authorization: `Bearer ${user}:${PASSWORD}` });
const asAdministrator = (keyspace: string) => ({
  [SECRET_METADATA]: SECRET,
  [KEYSPACE_METADATA]: keyspace,
});
const address = (member: number) => addressOf(cluster.server(member));
const urlFlag = (...members: number[]) =>
  `--url=${urlOf(
    'reader',
    members.map((member) => cluster.server(member)),
  )}`;

/** Opens a stream at member 0, and waits until it has failed or `members` have responded. */
async function watch(headers: Record<string, string>, prefix = '', members = 3) {
  const options = { 'grpc.use_local_subchannel_pool': 1, 'grpc.enable_http_proxy': 0 };
  const client = new Client(address(0), credentials.createInsecure(), options);
  const { path, requestSerialize, responseDeserialize } = WatchServiceService.watchCalls;
  const request = { group: GROUP, prefix, anonymous: false };
  const responses: WatchCallsResponse[] = [];
  let ending: string | undefined;
  const stream = client
    .makeServerStreamRequest(
      path,
      requestSerialize,
      responseDeserialize,
      request,
      Metadata.fromHttp2Headers(headers),
    )
    .on('data', (response: WatchCallsResponse) => responses.push(response))
    .on('error', ({ code }: ServiceError) => (ending = status[code]));
  const heard = () => new Set(responses.map(({ member }) => member)).size;
  await cluster.until('the members respond', () => ending !== undefined || heard() === members);
  const calls = () =>
    responses.flatMap(({ member, calls }) => calls.map((call) => ({ ...call, member })));
  return {
    stream,
    responses,
    ending: () => ending,
    /** Returns the calls once each member has reported all that have finished by now. */
    calls: async () => {
      const now = Date.now();
      const later = () =>
        new Set(responses.filter(({ endTimeMs }) => endTimeMs > now).map(({ member }) => member));
      await cluster.until('each member reports', () => later().size === members);
      return calls();
    },
    [Symbol.dispose]: () => {
      stream.cancel();
      client.close();
    },
  };
}

async function redis(member: number, user: string, commands: string): Promise<void> {
  using client = await logIn(cluster.server(member), user);
  await lastReply(client, commands);
}

/** Starts a command, whose output `shows` waits for. */
function start(...args: string[]) {
  const { child, ended } = cluster.inBackground(...args);
  let output = '';
  for (const stream of [child.stdout, child.stderr])
    stream?.on('data', (chunk) => (output += String(chunk)));
  const shows = (text: string) => cluster.until(`it prints ${text}`, () => output.includes(text));
  return { child, ended, shows };
}

it("reports each call once, from its member, within the watcher's keyspace and prefix", async () => {
  using reader = await watch(as('reader'), 'a:');
  using administrator = await watch(asAdministrator('shop'), 'a:');
  for (const member of MEMBERS) {
    await redis(member, 'other', 'INCR a:private');
    await redis(member, 'shop', `INCR b:${member}; INCR a:${member}`);
  }
  await using client = connect({ url: urlOf('shop', cluster.servers) });
  await client.add('a:grpc', 5, { max: 1 });
  for (const watcher of [reader, administrator]) {
    const calls = (await watcher.calls()).sort((a, b) => a.key.localeCompare(b.key));
    const caller = { user: 'shop', address: '127.0.0.1' };
    expect(calls).toMatchObject([
      ...MEMBERS.map((at) => ({
        ...caller,
        key: `a:${at}`,
        member: address(at),
        operation: 'incr',
        outcome: 'ok',
      })),
      { ...caller, key: 'a:grpc', operation: 'add', outcome: 'denied' },
    ]);
  }
});

it('reports the keys of transactions and scripts, and no values or tokens', async () => {
  using watcher = await watch(as('reader'));
  await redis(1, 'shop', 'MULTI; INCR t:1; SET t:2 secret; EXEC; EVAL return_1 2 t:3 t:4 secret');
  await using client = connect({ url: urlOf('shop', cluster.servers) });
  const lock = await client.lock('t:5');
  await lock[Symbol.asyncDispose]();
  const keys = (await watcher.calls()).map(({ key }) => key).filter((key) => key !== '');
  expect([...new Set(keys)].sort()).toEqual(['t:1', 't:2', 't:3', 't:4', 't:5']);
});

it('reports each operation of a Batch once, with its own key and outcome', async () => {
  await redis(0, 'shop', 'SET batch:text words');
  using watcher = await watch(as('reader'), 'batch:');
  const request = BatchRequest.create({
    operations: [
      { request: { $case: 'add', add: { name: 'batch:bounded', max: 0n } } },
      { request: { $case: 'add', add: { name: 'batch:text' } } },
      { request: { $case: 'add', add: { name: 'unwatched' } } },
      { request: { $case: 'add', add: { name: 'batch:counter' } } },
      { request: { $case: 'get', get: { name: 'batch:counter' } } },
    ],
  });
  for (const member of MEMBERS) {
    using caller = new MemberCaller(cluster.server(member));
    await caller.call(AtomicServiceService.batch, request, { user: 'shop' });
  }
  const calls = await watcher.calls();
  for (const at of MEMBERS) {
    expect(calls.filter(({ member }) => member === address(at))).toMatchObject([
      { user: 'shop', operation: 'add', key: 'batch:bounded', outcome: 'denied' },
      { user: 'shop', operation: 'add', key: 'batch:text', outcome: 'invalid' },
      { user: 'shop', operation: 'add', key: 'batch:counter', outcome: 'ok' },
      { user: 'shop', operation: 'get', key: 'batch:counter', outcome: 'ok' },
    ]);
  }
});

it.each([
  ['a wrong password', 'UNAUTHENTICATED', { authorization: 'Bearer crowd:wrong' }, ''],
  ['another keyspace', 'PERMISSION_DENIED', { ...as('other'), [KEYSPACE_METADATA]: 'shop' }, ''],
  ['a keyspace but no credentials', 'PERMISSION_DENIED', { [KEYSPACE_METADATA]: 'shop' }, ''],
  ['the mark of a member', 'PERMISSION_DENIED', { ...as('other'), [MEMBER_METADATA]: 'true' }, ''],
  ['a long prefix', 'INVALID_ARGUMENT', as('other'), 'x'.repeat(513)],
])('rejects a watcher with %s', async (_title, code, headers, prefix) => {
  using watcher = await watch(headers, prefix);
  expect([watcher.ending(), watcher.responses]).toEqual([code, []]);
});

it("does not pass a user's stream through the administrators' relay", async () => {
  using watcher = await watch({ ...as('other'), [RELAY_METADATA]: address(1) });
  expect(watcher.responses[0]).toMatchObject({ member: address(0), keyspace: 'other' });
});

it('shows an anonymous watcher no users or addresses', async () => {
  using anonymous = await watch({});
  using user = await watch(as('default'));
  for (const member of MEMBERS) await redis(member, 'default', 'INCR k');
  expect(await anonymous.calls()).toMatchObject(
    MEMBERS.map(() => ({ key: 'k', user: '', address: '' })),
  );
  expect(await user.calls()).toMatchObject(MEMBERS.map(() => ({ user: 'default' })));
});

it('ends the streams whose access is revoked, and no others', async () => {
  using anonymous = await watch({});
  using leaver = await watch(as('leaver'));
  using reader = await watch(as('reader'));
  await writeUsersFile(usersFile, USERS.slice(0, -1));
  await cluster.until('both end', () =>
    [anonymous, leaver].every(({ ending }) => ending() === 'UNAUTHENTICATED'),
  );
  expect(await reader.calls()).toEqual([]);
});

it("limits a keyspace's watchers, without locking out administrators or other keyspaces", async () => {
  using crowd = new DisposableStack();
  const endings = [];
  for (const headers of [
    ...Array.from({ length: 5 }, () => as('crowd')),
    asAdministrator('crowd'),
    as('other'),
  ])
    endings.push(crowd.use(await watch(headers)).ending() ?? 'open');
  expect(endings.join(' ')).toBe('open open open open RESOURCE_EXHAUSTED open open');
  crowd.dispose();
  await cluster.until('there is room again', async () => {
    using next = await watch(as('crowd'));
    return next.ending() === undefined;
  });
});

it('serves calls beside a watcher that does not read, and counts what that misses', async () => {
  using slow = await watch(as('other'));
  using prompt = await watch(as('other'));
  slow.stream.pause();
  const commands = Array.from({ length: 600 }, () => `GET ${'k'.repeat(500)}`).join('; ');
  let sent = 0;
  // The client library buffers 16 responses.
  for (; prompt.responses.length < 36; sent += 600) {
    await redis(1, 'other', commands);
    await prompt.calls();
  }
  slow.stream.resume();
  await slow.calls();
  expect(slow.responses.some(({ dropped }) => dropped > 0)).toBe(true);
  expect(slow.responses.reduce((sum, { matched, dropped }) => sum + matched + dropped, 0)).toBe(
    sent,
  );
});

it('top ranks the hot and the rejected keys, with their callers and escaped names', async () => {
  const top = start('top', urlFlag(1), '--duration=2');
  await cluster.until('top ends', async () => {
    await redis(2, 'shop', 'INCR hot\u001B; INCR hot\u001B; INCR hot\u001B');
    await redis(0, 'reader', 'INCR forbidden');
    return top.child.exitCode !== null;
  });
  const { stdout, code } = await top.ended;
  expect(code).toBe(0);
  expect(stdout).toMatch(/^HOTTEST.*\n"hot\\u001b" +[\d.]+ +100% +shop@127.0.0.1 +incr +ok$/m);
  expect(stdout).toMatch(/^MOST REJECTED.*\nforbidden .* reader@127.0.0.1 +incr +permission$/m);
});

it('limits the watched keyspaces, although an administrator can invent them', async () => {
  using streams = new DisposableStack();
  const opening = Array.from({ length: KEYSPACES_MAX + 1 }, async (_, at) => {
    const headers = { ...asAdministrator(`invented-${at}`), [MEMBER_METADATA]: 'true' };
    return streams.use(await watch(headers, '', 1)).ending();
  });
  expect(await Promise.all(opening)).toContain('RESOURCE_EXHAUSTED');
});

it.each(['top', 'monitor'])('%s tells an administrator about other keyspaces', async (command) => {
  const flags = [`--conf=${address(0)}`, `--auth-secret-file=${secretFile}`, '--duration=0.1'];
  const { stdout, stderr } = await cluster.atomic(command, ...flags);
  expect(stdout + stderr).toContain('--keyspace; atomic admin list_keyspaces');
});

it.each(['top', 'monitor'])('%s warns of a misspelled keyspace', async (command) => {
  await redis(0, 'shop', 'INCR present');
  const flags = [`--conf=${address(0)}`, `--auth-secret-file=${secretFile}`, '--duration=0.1'];
  expect(await cluster.atomic(command, ...flags, '--keyspace=shpo')).toMatchObject({
    code: 0,
    stderr: expect.stringContaining('the keyspace shpo held no data'),
  });
  expect((await cluster.atomic(command, ...flags, '--keyspace=shop')).stderr).not.toContain(
    'no data',
  );
});

it('a member stops although its watcher is frozen, and monitor continues at another', async () => {
  const monitor = start('monitor', 'm:', urlFlag(2, 1));
  await monitor.shows(`watching the keyspace shop at ${address(0)}`);
  monitor.child.kill('SIGSTOP');
  expect(await cluster.kill(cluster.server(2), 'SIGTERM')).toBe(0);
  monitor.child.kill('SIGCONT');
  await monitor.shows(`the calls at ${address(2)} are missing: it cannot be reached`);
  await redis(1, 'shop', 'INCR m:\u001B');
  await monitor.shows('"m:\\u001b"');
  monitor.child.kill('SIGINT');
  const { stdout, code } = await monitor.ended;
  expect(code).toBe(0);
  expect(stdout).toMatch(/^\S+Z +shop@127.0.0.1 +incr +ok +[\d.]+ ms +"m:\\u001b"\n$/);
});

it('names a frozen member until it responds again', async () => {
  using watcher = await watch(as('other'), '', 2);
  const isMissing = () =>
    watcher.responses.at(-1)?.missing.some(({ member }) => member === address(1)) === true;
  cluster.server(1).child.kill('SIGSTOP');
  await cluster.until('it is missing', isMissing);
  cluster.server(1).child.kill('SIGCONT');
  await cluster.until('it is back', () => !isMissing());
});
