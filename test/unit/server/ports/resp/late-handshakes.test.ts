import { expect, it } from '@jest/globals';
import { once } from 'node:events';
import { Socket } from 'node:net';
import { LateHandshakes } from '../../../../../server/ports/resp/late-handshakes.ts';
import { ManualClock } from '../../../../support/manual-clock.ts';

function flooded(count: number, descriptors = Infinity) {
  const clock = new ManualClock();
  const late = new LateHandshakes(clock);
  const sockets = Array.from({ length: count }, () => new Socket());
  const started: number[] = [];
  for (const [at, socket] of sockets.entries()) {
    late.add(socket, descriptors);
    if (late.has(socket)) late.schedule(socket, () => started.push(at));
  }
  const countOpen = () => sockets.filter(({ destroyed }) => !destroyed).length;
  return { clock, late, sockets, started, countOpen };
}

it('keeps 100 connections for five seconds, and starts 50 handshakes a second', async () => {
  const { clock, started, countOpen } = flooded(1_000);
  expect(countOpen()).toBe(100);
  await clock.advance(990, 10);
  expect(started).toEqual([...Array(50).keys()]);
  await clock.advance(4_010, 10);
  expect([started.length, countOpen()]).toEqual([100, 0]);
});

it('keeps fewer if descriptors are scarce', () => {
  expect([flooded(20, 5).countOpen(), flooded(20, 0).countOpen()]).toEqual([5, 0]);
});

it('spends no turn on a caller that has left', async () => {
  const { clock, sockets, started } = flooded(3);
  await once(sockets[1]?.destroy() ?? new Socket(), 'close');
  await clock.advance(20, 10);
  expect(started).toEqual([0, 2]);
});

it('does not delay a connection within the limit', () => {
  const { late, started } = flooded(3);
  late.schedule(new Socket(), () => started.push(-1));
  expect(started).toEqual([0, -1]);
});
