import { describe, expect, it } from '@jest/globals';
import { once } from 'node:events';
import { createServer, Socket, type Server } from 'node:net';
import { status } from '@grpc/grpc-js';
import { connect } from '../../../client/atomic-client.ts';
import { connectDirectly } from '../../../client/direct-connection.ts';
import {
  CALL_GREETING,
  messageFrame,
  SIGN_OF_LIFE,
} from '../../../server/raft/transport/call-frames.ts';
import { AtomicGrpc } from '../../support/atomic-grpc.ts';
import { EchoCall } from '../../support/echo-stream.ts';
import { FakeAtomicServer } from '../../support/fake-atomic-server.ts';

const PORT = 23_390;

/** A server that does what the test says with each connection. */
async function server(
  serve: (socket: Socket) => void,
): Promise<AsyncDisposable & { port: number }> {
  const sockets = new Set<Socket>();
  const listener: Server = createServer((socket) => {
    sockets.add(socket);
    socket.on('error', () => undefined);
    serve(socket);
  });
  listener.listen(0, '127.0.0.1');
  await once(listener, 'listening');
  const address = listener.address();
  return {
    port: typeof address === 'object' ? (address?.port ?? 0) : 0,
    [Symbol.asyncDispose]: async () => {
      const closed = once(listener, 'close');
      listener.close();
      for (const socket of sockets) socket.destroy();
      await closed;
    },
  };
}

const HTTP2_GREETING = 'PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n';

const wayTo = (port: number) => connectDirectly({ host: '127.0.0.1', port }, undefined);

describe('a direct connection', () => {
  it('is made to a server that knows direct calls', async () => {
    await using rig = await AtomicGrpc.start(PORT);
    expect(rig.address).toContain(String(PORT));
    const way = await wayTo(PORT);
    expect(way).toBeInstanceOf(Socket);
    if (way instanceof Socket) way.destroy();
  });

  it('is not made to one that only speaks HTTP/2, which is called by that', async () => {
    await using fake = await FakeAtomicServer.start({ port: PORT + 1 });
    expect(await wayTo(fake.port)).toBe('http2');
    await using client = connect({ servers: fake.address });
    expect(await client.exchange(7n, 42n)).toBe(0n);
  });

  it('is not made to who waits for all that HTTP/2 begins with, and then hangs up', async () => {
    await using proxy = await server((socket) => {
      let bytes = 0;
      socket.on('data', (piece) => {
        bytes += piece.length;
        if (bytes >= HTTP2_GREETING.length) socket.destroy();
      });
    });
    expect(await wayTo(proxy.port)).toBe('http2');
  });

  it('is not waited for where somebody says nothing, nor looked for where nobody listens', async () => {
    await using silent = await server((socket) => {
      socket.resume();
    });
    expect(await wayTo(silent.port)).toBe('http2');
    expect(await wayTo(PORT + 2)).toBe(undefined);
  });
});

describe('a direct call', () => {
  it('ends when the server hangs up', async () => {
    await using mute = await server((socket) => {
      socket.write(CALL_GREETING);
      socket.once('data', () => socket.once('data', () => socket.end()));
    });
    const echoes = await EchoCall.open(mute.port);
    expect(await echoes.end).toMatchObject({
      code: status.UNAVAILABLE,
      details: 'the server hung up',
    });
  });

  it('ends when a server has frozen: it keeps its connections, but does not say that it is alive', async () => {
    const asked = Promise.withResolvers<undefined>();
    await using frozen = await server((socket) => {
      socket.write(CALL_GREETING);
      socket.on('data', (piece) => {
        if (piece.equals(SIGN_OF_LIFE)) asked.resolve(undefined);
      });
    });
    const echoes = await EchoCall.open(frozen.port);
    await asked.promise;
    expect(await echoes.end).toMatchObject({
      code: status.UNAVAILABLE,
      details: 'the server does not answer',
    });
  });

  it('ends over what is no message', async () => {
    await using wild = await server((socket) => {
      socket.write(CALL_GREETING);
      socket.write(messageFrame(new Uint8Array()).fill(255));
    });
    const echoes = await EchoCall.open(wild.port);
    expect(await echoes.end).toMatchObject({ code: status.UNAVAILABLE });
  });
});
