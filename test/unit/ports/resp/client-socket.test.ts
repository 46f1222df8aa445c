import { Buffer } from 'node:buffer';
import { Duplex } from 'node:stream';
import { setImmediate } from 'node:timers/promises';
import { describe, expect, it } from '@jest/globals';
import { ClientSocket } from '../../../../server/ports/resp/client-socket.ts';

describe('ClientSocket', () => {
  async function connect() {
    const stream = new Duplex({ read: () => undefined, readableHighWaterMark: 4 });
    const received: string[] = [];
    const socket = new ClientSocket(stream, {
      receive: (chunk) => received.push(chunk.toString()),
      drained: () => undefined,
    });
    stream.on('end', () => received.push('end'));
    await setImmediate();
    return { socket, received, arrive: (text: string) => stream.push(Buffer.from(text)), stream };
  }

  it('stops the reading while it is paused', async () => {
    const { socket, received, arrive } = await connect();
    socket.pause();
    expect(arrive('first')).toBe(false);
    await setImmediate();
    expect(received).toEqual([]);
  });

  it('delivers buffered input before newer input, and both before the end', async () => {
    const { socket, received, arrive, stream } = await connect();
    arrive('a');
    socket.pause();
    arrive('b');
    socket.resume();
    arrive('c');
    stream.push(null);
    await setImmediate();
    expect(received.join('')).toBe('abcend');
  });
});
