// The client and the command line against a closed group with TLS.
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { AtomicError, connect } from '../../../client/index.ts';
import {
  hashPassword,
  parseUsersFile,
  verifyPassword,
} from '../../../common/security/users-file.ts';
import { TestAuthority, writeTlsFolder } from '../../../scripts/certificate-authority.ts';
import { leasePorts } from '../../support/network/port-lease.ts';
import { ClusterProcess, type ProgramEnd } from '../../support/processes/cluster-process.ts';
import { HANG_MS, errorOf } from '../../support/client/fake-servers.ts';
import { programFile } from '../../support/processes/programs.ts';

const PASSWORD = 'hunter2 @:/?#%,é';
const ports = leasePorts();

const folder = mkdtempSync(join(tmpdir(), 'atomicraft-credentials-'));
const files = {
  users: join(folder, 'users.json'),
  secret: join(folder, 'secret'),
  tls: join(folder, 'tls'),
  ca: join(folder, 'tls/ca.crt'),
};
const cluster = new ClusterProcess({
  size: 3,
  ports,
  flags: [
    `--users_file=${files.users}`,
    `--auth_secret_file=${files.secret}`,
    `--tls_path=${files.tls}`,
    '--tls_peer_names=server.test',
  ],
});

/** What the operator sets in a member's container. */
const POD = {
  ATOMIC_CONF: `127.0.0.1:${ports.first}`,
  ATOMIC_AUTH_SECRET_FILE: files.secret,
  ATOMIC_TLS_PATH: files.tls,
  ATOMIC_TLS_SERVER_NAMES: 'server.test',
};

function urlOf(user: string, password = PASSWORD, hosts = cluster.conf): string {
  const login = `${user}:${encodeURIComponent(password)}`;
  return `atomicrafts://${login}@${hosts}?ca=${files.ca}&serverNames=server.test`;
}

const clientOf = (url: string) => connect(url, { timeoutMs: HANG_MS });

async function writeUsers(names: readonly string[]): Promise<void> {
  const passwordHashes = [await hashPassword(PASSWORD)];
  const users = [
    { name: 'reports', keyspace: 'shop', access: 'ReadOnly', passwordHashes },
    { name: 'small', passwordHashes, limits: { memoryBytes: 1_048_576 } },
    ...names.map((name) => ({ name, passwordHashes })),
  ];
  writeFileSync(`${files.users}.new`, JSON.stringify({ users }));
  renameSync(`${files.users}.new`, files.users);
}

/** Runs the command line, and checks that it does not print the password. */
async function atomic(env: object, args: readonly string[], input = ''): Promise<ProgramEnd> {
  const child = spawn(process.execPath, [programFile('server/cli/main.ts'), ...args], {
    env: { ...process.env, ...env },
  });
  child.stdin.on('error', () => undefined).end(input);
  const ends = [text(child.stdout), text(child.stderr), once(child, 'close')] as const;
  const [stdout, stderr] = await Promise.all(ends);
  expect(stdout + stderr).not.toContain('hunter2');
  return { code: child.exitCode, stdout, stderr };
}

const printed = (stdout: string) => ({ code: 0, stdout, stderr: '' });
const failed = (code: number, cause: string) => ({
  code,
  stdout: '',
  stderr: expect.stringContaining(cause),
});

beforeAll(async () => {
  const authority = await TestAuthority.create('authority');
  const server = await authority.issue({ names: ['server.test'] });
  writeTlsFolder(files.tls, { ...server, ca: authority.cert });
  writeFileSync(files.secret, 'the secret of the administrator');
  await writeUsers(['shop', 'games', 'leaving']);
  await cluster.start();
});

afterAll(async () => {
  await cluster.stop();
  rmSync(folder, { recursive: true, force: true });
});

describe('the client', () => {
  it("counts in its user's keyspace, and moves from a follower to the leader", async () => {
    const leader = await cluster.leader();
    const follower = cluster.server((leader.number + 1) % 3);
    await using shop = clientOf(urlOf('shop', PASSWORD, `127.0.0.1:${follower.port}`));
    await using games = clientOf(urlOf('games'));
    await shop.add('visits', 5);
    expect(await games.add('visits')).toMatchObject({ value: 1n });
    await cluster.until('the client calls the leader', async () => {
      expect(await shop.get('visits')).toBe(5n);
      return shop.server === `127.0.0.1:${(await cluster.leader()).port}`;
    });
  });

  it('fails every call with a wrong password as unauthenticated', async () => {
    await using client = clientOf(urlOf('games', 'wrong'));
    for (let round = 0; round < 20; round++) {
      const errors = await Promise.all([client.add('a'), client.get('a')].map(errorOf));
      const denial = { code: 'unauthenticated', outcome: 'notProposed' };
      expect(errors).toMatchObject([denial, denial]);
    }
  });

  it.each([true, false])(
    'can only read as a read-only user (exactlyOnce: %s)',
    async (exactlyOnce) => {
      await using client = connect(urlOf('reports'), { exactlyOnce, timeoutMs: HANG_MS });
      const denial = { code: 'permissionDenied', outcome: 'notProposed' };
      expect(await errorOf(client.add('denied'))).toMatchObject(denial);
      expect(await client.get('denied')).toBe(0n);
    },
  );

  it('does not trust the servers without their CA', async () => {
    const url = urlOf('shop').replace(/ca=[^&]*&/, '');
    await using client = connect(url, { timeoutMs: 500 });
    await cluster.until('the error names the remedy', async () =>
      (await errorOf(client.get('a'))).message.includes("give the cluster's CA"),
    );
  });

  it("names the certificate's hosts if it has dialed another one", async () => {
    const url = urlOf('shop', PASSWORD, `localhost:${ports.first}`).replace(/&serverNames=.*/, '');
    await using client = connect(url, { timeoutMs: 500 });
    await cluster.until('the error names the remedy', async () =>
      /DNS:server\.test.*serverNames/.test((await errorOf(client.get('a'))).message),
    );
  });

  it('reports true outcomes for the writes in flight when its user is removed', async () => {
    await using client = clientOf(urlOf('leaving'));
    const countUntilError = async (key: string) => {
      for (let acknowledged = 0n; ; acknowledged++) {
        const result = await client.add(key).catch((error: unknown) => error);
        if (result instanceof AtomicError) return { key, acknowledged, error: result };
      }
    };
    await client.add('first');
    const callers = Array.from({ length: 16 }, (_, index) => countUntilError(`key:${index}`));
    await writeUsers(['shop', 'games']);
    await using administrator = connect({
      servers: cluster.conf,
      authSecretFile: files.secret,
      keyspace: 'leaving',
      timeoutMs: HANG_MS,
      tls: { folder: files.tls, serverNames: 'server.test' },
    });
    for (const { key, acknowledged, error } of await Promise.all(callers)) {
      expect(error.code).toBe('unauthenticated');
      const extra = (await administrator.get(key)) - acknowledged;
      expect(error.outcome === 'unknown' ? [0n, 1n] : [0n]).toContain(extra);
    }
  });
});

describe('the command line', () => {
  it("acts as the administrator in a member's pod, in any keyspace", async () => {
    expect(await atomic(POD, ['add', 'pod', '7'])).toEqual(failed(3, 'no keyspace was named'));
    expect(await atomic(POD, ['add', 'pod', '7', '--keyspace=games'])).toEqual(printed('7\n'));
    expect(await atomic(POD, ['add', 'pod', '--keyspace=shop'])).toEqual(printed('1\n'));
    expect(await atomic({ ATOMIC_URL: urlOf('shop') }, ['get', 'pod'])).toEqual(printed('1\n'));
  });

  it("acts as the URL's user, even in a member's pod", async () => {
    const args = ['add', 'pod', `--url=${urlOf('reports')}`];
    expect(await atomic(POD, args)).toEqual(failed(3, 'read-only'));
  });

  it('does not let a user select another keyspace or administer', async () => {
    const env = { ATOMIC_URL: urlOf('games') };
    const get = ['get', 'pod', '--keyspace=shop'];
    expect(await atomic(env, get)).toEqual(failed(3, 'permission denied'));
    expect(await atomic(env, ['admin', 'list_keyspaces'])).toEqual(failed(3, 'denied'));
    expect((await atomic(env, ['status'])).stdout).toMatch(/\.1:\d+ +DENIED: /);
  });

  it('does not send the password in the environment to the servers of --conf', async () => {
    const env = { ATOMIC_URL: urlOf('shop'), ATOMIC_TLS_CA_FILE: files.ca };
    const args = ['get', 'a', `--conf=${cluster.conf}`, '--tls_server_names=server.test'];
    expect(await atomic(env, args)).toEqual(failed(3, 'authentication required'));
  });

  it('lists keyspaces, and deletes one only with --yes', async () => {
    const env = { ATOMIC_URL: urlOf('small') };
    const remove = ['admin', 'delete_keyspace', '--keyspace=small'];
    await atomic(env, ['add', 'a']);
    expect(await atomic(POD, remove)).toEqual(failed(2, 'add --yes'));
    const { stdout } = await atomic(POD, ['admin', 'list_keyspaces']);
    expect(stdout).toMatch(/^KEYSPACE +KEYS .*^small +1 +0 +[1-9]\d* +1048576$/ms);
    const { port } = cluster.server(((await cluster.leader()).number + 1) % 3);
    expect(await atomic(POD, [...remove, '--yes', `--conf=127.0.0.1:${port}`])).toEqual(
      printed('Deleted the keyspace small\n'),
    );
    expect(await atomic(env, ['get', 'a'])).toEqual(printed('0\n'));
  });

  it.each([
    [2, 'hosts are not valid', ['get', 'a', '--url=atomicraft://shop:hunter2']],
    [2, 'belongs in --url', ['get', 'a', '--conf', 'atomicraft://shop:hunter2@a:1']],
    [2, 'belongs in --url', ['atomicraft://shop:hunter2@a:1', 'get', 'a']],
    [2, 'belongs in --from', ['copy', 'valkey://:hunter2@a']],
    [2, 'redis://***@a', ['copy', '--timeout-ms', '--to=redis://:hunter2@a']],
    [2, 'a URL is not a peer id', ['get', 'a', '--conf=shop:hunter2@a:1']],
    [2, "unknown option '--password'", ['get', 'a', '--password=hunter2']],
    [2, 'takes no arguments', ['admin', 'hash_password', 'hunter2']],
  ])('exits with %i and "%s", without the password', async (code, cause, args) => {
    expect(await atomic({}, args)).toEqual(failed(code, cause));
  });

  it('prints an entry of the users file for the password on its standard input', async () => {
    const args = ['admin', 'hash_password', '--user=a', '--keyspace=b', '--access=ReadOnly'];
    const { stdout } = await atomic({}, args, `${PASSWORD}\n`);
    const [user] = parseUsersFile(`{ "users": [${stdout}] }`).users;
    expect(user).toMatchObject({ name: 'a', keyspace: 'b', access: 'ReadOnly' });
    expect(await verifyPassword(PASSWORD, user?.passwordHashes[0] ?? '')).toBe(true);
  });

  it.each([`\uFEFF${PASSWORD}\r\n`, `${PASSWORD}\r`, `${PASSWORD}\n\n`])(
    'hashes only the password in %j',
    async (input) => {
      const { stdout } = await atomic({}, ['admin', 'hash_password'], input);
      expect(await verifyPassword(PASSWORD, stdout.trim())).toBe(true);
    },
  );

  it.each([
    ['has 0 bytes', '\n'],
    ['several lines', 'hunter2\nhunter2\n'],
    ['too long', 'hunter2'.repeat(100)],
  ])('hashes no password if the input %s', async (cause, input) => {
    expect(await atomic({}, ['admin', 'hash_password'], input)).toEqual(failed(2, cause));
  });
});
