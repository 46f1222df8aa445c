import { createHook } from 'node:async_hooks';
import { Buffer } from 'node:buffer';
import { Duplex } from 'node:stream';
import { setImmediate } from 'node:timers/promises';
import { describe, expect, it, jest } from '@jest/globals';
import { ClientSocket } from '../../../../../server/ports/resp/client-socket.ts';

describe('ClientSocket', () => {
  async function connect() {
    const stream = new Duplex({ read: () => undefined, readableHighWaterMark: 4 });
    const received: string[] = [];
    new ClientSocket(stream, {
      receive: (chunk) => received.push(chunk.toString()),
      drained: () => undefined,
    });
    stream.on('end', () => received.push('end'));
    await setImmediate();
    return { received, arrive: (text: string) => stream.push(Buffer.from(text)), stream };
  }

  it('schedules no tick for a chunk', async () => {
    const { arrive, received } = await connect();
    let ticks = 0;
    const hook = createHook({ init: (_id, type) => (ticks += Number(type === 'TickObject')) });
    hook.enable();
    arrive('a');
    hook.disable();
    expect({ ticks, received }).toEqual({ ticks: 0, received: ['a'] });
  });

  it('stops the reading while it is paused', async () => {
    const { stream, received, arrive } = await connect();
    stream.pause();
    expect(arrive('first')).toBe(false);
    await setImmediate();
    expect(received).toEqual([]);
  });

  it('delivers buffered input before newer input, and both before the end', async () => {
    const { received, arrive, stream } = await connect();
    arrive('a');
    stream.pause();
    arrive('b');
    stream.resume();
    arrive('c');
    stream.push(null);
    await setImmediate();
    expect(received.join('')).toBe('abcend');
  });
});

describe('the replies of a ClientSocket', () => {
  /** Like a TLS socket, it joins its buffered writes, and completes each in a later turn. */
  function connect() {
    const writes: string[] = [];
    const stream = new Duplex({
      read: () => undefined,
      writableHighWaterMark: 4_096,
      decodeStrings: false,
      writev: (chunks, done) => {
        writes.push(chunks.map(({ chunk }) => String(chunk)).join(''));
        void setImmediate().then(() => {
          done();
        });
      },
    });
    const drained = jest.fn();
    return { writes, drained, client: new ClientSocket(stream, { receive: jest.fn(), drained }) };
  }

  const REPLIES = [1, 900_000, 5, 12_288, ...Array<number>(3_000).fill(70), 12_289, 3].map(
    (length, at) => `${at},`.repeat(length).slice(0, length),
  );

  it('reach the socket in order, in writes that fit in a TLS record', async () => {
    const { client, writes, drained } = connect();
    for (const reply of REPLIES) client.write(reply);
    expect(client.unsentBytes).toBeGreaterThanOrEqual(REPLIES.join('').length);
    while (client.unsentBytes > 0) await setImmediate();
    await setImmediate();
    expect(writes.join('') === REPLIES.join('')).toBe(true);
    expect(Math.max(...writes.map(({ length }) => length))).toBeLessThanOrEqual(16_384);
    expect(drained).toHaveBeenCalledTimes(1);
  });

  it('are all sent before the end, and none after it', async () => {
    const { client, writes } = connect();
    for (const reply of REPLIES) client.write(reply);
    const ended = new Promise<void>((resolve) => {
      client.end(resolve);
    });
    expect(client.write('late')).toBe(0);
    await ended;
    expect(writes.join('') === REPLIES.join('')).toBe(true);
  });
});
