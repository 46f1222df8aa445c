// The steps of docs/guides/upgrades.md#skip-releases, with the servers of earlier releases.
import { expect, it } from '@jest/globals';
import { join } from 'node:path';
import { connect } from '../../client/index.ts';
import { installCommit } from '../../scripts/commit-sources.ts';
import { ClusterProcess } from '../support/processes/cluster-process.ts';
import { programFile } from '../support/processes/programs.ts';
import { releaseOf } from '../support/releases/releases.ts';

const RATE = { count: 1, periodMs: 86_400_000, burst: 10 };

it.each([
  { version: '0.2.0', commit: 'cc0cb2e2' },
  { version: '0.3.0', commit: '3d74bb8d' },
  { version: '0.4.0', commit: 'ce6477d4' },
  { version: '0.5.0', commit: '3075cc10' },
  releaseOf('0.6.0'),
  releaseOf('0.7.0'),
])('a stopped group of $version continues, with a member that is behind', async ({ commit }) => {
  const sources = await installCommit(commit);
  const old = (await import(join(sources, 'client/index.ts'))) as { connect: typeof connect };
  let program = join(sources, 'server/main.ts');
  const cluster = new ClusterProcess({ size: 3, programOf: () => program });
  await using resources = new AsyncDisposableStack();
  resources.defer(() => cluster.stop());
  await cluster.start();
  const options = { servers: cluster.conf, timeoutMs: 60_000 };
  const before = resources.use(old.connect(options));
  await before.add('orders', 5n);
  await cluster.kill(cluster.server(0));
  await before.add('orders', 2n);
  await before.throttle('rate', RATE);
  await before.close();
  for (const number of [1, 2]) await cluster.kill(cluster.server(number), 'SIGTERM');

  program = programFile('server/main.ts');
  for (const server of cluster.servers) cluster.restart(server);
  for (const server of cluster.servers) await cluster.serving(server);
  const after = resources.use(connect(options));
  expect((await after.add('orders')).value).toBe(8n);
  expect(await after.throttle('rate', RATE)).toMatchObject({ applied: true, remaining: 8n });
  // The next write needs the member that was behind.
  await cluster.kill(cluster.server(1));
  expect((await after.add('orders')).value).toBe(9n);
});
