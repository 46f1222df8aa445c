import { expect, it } from '@jest/globals';
import { credentials, Metadata, status } from '@grpc/grpc-js';
import { connect } from '../../../client/index.ts';
import { AddRequest, AtomicServiceClient } from '../../../proto/gen/atomic/v1/atomic.ts';
import { called } from '../../support/counters/atomic-grpc.ts';
import { ClusterProcess } from '../../support/processes/cluster-process.ts';

it('does not execute a gRPC call that its caller gave up during a pause of the member', async () => {
  await using stack = new AsyncDisposableStack();
  const cluster = new ClusterProcess({ size: 1 });
  stack.defer(() => cluster.stop());
  await cluster.start();
  const stock = new AtomicServiceClient(cluster.conf, credentials.createInsecure());
  stack.defer(() => stock.close());
  const add = (name: string, timeoutMs: number) =>
    called((done) =>
      stock.add(
        AddRequest.fromPartial({ name, delta: 1n }),
        new Metadata(),
        { deadline: Date.now() + timeoutMs },
        done,
      ),
    );
  await add('before', 60_000);
  const streaming = stack.use(
    connect({ servers: cluster.conf, exactlyOnce: false, timeoutMs: 2_000 }),
  );
  await cluster.until('the stream is open', () =>
    streaming.add('before').then(Boolean, () => false),
  );

  cluster.server(0).child.kill('SIGSTOP');
  await Promise.all([
    expect(add('late', 2_000)).rejects.toMatchObject({ code: status.DEADLINE_EXCEEDED }),
    expect(streaming.add('streamed')).rejects.toThrow(),
  ]);
  cluster.server(0).child.kill('SIGCONT');
  await add('after', 60_000);

  await using client = connect({ servers: cluster.conf, timeoutMs: 60_000 });
  expect(await Promise.all([client.get('late'), client.get('streamed')])).toEqual([0n, 0n]);
});
