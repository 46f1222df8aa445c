import { expect, it } from '@jest/globals';
import { once } from 'node:events';
import { connect, createServer, type ServerHttp2Stream } from 'node:http2';
import type { AddressInfo } from 'node:net';
import { IdleSessions } from '../../../../server/grpc/idle-sessions.ts';
import { ManualClock } from '../../../support/manual-clock.ts';

it('closes an idle connection, but never while a call is in progress', async () => {
  const clock = new ManualClock();
  const idle = new IdleSessions(clock, 1_000);
  const server = createServer();
  const calls: ServerHttp2Stream[] = [];
  server.on('session', (session) => {
    idle.watch(session);
  });
  server.on('stream', (stream) => {
    idle.called(stream);
    calls.push(stream);
  });
  server.listen(0, '127.0.0.1');
  await once(server, 'listening');
  const { port } = server.address() as AddressInfo;
  const session = connect(`http://127.0.0.1:${port}`);
  const closed = once(session, 'close');

  await clock.advance(900);
  const call = session.request({ ':path': '/' });
  call.resume();
  while (calls.length === 0) await clock.advance(10);
  await clock.advance(5_000);
  calls[0]?.respond({}, { endStream: true });
  await once(call, 'end');
  await clock.advance(900);
  expect(session.closed).toBe(false);
  await clock.advance(200);
  await closed;
  server.close();
});
