import { expect, it } from '@jest/globals';
import { once } from 'node:events';
import { GrpcPort } from '../../../../server/ports/grpc/listener/grpc-port.ts';
import { addHealthService } from '../../../../server/observability/health-service.ts';
import { systemClock } from '../../../../server/raft/index.ts';
import { grpcFrame, openHttp2 } from '../../../support/greedy-callers.ts';

const SERVING = 1;
const SERVICE_UNKNOWN = 3;

it('reports unknown services to their watchers without recording their names', async () => {
  const port = new GrpcPort({ clock: systemClock });
  const health = addHealthService(port, { a: 'SERVING' });
  const session = openHttp2({ port: await port.listen('127.0.0.1', 0) });
  const path = '/grpc.health.v1.Health/Watch';
  const statuses = [];
  for (const name of ['a', 'b', 'c']) {
    const stream = session.request({
      ':method': 'POST',
      ':path': path,
      'content-type': 'application/grpc',
    });
    stream.on('error', () => undefined).end(grpcFrame(Uint8Array.of(10, 1, name.charCodeAt(0))));
    const [frame] = (await once(stream, 'data')) as [Buffer];
    statuses.push(frame.at(-1));
  }
  expect(statuses).toEqual([SERVING, SERVICE_UNKNOWN, SERVICE_UNKNOWN]);
  expect(Reflect.get(health, 'watchers')).toHaveProperty('size', 2);
  session.destroy();
  await port.close(0);
});
