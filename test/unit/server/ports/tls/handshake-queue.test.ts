import { afterEach, describe, expect, it } from '@jest/globals';
import { once } from 'node:events';
import { connect, createServer, Socket, type AddressInfo } from 'node:net';
import { MonotonicMs } from '../../../../../common/model/ids.ts';
import { until } from '../../../../../scripts/until.ts';
import { HandshakeQueue, type Claim } from '../../../../../server/ports/tls/handshake-queue.ts';
import { ManualClock, settled } from '../../../../support/manual-clock.ts';

/** Also moves while a handshake runs. */
class WorkingClock extends ManualClock {
  workedMs = 0;

  override now(): MonotonicMs {
    return MonotonicMs(super.now() + this.workedMs);
  }
}

const sockets: Socket[] = [];

afterEach(() => {
  for (const socket of sockets.splice(0)) socket.destroy();
});

function rig(costMs: number) {
  const clock = new WorkingClock();
  const queue = new HandshakeQueue(clock);
  const started: string[] = [];
  function add(name: string, claim: Claim = 'client', socket = new Socket()): void {
    sockets.push(socket);
    if (socket.readableLength === 0) socket.push('hello');
    queue.add(socket, claim, () => {
      clock.workedMs += costMs;
      started.push(name);
    });
  }
  return { clock, started, add };
}

describe('the queue of handshakes', () => {
  it('lets a few callers pass without a pause', async () => {
    const { started, add } = rig(2);
    for (let at = 0; at < 10; at++) add(`${at}`);
    await until(() => started.length === 10);
  });

  it('gives many callers a quarter of the time', async () => {
    const { clock, started, add } = rig(2);
    for (let at = 0; at < 300; at++) add(`${at}`);
    while (started.length < 300) await clock.advance(1, 1);
    expect(clock.workedMs / clock.now()).toBeCloseTo(0.25, 1);
  });

  it('rests only briefly after a pause of the process', async () => {
    const { clock, started, add } = rig(60_000);
    add('first');
    add('second');
    await clock.advance(300);
    expect(started).toHaveLength(2);
  });

  it('alternates between members and clients, and takes the newest first', async () => {
    const { started, add } = rig(0);
    for (const name of ['m1', 'm2']) add(name, 'member');
    for (const name of ['c1', 'c2', 'c3']) add(name);
    await until(() => started.length === 5);
    expect(started).toEqual(['m2', 'c3', 'm1', 'c2', 'c1']);
  });

  it('starts handshakes while connections never stop arriving', async () => {
    const { started, add } = rig(0);
    for (let turn = 0; turn < 10; turn++) {
      add(`${turn}`);
      await new Promise(setImmediate);
    }
    expect(started).not.toEqual([]);
  });

  it.each(['end', 'resetAndDestroy'] as const)(
    'skips a caller that has left (%s)',
    async (leave) => {
      const { clock, started, add } = rig(50);
      add('costly');
      await settled();
      await using server = createServer({ allowHalfOpen: true }).listen(0, '127.0.0.1');
      await once(server, 'listening');
      const caller = connect((server.address() as AddressInfo).port, '127.0.0.1');
      caller.write('hello');
      const [socket] = (await once(server, 'connection')) as [Socket];
      await once(socket, 'readable');
      add('gone', 'client', socket);
      caller[leave]();
      await until(() => socket.destroyed);
      add('present');
      await clock.advance(300);
      expect(started).toEqual(['costly', 'present']);
    },
  );
});
