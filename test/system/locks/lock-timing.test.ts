// Locks at the start of a group, and at the deadline of a call.
import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { connect as connectHttp2 } from 'node:http2';
import { status } from '@grpc/grpc-js';
import { connect } from '../../../client/index.ts';
import { AtomicServiceService, LockRequest } from '../../../proto/gen/atomic/v1/atomic.ts';
import { framed } from '../../../server/ports/grpc/listener/request-reader.ts';
import { endingOf } from '../../support/network/grpc-caller.ts';
import { ClusterProcess } from '../../support/processes/cluster-process.ts';

const cluster: ClusterProcess = new ClusterProcess({
  size: 3,
  flagsOf: () => ['--initial_state=new', `--conf=${cluster.conf}`],
});
const client = connect({ servers: cluster.conf, timeoutMs: 60_000 });

beforeAll(() => {
  // The first leader must not need the third member's format version.
  cluster.addServer();
  cluster.addServer();
});

afterAll(async () => {
  await client.close();
  await cluster.stop();
});

it('grants a lock that is the first call of a new group', async () => {
  const first = await client.withLock('first', ({ fence }) => fence);
  expect(first).toBe(await client.get('fence:atomic.lock'));
});

it('ends a wait at the deadline of a caller that does not cancel it', async () => {
  await using held = await client.lock('taken');
  const { path, requestSerialize } = AtomicServiceService.lock;
  const hour = { seconds: 3_600n, nanos: 0 };
  const request = LockRequest.create({ name: held.name, token: 'paused', ttl: hour, wait: hour });
  const session = connectHttp2(`http://${client.server}`);
  try {
    const call = session.request({
      ':method': 'POST',
      ':path': path,
      'content-type': 'application/grpc',
      'grpc-timeout': '100m',
    });
    const ending = endingOf(call.end(framed(requestSerialize(request))));
    expect(await ending).toMatchObject({ code: status.DEADLINE_EXCEEDED });
  } finally {
    session.destroy();
  }
});
