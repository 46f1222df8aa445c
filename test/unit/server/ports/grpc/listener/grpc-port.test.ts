import { afterEach, describe, expect, it } from '@jest/globals';
import { once } from 'node:events';
import {
  connect as connectHttp2,
  constants,
  type ClientHttp2Session,
  type ClientHttp2Stream,
} from 'node:http2';
import { connect, type Socket } from 'node:net';
import { credentials, Metadata, status } from '@grpc/grpc-js';
import { systemClock } from '../../../../../../server/raft/clock/clock.ts';
import { CallerMemory } from '../../../../../../server/ports/resources/caller-memory.ts';
import { GrpcPort } from '../../../../../../server/ports/grpc/listener/grpc-port.ts';
import type { GrpcPortLimits } from '../../../../../../server/ports/grpc/listener/port-limits.ts';
import { leasePort } from '../../../../../support/network/port-lease.ts';
import { addEcho, EchoClient } from '../../../../../support/network/echo-service.ts';
import { grpcFrame } from '../../../../../support/network/greedy-callers.ts';
import { GrpcCaller } from '../../../../../support/network/grpc-caller.ts';
import { RecordingLogger } from '../../../../../support/raft/transport-host.ts';
import { usersWith } from '../../../../../support/processes/users.ts';
import { until } from '../../../../../../scripts/until.ts';

/** The HTTP/2 client preface followed by an empty SETTINGS frame. */
const PREFACE = Buffer.concat([
  Buffer.from('PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n'),
  Buffer.from([0, 0, 0, 4, 0, 0, 0, 0, 0]),
]);
const PING = Buffer.from([0, 0, 8, 6, 0, 0, 0, 0, 0, 1, 2, 3, 4, 5, 6, 7, 8]);

const logger = new RecordingLogger();
const open: GrpcPort[] = [];

async function listening({
  callerBytes,
  requestBytesMax = 100_000,
  ...limits
}: Partial<
  GrpcPortLimits & { callerBytes: number; requestBytesMax: number }
> = {}): Promise<number> {
  const memory = new CallerMemory(callerBytes);
  const port = new GrpcPort({ clock: systemClock, logger, limits, memory });
  open.push(port);
  addEcho(port, 'x', { requestBytesMax });
  return port.listen('127.0.0.1', 0);
}

/** Opens a raw connection and sends only the HTTP/2 preface. */
async function rawConnection(port: number): Promise<Socket> {
  const socket = connect({ port, host: '127.0.0.1' });
  socket.on('error', () => undefined);
  await once(socket, 'connect');
  socket.write(PREFACE);
  return socket;
}

/** A client that starts gRPC messages of 10,000 bytes without finishing them. */
class PartialSender implements AsyncDisposable {
  readonly #session: ClientHttp2Session;
  readonly closed: Promise<unknown>;

  private constructor(session: ClientHttp2Session) {
    this.#session = session;
    this.closed = once(session, 'close');
    session.on('error', () => undefined);
  }

  static async connect(port: number): Promise<PartialSender> {
    const session = connectHttp2(`http://127.0.0.1:${port}`);
    await once(session, 'connect');
    return new PartialSender(session);
  }

  begin(bytes: number): ClientHttp2Stream {
    return this.#call(10_000, bytes);
  }

  async cancel(call: ClientHttp2Stream): Promise<void> {
    const closed = once(call, 'close');
    call.close(constants.NGHTTP2_CANCEL);
    await closed;
  }

  /** Sends a complete message in two chunks and returns the length of the response. */
  async echo(bytes: number): Promise<number> {
    const call = this.#call(bytes, Math.floor(bytes / 2));
    call.end(Buffer.alloc(bytes - Math.floor(bytes / 2)));
    let responseBytes = -5;
    for await (const chunk of call) responseBytes += Buffer.from(chunk as Uint8Array).length;
    return responseBytes;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#session.destroy();
    await this.closed;
  }

  #call(announced: number, sent: number): ClientHttp2Stream {
    const headers = { 'content-type': 'application/grpc', te: 'trailers' };
    const call = this.#session.request({ ':method': 'POST', ':path': '/x/echo', ...headers });
    call.on('error', () => undefined);
    const prefix = Buffer.alloc(5);
    prefix.writeUInt32BE(announced, 1);
    call.write(Buffer.concat([prefix, Buffer.alloc(sent)]));
    return call;
  }
}

afterEach(async () => {
  for (const port of open.splice(0)) await port.close(0);
});

describe('GrpcPort', () => {
  it('reports a port that is in use, and frees it on close', async () => {
    const first = new GrpcPort({ clock: systemClock });
    const port = await first.listen('127.0.0.1', leasePort());
    const second = new GrpcPort({ clock: systemClock });
    await expect(second.listen('127.0.0.1', port)).rejects.toMatchObject({
      code: 'EBUSY',
      message:
        `cannot listen at 127.0.0.1:${port}: the port is in use; ` +
        'stop the program that uses it, or change --port',
    });
    await first.close(1_000);
    await second.close(0);
    const third = new GrpcPort({ clock: systemClock });
    expect(await third.listen('127.0.0.1', port)).toBe(port);
    await third.close(1_000);
  });

  it('rejects an address that it cannot bind', async () => {
    const port = new GrpcPort({ clock: systemClock });
    await expect(port.listen('203.0.113.1', leasePort())).rejects.toMatchObject({ code: 'EINVAL' });
  });

  it('sends the last response before it closes a connection', async () => {
    const port = new GrpcPort({ clock: systemClock });
    const closed = Promise.withResolvers<undefined>();
    const onResponse = (): void => {
      port.close(20_000).then(() => {
        closed.resolve(undefined);
      }, closed.reject);
    };
    addEcho(port, 'x', { onResponse });
    using client = new EchoClient(await port.listen('127.0.0.1', 0), credentials.createInsecure());
    expect(await client.echo('x', 4_000_000)).toHaveLength(4_000_000);
    await closed.promise;
  });

  it('rejects calls whose headers exceed the size limit', async () => {
    using client = new EchoClient(await listening(), credentials.createInsecure());
    const large = new Metadata();
    large.set('large', 'x'.repeat(8_192));
    const rejected = { code: status.RESOURCE_EXHAUSTED };
    await expect(client.echo('x', 1, large)).rejects.toMatchObject(rejected);
    large.set('large', 'x'.repeat(7_000));
    expect(await client.echo('x', 1, large)).toHaveLength(1);
  });

  it('rejects messages above the size limit', async () => {
    const port = await listening({ requestBytesMax: 1_000 });
    using client = new EchoClient(port, credentials.createInsecure());
    const rejected = { code: status.RESOURCE_EXHAUSTED };
    await expect(client.echo('x', 1_001)).rejects.toMatchObject(rejected);
    expect(await client.echo('x', 1_000)).toHaveLength(1_000);
  });

  it('closes connections above the limit and keeps serving existing ones', async () => {
    const port = await listening({ connectionsMax: 1 });
    using client = new EchoClient(port, credentials.createInsecure());
    await client.echo('x');
    const second = await rawConnection(port);
    second.resume();
    await once(second, 'close');
    expect(logger.lines).toContainEqual(expect.stringContaining('limit of 1 connections'));
    expect(await client.echo('x')).toHaveLength(1);
  });

  it('closes the connection that holds the most when the caller memory is exceeded', async () => {
    const port = await listening({ callerBytes: 78_000 });
    await using most = await PartialSender.connect(port);
    most.begin(9_000);
    most.begin(9_000);
    expect(await most.echo(10)).toBe(10);
    await using second = await PartialSender.connect(port);
    await using third = await PartialSender.connect(port);
    second.begin(8_000);
    third.begin(8_000);
    await most.closed;
    expect(logger.lines).toContainEqual(expect.stringContaining('had the most'));
    expect(await second.echo(10)).toBe(10);
    expect(await third.echo(10)).toBe(10);
  });

  it("does not let callers without credentials displace a user's public call", async () => {
    const users = await usersWith(systemClock, [{ name: 'shop', password: 'right' }]);
    const listener = new GrpcPort({ clock: systemClock, users, memory: new CallerMemory(140_000) });
    open.push(listener);
    addEcho(listener, 'public');
    addEcho(listener, 'private', { usesKeyspace: true });
    const port = await listener.listen('127.0.0.1', 0);
    const beginPublicCall = (caller: GrpcCaller, bytes: number) =>
      caller.begin('/public/echo').write(grpcFrame(Buffer.alloc(bytes)).subarray(0, -1));
    using user = new GrpcCaller({ port });
    const echo = () =>
      user.call('/private/echo', Buffer.of(1), { authorization: 'Bearer shop:right' });
    beginPublicCall(user, 4_000);
    await echo();

    using callers = new DisposableStack();
    const closed = Array.from({ length: 4 }, () => {
      const unauthorized = callers.use(new GrpcCaller({ port }));
      beginPublicCall(unauthorized, 2_000);
      return unauthorized.closed.then(() => 'unauthorized');
    });
    expect(await Promise.race([user.closed.then(() => 'user'), ...closed])).toBe('unauthorized');
    expect(await echo()).toMatchObject({ code: status.OK });
  });

  it('rejects further calls of a connection that nearly fills the caller memory', async () => {
    const port = await listening({ callerBytes: 142_000 });
    await using greedy = await PartialSender.connect(port);
    for (let call = 0; call < 5; call++) greedy.begin(1);
    expect(await greedy.echo(10)).toBe(10);
    greedy.begin(1);
    const [headers] = (await once(greedy.begin(1), 'response')) as [unknown];
    expect(headers).toMatchObject({ 'grpc-status': String(status.UNAVAILABLE) });
  });

  it('stops counting calls that were finished or cancelled', async () => {
    const port = await listening({ callerBytes: 85_000 });
    await using client = await PartialSender.connect(port);
    for (let call = 0; call < 10; call++) {
      await client.cancel(client.begin(9_000));
      expect(await client.echo(9_000)).toBe(9_000);
    }
  });

  it('cancels a call whose message does not arrive, and only then closes the idle connection', async () => {
    await using client = await PartialSender.connect(
      await listening({ stallMaxMs: 20, idleMaxMs: 900 }),
    );
    const call = client.begin(9_000).resume();
    await once(call, 'close');
    expect(call.rstCode).toBe(constants.NGHTTP2_CANCEL);
    expect(await client.echo(10)).toBe(10);
    await client.closed;
  });

  it('limits the number of concurrent calls per connection', async () => {
    const session = connectHttp2(
      `http://127.0.0.1:${await listening({ concurrentStreamsMax: 7 })}`,
    );
    await once(session, 'remoteSettings');
    expect(session.remoteSettings.maxConcurrentStreams).toBe(7);
    session.destroy();
  });

  it('closes an idle connection', async () => {
    const socket = await rawConnection(await listening({ idleMaxMs: 20 }));
    socket.resume();
    await once(socket, 'close');
  });

  it('closes a connection that does not respond to keepalive pings', async () => {
    const limits = { keepaliveTimeMs: 20, keepaliveTimeoutMs: 20 };
    const socket = await rawConnection(await listening(limits));
    socket.resume();
    await once(socket, 'close');
  });

  it('closes a connection that floods it with pings and reads no responses', async () => {
    const socket = await rawConnection(await listening());
    const many = Buffer.concat(Array.from({ length: 10_000 }, () => PING));
    const flood = (): void => {
      while (!socket.destroyed && socket.write(many));
    };
    socket.on('drain', flood);
    flood();
    await until(() => socket.destroyed, 'the flood ends');
  });
});
