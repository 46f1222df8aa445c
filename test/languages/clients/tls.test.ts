// Each scenario runs the clients of all languages, and the command where it makes one call.
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect } from '@jest/globals';
import { execFile } from 'node:child_process';
import { X509Certificate } from 'node:crypto';
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { connect, createServer as createTcpServer } from 'node:net';
import { pipeline } from 'node:stream';
import { createServer } from 'node:tls';
import { join } from 'node:path';
import { TestAuthority, writeTlsFolder } from '../../../scripts/certificate-authority.ts';
import { OTHER_PROCESSES, until } from '../../../scripts/until.ts';
import { leasePort } from '../../support/network/port-lease.ts';
import { TcpProxy } from '../../support/network/tcp-proxy.ts';
import type { ClusterProcess, ProgramEnd } from '../../support/processes/cluster-process.ts';
import { programFile } from '../../support/processes/programs.ts';
import { writeUsersFile } from '../../support/processes/users.ts';
import { requires } from '../../support/requires.ts';
import { PATIENT_MS, type Driver } from './driver.ts';
import { each, Stage } from './stage.ts';

type Environment = Readonly<Record<string, string>>;

/** The timeout of a call that is expected to use it up. */
const DOOMED_MS = 3_000;
/** Longer than the test may take, so a call with it must fail before its timeout. */
const ENDLESS_MS = 3_600_000;
const LOGIN = 'shop:hunter2';
const PEERS = '*.peers.demo.test';
/** The password, or a part of ca-data. */
const SECRET_OR_DATA = /hunter2|[\w-]{60}/;

const it = requires('go', 'python3');
const shared = new Stage();
const file = (name: string): string => join(secure.folder, name);
const loginFlags = () => [`--users_file=${file('users')}`, `--auth_secret_file=${file('secret')}`];
const tlsFlags = () => [`--tls_path=${file('tls')}`, '--tls_peer_names=server.test'];
const secure: ClusterProcess = shared.group({
  size: 1,
  flagsOf: () => [...loginFlags(), ...tlsFlags()],
});
const plain = shared.group({ size: 1, flagsOf: loginFlags });
let authority: TestAuthority;
let stranger: TestAuthority;
let stage: Stage;

beforeAll(async () => {
  authority = await TestAuthority.create('authority');
  stranger = await TestAuthority.create('stranger');
  const certificate = await authority.issue({ names: ['server.test'] });
  writeTlsFolder(file('tls'), { ...certificate, ca: authority.cert });
  writeFileSync(file('stranger.crt'), stranger.cert);
  writeFileSync(file('secret'), 'the secret of the administrator');
  await writeUsersFile(file('users'), [{ name: 'shop', password: 'hunter2' }]);
  await Promise.all([secure.start(), plain.start()]);
});

afterAll(() => shared[Symbol.asyncDispose]());

beforeEach(() => {
  stage = new Stage();
});

afterEach(() => stage[Symbol.asyncDispose]());

function caData(...authorities: readonly TestAuthority[]): string {
  const encoded = authorities.map(({ cert }) =>
    new X509Certificate(cert).raw.toString('base64url'),
  );
  return `ca-data=${encoded.join('.')}`;
}

function tlsUrl(hosts: string, trust = caData(authority), names = 'server.test'): string {
  return `atomicrafts://${LOGIN}@${hosts}?serverNames=${names}&${trust}`;
}

const plainUrl = (hosts: string): string => `atomicraft://${LOGIN}@${hosts}`;

/** Returns the address of a load balancer that gives new connections to the ports in turn. */
async function balancer(...ports: readonly number[]): Promise<string> {
  const port = leasePort();
  let turn = 0;
  stage.use(await TcpProxy.listen(port, () => ports[turn++ % ports.length] ?? 0));
  return `127.0.0.1:${port}`;
}

/** Returns the port of a router that passes on only the connections that name `localhost` (SNI). */
async function router(target: number): Promise<number> {
  const port = leasePort();
  const server = createTcpServer((client) => {
    client.on('error', () => undefined);
    client.once('data', (hello) => {
      client.pause().unshift(hello);
      if (!hello.includes('localhost')) client.destroy();
      else pipeline(client, connect(target, '127.0.0.1'), client, () => undefined);
    });
  });
  stage.use({ [Symbol.dispose]: () => void server.close() });
  await once(server.listen(port, '127.0.0.1'), 'listening');
  return port;
}

/** Starts a member with these names, and perhaps with a public certificate for `localhost`. */
async function member(names: readonly string[], { hasPublic = false } = {}): Promise<number> {
  const group: ClusterProcess = stage.group({
    size: 1,
    flagsOf: () => [
      ...loginFlags(),
      `--tls_path=${join(group.folder, 'tls')}`,
      `--tls_peer_names=${PEERS}`,
      ...(hasPublic ? [`--tls_public_path=${join(group.folder, 'public')}`] : []),
    ],
  });
  const own = await authority.issue({ names });
  writeTlsFolder(join(group.folder, 'tls'), { ...own, ca: authority.cert });
  const { cert, key } = await stranger.issue({ names: ['localhost'] });
  writeTlsFolder(join(group.folder, 'public'), { cert: cert + stranger.cert, key, ca: '' });
  await group.start();
  return group.ports.first;
}

function command(env: Environment, timeoutMs = PATIENT_MS): Promise<ProgramEnd> {
  const args = [programFile('server/cli/main.ts'), 'add', 'command', `--timeout-ms=${timeoutMs}`];
  return new Promise((resolve) => {
    const options = { env: { ...process.env, ...env } };
    const child = execFile(process.execPath, args, options, (_error, stdout, stderr) => {
      resolve({ code: child.exitCode, stdout, stderr });
    });
  });
}

async function expectAdd(driver: Driver): Promise<void> {
  expect(await driver.add(driver.name)).toEqual({ value: expect.any(Number) });
}

/** Expects an add to succeed in the command and in each client, which get only the environment. */
async function expectService(env: Environment): Promise<void> {
  const [end] = await Promise.all([command(env), each(await stage.drivers('', env), expectAdd)]);
  expect(end).toMatchObject({ code: 0, stderr: '' });
}

async function expectFailure(env: Environment, cause: RegExp, timeoutMs = ENDLESS_MS) {
  const clients = each(await stage.drivers('', env), async (driver) => {
    // A driver that is still starting would use up a short timeout.
    await driver.get('a', 1);
    const error = { code: 'tlsFailed', mayBeApplied: false, message: expect.stringMatching(cause) };
    const replies = [await driver.add('a', { timeoutMs }), await driver.get('a', timeoutMs)];
    expect(replies).toEqual([{ error }, { error }]);
    await driver.close();
    expect(JSON.stringify(replies) + driver.stderr).not.toMatch(SECRET_OR_DATA);
  });
  const [end] = await Promise.all([command(env, timeoutMs), clients]);
  expect(end).toMatchObject({ code: 3, stderr: expect.stringMatching(cause) });
  expect(end.stderr).not.toMatch(SECRET_OR_DATA);
}

describe('the environment', () => {
  it('needs only a URL, which may have several CAs', () =>
    expectService({ ATOMIC_URL: tlsUrl(secure.conf, caData(stranger, authority)) }));

  it('selects TLS with a CA file, and gives the names', () =>
    expectService({
      ATOMIC_URL: plainUrl(secure.conf),
      ATOMIC_TLS_CA_FILE: file('tls/ca.crt'),
      ATOMIC_TLS_SERVER_NAMES: 'server.test',
    }));

  it("yields to the URL's file and names", () =>
    expectService({
      ATOMIC_URL: tlsUrl(secure.conf, `ca=${file('tls/ca.crt')}&${caData(stranger)}`),
      ATOMIC_TLS_CA_FILE: file('stranger.crt'),
      ATOMIC_TLS_SERVER_NAMES: 'other.test',
    }));

  it('leaves a plaintext URL of the program alone', async () => {
    const env = { ATOMIC_URL: tlsUrl(secure.conf), ATOMIC_TLS_CA_FILE: file('tls/ca.crt') };
    await each(await stage.drivers(plainUrl(plain.conf), env), expectAdd);
  });

  it('replaces ca-data with a CA file, which is reloaded', async () => {
    const env = { ATOMIC_TLS_CA_FILE: file('changing.crt') };
    writeFileSync(env.ATOMIC_TLS_CA_FILE, stranger.cert);
    const drivers = await stage.drivers(tlsUrl(secure.conf), env);
    await each(drivers, async (driver) => {
      expect((await driver.add(driver.name)).error?.code).toBe('tlsFailed');
    });
    writeFileSync(env.ATOMIC_TLS_CA_FILE, authority.cert);
    await each(drivers, (driver) =>
      until(async () => !(await driver.add(driver.name)).error, 'it is served', OTHER_PROCESSES),
    );
  });
});

describe("the Secret's URL with another host", () => {
  const envOf = (port: number, names = PEERS) => ({
    ATOMIC_URL: tlsUrl(`localhost:${port}`, caData(authority), names),
  });

  it("gets the members' certificate although the public one has that host", async () => {
    await expectService(envOf(await member([PEERS], { hasPublic: true })));
  });

  it('passes a router that needs the host, and still requires the given names', async () => {
    const port = await member([PEERS, 'localhost']);
    await expectService(envOf(await router(port)));
    await expectFailure(envOf(port, '*.other.demo.test'), /serverNames/);
  });
});

describe('a URL is rejected', () => {
  const cases = [
    ['cut off or damaged', (url: string) => url.slice(0, -40)],
    ['a second "?"', (url: string) => `${url}?ca=${file('tls/ca.crt')}`],
  ] as const;
  for (const [cause, spoil] of cases) {
    it(`if its error is: ${cause}`, async () => {
      const env = { ATOMIC_URL: spoil(tlsUrl(secure.conf, caData(stranger, authority))) };
      const texts = await each(await stage.drivers('', env), async (driver) => {
        expect((await driver.get('a')).error?.code).toBe('driverExited');
        return driver.stderr;
      });
      const { code, stderr } = await command(env);
      expect(code).toBe(2);
      for (const text of [...texts, stderr]) {
        expect(text).toContain(cause);
        expect(text).not.toMatch(SECRET_OR_DATA);
      }
    });
  }
});

describe('a call fails before its timeout, with the cause and a remedy', () => {
  const cases = [
    ['another CA', () => tlsUrl(secure.conf, caData(stranger)), /not trusted.*ca-data/],
    ['no CA', () => tlsUrl(secure.conf, ''), /not trusted.*ATOMIC_TLS_CA_FILE/],
    ['other names', () => tlsUrl(secure.conf, undefined, 'a.test,b.test'), /serverNames/],
    ['no names', () => tlsUrl(secure.conf).replace('serverNames=server.test&', ''), /serverNames/],
    ['TLS at a plaintext port', () => tlsUrl(plain.conf), /does not use TLS; check the port/],
    ['plaintext at a TLS port', () => plainUrl(secure.conf), /requires TLS; .*atomicrafts:/],
  ] as const;
  for (const [name, urlOf, cause] of cases) {
    it(`for ${name}`, () => expectFailure({ ATOMIC_URL: urlOf() }, cause));
  }

  it('for an expired certificate', async () => {
    // A member does not start with one.
    const expired = await authority.issue({ names: ['server.test'], lifeMs: -60_000 });
    const port = leasePort();
    const server = createServer({ ...expired, ALPNProtocols: ['h2'] }).listen(port, '127.0.0.1');
    stage.use({ [Symbol.dispose]: () => void server.close() });
    await once(server, 'listening');
    await expectFailure({ ATOMIC_URL: tlsUrl(`127.0.0.1:${port}`) }, /has expired.*renew/);
  });
});

describe('a call fails at its timeout', () => {
  it('with the cause if another address is down', () => {
    const url = tlsUrl(`127.0.0.1:${leasePort()},${secure.conf}`, caData(stranger));
    return expectFailure({ ATOMIC_URL: url }, /not trusted/, DOOMED_MS);
  });

  it('as a timeout behind a proxy without a live server', async () => {
    const address = await balancer(leasePort());
    const both = [plainUrl(address), tlsUrl(address)].map((url) => stage.drivers(url));
    await each((await Promise.all(both)).flat(), async (driver) => {
      expect((await driver.get('a', DOOMED_MS)).error?.code).toBe('timeout');
    });
  });

  it('with the cause in a client that has worked, whose waiting calls survive', async () => {
    const port = leasePort();
    let target = secure;
    const proxy = stage.use(await TcpProxy.listen(port, () => target.ports.first));
    const all = await stage.drivers(tlsUrl(`127.0.0.1:${port}`));
    await each(all, expectAdd);
    target = plain;
    // The JavaScript client has moved to the address that the member advertises.
    await secure.kill(secure.server(0));
    proxy.reset();
    const waiting = each(all, async (driver) => {
      expect(await driver.get(driver.name)).toEqual({ value: expect.any(Number) });
    });
    await each(all, (driver) =>
      until(
        async () => (await driver.get('a', DOOMED_MS)).error?.code === 'tlsFailed',
        'the client names TLS',
        OTHER_PROCESSES,
      ),
    );
    secure.restart(secure.server(0));
    target = secure;
    await waiting;
  });
});

describe('no call fails', () => {
  it('with one bad address among good ones', async () => {
    await expectService({ ATOMIC_URL: tlsUrl(`${plain.conf},${secure.conf}`) });
    await expectService({ ATOMIC_URL: plainUrl(`${secure.conf},${plain.conf}`) });
  });

  it('behind a load balancer with one good server', async () => {
    const [withTls, without] = [secure.ports.first, plain.ports.first];
    // With a load balancer of its own, each client meets the servers in the worst order.
    for (const name of stage.clients) {
      const urls = [
        tlsUrl(await balancer(without, without, without, withTls)),
        plainUrl(await balancer(withTls, withTls, withTls, without)),
      ];
      await each(await Promise.all(urls.map((url) => stage.driver(name, url))), expectAdd);
    }
  });

  it('while a group changes to TLS, one member at a time', async () => {
    const modes: (string | undefined)[] = [];
    const group = stage.group({
      size: 3,
      flagsOf: (number) => [
        ...loginFlags(),
        ...(modes[number] === undefined ? [] : [...tlsFlags(), `--tls_mode=${modes[number]}`]),
      ],
    });
    async function change(number: number, mode: string): Promise<void> {
      modes[number] = mode;
      await group.kill(group.server(number), 'SIGTERM');
      group.restart(group.server(number));
      await group.serving(group.server(number));
    }
    const [old] = await Promise.all([stage.drivers(plainUrl(group.conf)), group.start()]);
    await each(old, expectAdd);
    await change(2, 'prefer');
    const secured = await stage.drivers(tlsUrl(group.conf));
    const expectAll = () => each([...old, ...secured], expectAdd);
    await expectAll();
    for (const number of [1, 0]) await Promise.all([change(number, 'prefer'), expectAll()]);
    for (const number of [0, 1]) await Promise.all([change(number, 'require'), expectAll()]);
    await expectAll();
  });
});
