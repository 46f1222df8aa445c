import { afterEach, describe, expect, it } from '@jest/globals';
import { once } from 'node:events';
import { connect, type Socket } from 'node:net';
import { Metadata, status } from '@grpc/grpc-js';
import { systemClock } from '../../../../server/raft/node/clock.ts';
import {
  CALL_GREETING,
  firstFrame,
  lastFrame,
  messageFrame,
  SIGN_OF_LIFE,
} from '../../../../server/raft/transport/call-frames.ts';
import type { ServedCall } from '../../../../server/grpc/served-call.ts';
import { GrpcPort } from '../../../../server/grpc/grpc-port.ts';
import type { GrpcPortLimits } from '../../../../server/grpc/role-server.ts';
import { addEchoStream, echo, ECHO, EchoCall } from '../../../support/echo-stream.ts';
import { RecordingLogger } from '../../../support/transport-host.ts';

const logger = new RecordingLogger();
const open: GrpcPort[] = [];

async function listening(
  limits: Partial<GrpcPortLimits> = {},
  opened: (call: ServedCall) => void = echo,
): Promise<number> {
  const port = new GrpcPort({ clock: systemClock, logger, limits });
  open.push(port);
  addEchoStream(port, opened);
  return port.listen('127.0.0.1', 0);
}

/** A caller that has greeted and then only says what the test does. */
async function stranger(port: number, ...frames: readonly Uint8Array[]): Promise<Socket> {
  const socket = connect({ port, host: '127.0.0.1' });
  await once(socket, 'connect');
  socket.write(Buffer.concat([CALL_GREETING, ...frames]));
  return socket;
}

/** All that is said on a connection until it ends. */
async function heardOn(socket: Socket): Promise<Buffer> {
  const pieces: Uint8Array[] = [];
  for await (const piece of socket) pieces.push(piece as Uint8Array);
  return Buffer.concat(pieces);
}

afterEach(async () => {
  for (const port of open.splice(0)) await port.close(0);
});

describe('a direct call', () => {
  it('carries messages both ways, and metadata before them', async () => {
    const metadata = new Metadata();
    metadata.set('text', 'counters');
    metadata.set('raw-bin', Buffer.from([0, 255, 44]));
    const echoes = await EchoCall.open(await listening(), { metadata });
    for (const text of ['a', '', 'b'.repeat(100_000)]) echoes.call.write(Buffer.from(text));
    echoes.call.end();
    expect(await echoes.end).toMatchObject({ code: status.OK });
    expect(echoes.answers).toEqual(['a', '', 'b'.repeat(100_000)]);
    expect(echoes.told.map((told) => told.getMap())).toEqual([metadata.getMap()]);
  });

  it('ends with the status that its handler emits, after what was said before', async () => {
    const metadata = new Metadata();
    metadata.set('why-bin', Buffer.from('because'));
    const end = { code: status.ABORTED, details: 'müde', metadata };
    const port = await listening({}, (call) => {
      call.write(Buffer.from('first'));
      call.emit('error', end);
    });
    const echoes = await EchoCall.open(port);
    expect(await echoes.end).toEqual(end);
    expect(echoes.answers).toEqual(['first']);
    expect(echoes.told.map((told) => told.getMap())).toEqual([{}]);
  });

  it('tells its handler when the caller goes without a word', async () => {
    const gone = Promise.withResolvers<undefined>();
    const port = await listening({}, (call) => {
      call.on('cancelled', () => {
        gone.resolve(undefined);
      });
    });
    const socket = await stranger(port, firstFrame({ path: ECHO.path }));
    await once(socket, 'readable');
    socket.destroy();
    await gone.promise;
  });

  it('takes no more requests while the caller takes no answers', async () => {
    let taken = 0;
    const full = Promise.withResolvers<undefined>();
    const port = await listening({}, (call) => {
      echo(call);
      call.on('data', () => {
        taken++;
        full.resolve(undefined);
      });
    });
    const socket = await stranger(port, firstFrame({ path: ECHO.path }));
    const large = messageFrame(Buffer.alloc(1_000_000));
    const sent = 64;
    for (let count = 0; count < sent; count++) socket.write(large);
    await full.promise;
    expect(taken).toBeLessThan(sent);
    socket.write(lastFrame());
    expect((await heardOn(socket)).length).toBeGreaterThan(sent * 1_000_000);
    expect(taken).toBe(sent);
  });

  it('answers once when it is asked whether it is alive, however often that is at a time', async () => {
    const socket = await stranger(await listening(), SIGN_OF_LIFE, SIGN_OF_LIFE, SIGN_OF_LIFE);
    await once(socket, 'readable');
    const heard = [CALL_GREETING, SIGN_OF_LIFE];
    while (socket.readableLength < CALL_GREETING.length + SIGN_OF_LIFE.length)
      await once(socket, 'readable');
    expect(socket.read()).toEqual(Buffer.concat(heard));
    socket.destroy();
  });
});

describe('a port that takes direct calls', () => {
  it('says that it does not know a method', async () => {
    const echoes = await EchoCall.open(await listening(), { path: '/x/unknown' });
    expect(await echoes.end).toMatchObject({
      code: status.UNIMPLEMENTED,
      details: 'there is no /x/unknown here',
    });
  });

  it('refuses a message that is larger than allowed, and takes one that is not', async () => {
    const port = await listening({ receiveBytesMax: 1_000 });
    const echoes = await EchoCall.open(port);
    echoes.call.write(Buffer.alloc(1_000, 'x'));
    echoes.call.write(Buffer.alloc(1_001, 'x'));
    expect(await echoes.end).toMatchObject({
      code: status.RESOURCE_EXHAUSTED,
      details: 'a message of more than 1000 bytes',
    });
    expect(echoes.answers).toEqual(['x'.repeat(1_000)]);
  });

  it.each([
    ['a message before it is known what for', messageFrame(Buffer.from('x'))],
    ['a first envelope that is none', Buffer.from([0, 0, 0, 3, 1, 255, 255])],
    ['a first envelope as large as no headers are', firstFrame({ path: '/'.repeat(9_000) })],
    ['a frame of no kind', Buffer.from([0, 0, 0, 1, 3])],
    ['a length that no message has', Buffer.from([255, 255, 255, 255, 0])],
  ])('hangs up over %s, and serves others on', async (_what, frame) => {
    const port = await listening();
    const heard = await heardOn(await stranger(port, frame));
    expect(heard.subarray(0, CALL_GREETING.length)).toEqual(CALL_GREETING);
    const echoes = await EchoCall.open(port);
    echoes.call.end();
    expect(await echoes.end).toMatchObject({ code: status.OK });
  });

  it('hangs up on who does not say what it wants', async () => {
    const port = await listening({ handshakeTimeoutMs: 20 });
    expect(await heardOn(await stranger(port))).toEqual(CALL_GREETING);
  });

  it('hangs up on a caller that is silent for long, whatever call it has begun', async () => {
    const port = await listening({ keepaliveTimeMs: 10, keepaliveTimeoutMs: 10 });
    await heardOn(await stranger(port, firstFrame({ path: ECHO.path })));
  });

  it('hangs up on the caller that holds the most when too many messages are begun', async () => {
    const port = await listening({ unfinishedBytesMax: 20_000 });
    const begun = (bytes: number) => {
      const message = messageFrame(Buffer.alloc(15_000)).subarray(0, bytes);
      return stranger(port, Buffer.concat([firstFrame({ path: ECHO.path }), message]));
    };
    const most = heardOn(await begun(12_000));
    const other = await begun(9_000);
    await most;
    other.write(messageFrame(Buffer.alloc(15_000)).subarray(9_000));
    other.write(lastFrame());
    expect((await heardOn(other)).length).toBeGreaterThan(15_000);
    expect(logger.lines).toContainEqual(expect.stringContaining('unfinished messages'));
  });

  it('waits for a call that is under way when it closes, and takes no other', async () => {
    const port = new GrpcPort({ clock: systemClock });
    addEchoStream(port);
    const number = await port.listen('127.0.0.1', 0);
    const silent = heardOn(await stranger(number));
    const echoes = await EchoCall.open(number);
    echoes.call.write(Buffer.from('a'));
    await once(echoes.call, 'data');
    const closed = port.close(60_000);
    await silent;
    echoes.call.write(Buffer.from('b'));
    echoes.call.end();
    expect(await echoes.end).toMatchObject({ code: status.OK });
    expect(echoes.answers).toEqual(['a', 'b']);
    await closed;
  });
});
