import { expect, it } from '@jest/globals';
import { ClusterProcess } from '../../support/processes/cluster-process.ts';
import { RawClient } from '../../support/resp/raw-client.ts';

it('waits for an open transaction until a long --shutdown-timeout-ms, and exits with 0', async () => {
  await using stack = new AsyncDisposableStack();
  const cluster = new ClusterProcess({
    size: 1,
    resp: true,
    flags: ['--shutdown-timeout-ms=10000'],
  });
  stack.defer(() => cluster.stop());
  await cluster.start();
  using client = await RawClient.connect(cluster.server(0).respPort);
  expect(await client.call('MULTI')).toBe('+OK\r\n');
  expect(await cluster.kill(cluster.server(0), 'SIGTERM')).toBe(0);
});
