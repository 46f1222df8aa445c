import { afterAll, afterEach, describe, expect, it } from '@jest/globals';
import assert from 'node:assert/strict';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import {
  connect,
  createServer as createPlainServer,
  type AddressInfo,
  type Socket,
} from 'node:net';
import { once } from 'node:events';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { connect as connectTls, createServer } from 'node:tls';
import { credentials, status, type ChannelCredentials } from '@grpc/grpc-js';
import { systemClock } from '../../../../../../server/raft/clock/clock.ts';
import { GrpcPort } from '../../../../../../server/ports/grpc/listener/grpc-port.ts';
import type { GrpcPortLimits } from '../../../../../../server/ports/grpc/listener/port-limits.ts';
import { dialingTls } from '../../../../../../server/config/credentials.ts';
import { HandshakeQueue, type Claim } from '../../../../../../server/ports/tls/handshake-queue.ts';
import { NameRule } from '../../../../../../common/security/name-rule.ts';
import { TlsCredentials } from '../../../../../../common/security/tls-credentials.ts';
import type { DialingTls } from '../../../../../../common/security/tls-dialing.ts';
import { tlsFromFolder, type TlsSource } from '../../../../../../common/security/tls-identity.ts';
import {
  otherKey,
  TestAuthority,
  writeTlsFolder,
} from '../../../../../../scripts/certificate-authority.ts';
import { addEcho, EchoClient } from '../../../../../support/network/echo-service.ts';
import { RecordingLogger } from '../../../../../support/raft/transport-host.ts';

const PEERS = '*.c-peer.demo.svc';
const RULES = {
  peers: new NameRule(PEERS),
  admins: new NameRule('spiffe://ops/*'),
  clients: new NameRule('app-*'),
};

const clusterCa = await TestAuthority.create('cluster CA');
const otherCa = await TestAuthority.create('other CA');
const root = mkdtempSync(join(tmpdir(), 'atomicraft-tls-'));
const open: GrpcPort[] = [];
let logger = new RecordingLogger();
let now = 0;
let folders = 0;

afterEach(async () => {
  for (const port of open.splice(0)) await port.close(0);
  logger = new RecordingLogger();
});

afterAll(() => {
  rmSync(root, { recursive: true });
});

type CertificateOptions = { readonly lifeMs?: number; readonly signer?: TestAuthority };

/** Creates a TLS folder with a certificate for `names`. */
async function folderOf(
  names: readonly string[],
  { lifeMs, signer = clusterCa }: CertificateOptions = {},
): Promise<string> {
  const folder = join(root, String(folders++));
  const issued = await signer.issue({ names, ...(lifeMs !== undefined && { lifeMs }) });
  writeTlsFolder(folder, { ...issued, ca: clusterCa.cert });
  return folder;
}

const problems: string[] = [];
const read = (folder: string): TlsSource =>
  tlsFromFolder(folder, { now: () => now, onProblem: (reason) => problems.push(reason) });

async function serve(
  folder: string,
  mode: 'prefer' | 'require' = 'require',
  limits: Partial<GrpcPortLimits> = {},
): Promise<number> {
  const tls = { identity: read(folder), rules: RULES, mode };
  const port = new GrpcPort({ clock: systemClock, logger, tls, limits });
  open.push(port);
  for (const role of ['peer', 'admin', 'client'] as const) addEcho(port, role, { lastRole: role });
  return port.listen('127.0.0.1', 0);
}

const dialing = (
  folder: string,
  serverNames = PEERS,
  mode: 'prefer' | 'require' = 'require',
): DialingTls => ({ identity: read(folder), serverNames: new NameRule(serverNames), mode });

const credentialsOf = (...how: Parameters<typeof dialing>) => new TlsCredentials(dialing(...how));

/** Calls the peer, admin and client services and returns the outcome of each call. */
async function callOutcomes(
  port: number,
  channelCredentials: ChannelCredentials,
): Promise<readonly string[]> {
  using client = new EchoClient(port, channelCredentials);
  const calls = ['peer', 'admin', 'client'].map((role) => client.echo(role));
  return (await Promise.allSettled(calls)).map((result) => {
    if (result.status === 'fulfilled') return 'served';
    const { code } = result.reason as { readonly code: status };
    return status[code];
  });
}

const DENIED = 'PERMISSION_DENIED';
const ALL_UNAVAILABLE = ['UNAVAILABLE', 'UNAVAILABLE', 'UNAVAILABLE'];
const ALL_SERVED = ['served', 'served', 'served'];

describe('a port with TLS', () => {
  it.each([
    ['a server of the cluster', ['*.c-peer.demo.svc'], ALL_SERVED],
    ['a single server of the cluster', ['c-0.c-peer.demo.svc'], ALL_SERVED],
    ['an administrator', ['spiffe://ops/ada'], [DENIED, 'served', 'served']],
    ['a client', ['app-1'], [DENIED, DENIED, 'served']],
    ['a server of another cluster', ['*.d-peer.demo.svc'], [DENIED, DENIED, DENIED]],
    ['a caller without names', [], [DENIED, DENIED, DENIED]],
  ])('serves %s according to its role', async (_who, names, expected) => {
    const port = await serve(await folderOf([PEERS]));
    expect(await callOutcomes(port, credentialsOf(await folderOf(names)))).toEqual(expected);
  });

  it('fails calls in prefer mode, without a crash, when a server resets every connection', async () => {
    const server = createPlainServer((socket) => {
      socket.on('error', () => undefined);
      socket.once('data', () => socket.resetAndDestroy());
    });
    server.listen(0, '127.0.0.1');
    await once(server, 'listening');
    const { port } = server.address() as AddressInfo;
    expect(
      await callOutcomes(port, credentialsOf(await folderOf(['app-1']), PEERS, 'prefer')),
    ).toEqual(ALL_UNAVAILABLE);
    server.close();
    await once(server, 'close');
  });

  it('reserves connections for peers when clients reach the limit', async () => {
    const port = await serve(await folderOf([PEERS]), 'require', { connectionsMax: 12 });
    const app = credentialsOf(await folderOf(['app-1']));
    using clients = new DisposableStack();
    for (let count = 0; count < 10; count++) {
      await clients.use(new EchoClient(port, app)).echo('client');
    }
    expect(await callOutcomes(port, app)).toEqual([DENIED, DENIED, 'UNAVAILABLE']);
    expect(await callOutcomes(port, credentialsOf(await folderOf([PEERS])))).toEqual(ALL_SERVED);
  });

  it('disables session resumption, so that every connection is authenticated', async () => {
    const port = await serve(await folderOf([PEERS]));
    const { cert, key } = await clusterCa.issue({ names: [PEERS] });
    const hello = async (session?: Buffer) => {
      const socket = connectTls({
        port,
        host: '127.0.0.1',
        cert,
        key,
        ca: clusterCa.cert,
        checkServerIdentity: () => undefined,
        maxVersion: 'TLSv1.2',
        ...(session !== undefined && { session }),
      });
      await once(socket, 'secureConnect');
      const seen = { session: socket.getSession(), reused: socket.isSessionReused() };
      socket.destroy();
      return seen;
    };
    const { session } = await hello();
    expect(session).toBeDefined();
    expect(await hello(session)).toMatchObject({ reused: false });
  });

  it.each([
    ['from another CA', { signer: otherCa }],
    ['that has expired', { lifeMs: -1_000 }],
  ])('disconnects a caller with a certificate %s, and logs it', async (_what, options) => {
    const port = await serve(await folderOf([PEERS]));
    expect(await callOutcomes(port, credentialsOf(await folderOf([PEERS], options)))).toEqual(
      ALL_UNAVAILABLE,
    );
    expect(logger.lines).toContainEqual(expect.stringContaining('not trusted'));
  });

  it('disconnects a caller without TLS, and logs it', async () => {
    const port = await serve(await folderOf([PEERS]));
    expect(await callOutcomes(port, credentials.createInsecure())).toEqual(ALL_UNAVAILABLE);
    expect(logger.lines).toContainEqual(expect.stringContaining('does not use TLS'));
  });

  it.each(['prefer', 'require'] as const)(
    'disconnects a caller that sends nothing (%s)',
    async (mode) => {
      const port = await serve(await folderOf([PEERS]), mode, { handshakeTimeoutMs: 50 });
      const socket: Socket = connect({ port, host: '127.0.0.1' });
      socket.on('error', () => undefined).resume();
      await once(socket, 'close');
    },
  );

  it("queues a member's handshake apart from those of clients", async () => {
    const claims: Claim[] = [];
    const handshakes = new (class extends HandshakeQueue {
      override add(socket: Socket, claim: Claim, start: () => void): void {
        claims.push(claim);
        super.add(socket, claim, start);
      }
    })(systemClock);
    const folder = await folderOf([PEERS]);
    const tls = { identity: read(folder), rules: RULES, mode: 'require' } as const;
    const listener = new GrpcPort({ clock: systemClock, tls, handshakes });
    open.push(listener);
    const port = await listener.listen('127.0.0.1', 0);
    await callOutcomes(port, credentialsOf(folder));
    await callOutcomes(port, new TlsCredentials(dialingTls(tls) ?? assert.fail()));
    expect(claims).toEqual(['client', 'member']);
  });

  it('accepts plaintext in prefer mode, and still checks the names of TLS callers', async () => {
    const port = await serve(await folderOf([PEERS]), 'prefer');
    expect(await callOutcomes(port, credentialsOf(await folderOf(['app-1'])))).toEqual([
      DENIED,
      DENIED,
      'served',
    ]);
    expect(logger.lines).not.toContainEqual(expect.stringContaining('without TLS'));
    expect(await callOutcomes(port, credentials.createInsecure())).toEqual(ALL_SERVED);
    expect(logger.lines).toContainEqual(expect.stringContaining('a connection without TLS'));
  });
});

describe('channel credentials', () => {
  it("trust a server by the cluster's name rule or by the dialed host", async () => {
    const port = await serve(await folderOf([PEERS, '127.0.0.1']));
    const own = await folderOf([PEERS]);
    expect(await callOutcomes(port, credentialsOf(own))).toEqual(ALL_SERVED);
    expect(await callOutcomes(port, credentialsOf(own, ''))).toEqual(ALL_SERVED);
    expect(await callOutcomes(port, credentialsOf(own, '*.d-peer.demo.svc'))).toEqual(
      ALL_UNAVAILABLE,
    );
    const elsewhere = await serve(await folderOf([PEERS]));
    expect(await callOutcomes(elsewhere, credentialsOf(own, ''))).toEqual(ALL_UNAVAILABLE);
  });

  it('send no data to a server of another cluster', async () => {
    const { cert, key } = await clusterCa.issue({ names: ['*.d-peer.demo.svc'] });
    const received: Buffer[] = [];
    const other = createServer({ cert, key, ALPNProtocols: ['h2'] }, (socket) => {
      socket.on('data', (bytes: Buffer) => received.push(bytes)).on('error', () => undefined);
    });
    other.listen(0, '127.0.0.1');
    await once(other, 'listening');
    const address = other.address();
    const port = typeof address === 'object' ? (address?.port ?? 0) : 0;
    expect(await callOutcomes(port, credentialsOf(await folderOf([PEERS])))).toEqual(
      ALL_UNAVAILABLE,
    );
    expect(received).toEqual([]);
    other.close();
  });

  it('fall back to plaintext only in prefer mode', async () => {
    const port = new GrpcPort({ clock: systemClock });
    open.push(port);
    for (const role of ['peer', 'admin', 'client']) addEcho(port, role);
    const number = await port.listen('127.0.0.1', 0);
    const own = await folderOf([PEERS]);
    expect(await callOutcomes(number, credentialsOf(own))).toEqual(ALL_UNAVAILABLE);
    expect(await callOutcomes(number, credentialsOf(own, PEERS, 'prefer'))).toEqual(ALL_SERVED);
  });
});

describe('rotated certificates', () => {
  it('apply to new connections and leave existing ones open', async () => {
    const server = await folderOf([PEERS]);
    const port = await serve(server);
    const client = await folderOf([PEERS]);
    const credentialsOfClient = credentialsOf(client);
    using before = new EchoClient(port, credentialsOfClient);
    await before.echo('peer');
    const next = await TestAuthority.create('next CA');
    const rotate = async (folder: string): Promise<void> => {
      writeTlsFolder(folder, { ...(await next.issue({ names: [PEERS] })), ca: next.cert });
    };
    await rotate(server);
    now += 1_000;
    expect(await callOutcomes(port, credentialsOfClient)).toEqual(ALL_UNAVAILABLE);
    expect(await before.echo('peer')).toHaveLength(1);
    await rotate(client);
    now += 1_000;
    expect(await callOutcomes(port, credentialsOfClient)).toEqual(ALL_SERVED);
    expect(await before.echo('peer')).toHaveLength(1);
  });

  it('are ignored while the new files are invalid', async () => {
    const folder = await folderOf([PEERS]);
    const port = await serve(folder);
    const client = credentialsOf(await folderOf([PEERS]));
    writeFileSync(join(folder, 'tls.key'), otherKey());
    now += 1_000;
    expect(await callOutcomes(port, client)).toEqual(ALL_SERVED);
    expect(problems.at(-1)).toContain('tls.key: it does not match the certificate');
  });
});

describe('a folder of certificates', () => {
  it.each(['\n\n', '\r\r\n', '\n \n'])('is read with the line end %j', async (end) => {
    const folder = await folderOf([PEERS]);
    for (const name of ['tls.crt', 'tls.key', 'ca.crt']) {
      const path = join(folder, name);
      writeFileSync(path, readFileSync(path, 'utf8').replaceAll('\n', end));
    }
    expect(() => read(folder)).not.toThrow();
  });

  it('is rejected for the order of tls.crt when the CA comes first', async () => {
    const folder = await folderOf([PEERS]);
    const path = join(folder, 'tls.crt');
    writeFileSync(path, readFileSync(join(folder, 'ca.crt'), 'utf8') + readFileSync(path, 'utf8'));
    expect(() => read(folder)).toThrow(/tls\.crt: the certificate of .* is not the first/);
  });

  it.each([
    ['tls.crt', undefined, 'it does not exist'],
    ['tls.crt', 'text', 'it contains no certificate in PEM format'],
    ['ca.crt', '', 'it contains no certificate in PEM format'],
    ['tls.key', 'text', 'it contains no private key in PEM format'],
    ['tls.key', otherKey(), 'it does not match'],
    [
      'ca.crt',
      '-----BEGIN CERTIFICATE-----\nMIIB\n-----END CERTIFICATE-----',
      'it contains a corrupt certificate',
    ],
  ])('is rejected when %s is invalid (%#)', async (name, text, reason) => {
    const folder = await folderOf([PEERS]);
    const path = join(folder, name);
    if (text === undefined) rmSync(path);
    else writeFileSync(path, text);
    expect(() => read(folder)).toThrow(`cannot use ${path}: ${reason}`);
  });
});
