import { describe, expect, it } from '@jest/globals';
import { connect, type Socket } from 'node:net';
import { FrameDecoder } from '../../../../../server/raft/transport/codec/frame-decoder.ts';
import { FrameEncoder } from '../../../../../server/raft/transport/codec/frame-encoder.ts';
import { FrameReader } from '../../../../../server/raft/transport/codec/frame-reader.ts';
import type { Frame } from '../../../../../server/raft/transport/codec/wire-frame.ts';
import {
  addressed,
  beatUntil,
  heartbeat,
  heartbeatAnswer,
  peerId,
  rounds,
  TransportHost,
  until,
} from '../../../../support/transport-host.ts';

/** A connection made by hand: what a stranger may do. */
class Stranger implements Disposable {
  readonly #socket: Socket;
  readonly #encoder = new FrameEncoder();
  readonly #decoder = new FrameDecoder();
  /** Why the server would not listen any more. */
  readonly turnedAway: Promise<string>;

  constructor(port: number) {
    this.#socket = connect({ port, host: '127.0.0.1' });
    this.#socket.on('error', () => undefined);
    const { promise, resolve } = Promise.withResolvers<string>();
    this.turnedAway = promise;
    const reader = new FrameReader();
    this.#socket.on('data', (piece) => {
      reader.read(Buffer.from(piece), (bytes) => {
        const { goAway } = this.#decoder.decode(bytes);
        if (goAway !== undefined) resolve(goAway.reason);
      });
    });
    this.#socket.once('close', () => {
      resolve('it hung up without a word');
    });
  }

  say(frame: Frame): void {
    this.write(this.#encoder.encodeWithLength(frame));
  }

  /** `bytes` with their length before them. */
  sayRaw(bytes: Buffer): void {
    const length = Buffer.alloc(4);
    length.writeUInt32BE(bytes.length);
    this.write(Buffer.concat([length, bytes]));
  }

  write(bytes: Buffer): void {
    this.#socket.write(bytes);
  }

  [Symbol.dispose](): void {
    this.#socket.destroy();
  }
}

const HELLO = { formatVersionMin: 1, formatVersionMax: 1, nodes: [] };

describe('a stranger on the peer port', () => {
  it('is refused without a greeting', async () => {
    await using host = await TransportHost.start({ port: 21080 });
    using stranger = new Stranger(21080);
    stranger.say({ messages: [addressed(heartbeat(peerId('127.0.0.1:1'), host.peer))] });
    expect(await stranger.turnedAway).toBe('a connection must begin with a greeting');
    expect(host.receiver.messages).toEqual([]);
  });

  it('is turned away when it never greets', async () => {
    await using host = await TransportHost.start({
      port: 21081,
      limits: { greetingTimeoutMs: 30 },
    });
    using stranger = new Stranger(21081);
    stranger.say({});
    expect(await stranger.turnedAway).toBe('no greeting came');
    expect(host.receiver.messages).toEqual([]);
  });

  it('sends garbage and answers, which are dropped and counted while the connection goes on', async () => {
    await using host = await TransportHost.start({ port: 21082 });
    using stranger = new Stranger(21082);
    const from = peerId('127.0.0.1:1');
    stranger.say({ hello: HELLO });
    stranger.sayRaw(Buffer.from('\x0a\xff\xff\xff\xff\x0f hostile', 'latin1'));
    stranger.say({ messages: [addressed(heartbeatAnswer(from, host.peer))] });
    stranger.say({ messages: [addressed(heartbeat(from, host.peer, 5))] });
    await until(() => rounds(host.receiver).includes(5), 'the good message arrived');
    expect(rounds(host.receiver)).toEqual([5]);
    expect(host.transport.counts().malformed).toBe(2);
  });

  it('is hung up on when it announces more than a frame holds', async () => {
    await using host = await TransportHost.start({ port: 21084 });
    using stranger = new Stranger(21084);
    stranger.say({ hello: HELLO });
    stranger.write(Buffer.from([1, 0, 0, 0]));
    expect(await stranger.turnedAway).toBe('it hung up without a word');
    expect(host.receiver.messages).toEqual([]);
  });

  it('is hung up on when it begins with more than a greeting', async () => {
    await using host = await TransportHost.start({ port: 21098 });
    using stranger = new Stranger(21098);
    stranger.write(Buffer.from([0, 16, 0, 0]));
    expect(await stranger.turnedAway).toBe('it hung up without a word');
    expect(host.receiver.messages).toEqual([]);
  });

  it('keeps no server out by connections that never greet', async () => {
    const limits = { incomingMax: 2 };
    await using host = await TransportHost.start({ port: 21085, limits });
    using silent = new DisposableStack();
    for (let count = 0; count < 5; count++) silent.use(new Stranger(21085)).say({});
    await until(() => (host.transport.counts().framesReceived ?? 0) === 5, 'all are there');
    await using server = await TransportHost.start({ port: 21086 });
    await beatUntil(server, host.peer, () => host.receiver.messages.length > 0);
  });

  it('makes more connections than allowed and is turned away', async () => {
    await using host = await TransportHost.start({ port: 21083, limits: { incomingMax: 2 } });
    using first = new Stranger(21083);
    using second = new Stranger(21083);
    for (const stranger of [first, second]) stranger.say({ hello: HELLO });
    await until(() => (host.transport.counts().framesReceived ?? 0) === 2, 'two are served');
    using third = new Stranger(21083);
    third.say({ hello: HELLO });
    expect(await third.turnedAway).toBe('there are too many servers already');
  });
});
