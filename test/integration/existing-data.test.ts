// The fixture was written by a single server of commit 1459733, with leader leases on: a write,
// a snapshot, a second write, then SIGKILL. Never regenerate it; add one for each new format.
import { afterAll, expect, it } from '@jest/globals';
import { cpSync } from 'node:fs';
import { join } from 'node:path';
import { connect } from '../../client/index.ts';
import { ClusterProcess } from '../support/cluster-process.ts';

const FIXTURE = join(import.meta.dirname, '../fixtures/data-directory-format-1');

const cluster: ClusterProcess = new ClusterProcess({
  size: 1,
  firstPort: 25_971,
  dataPathOf: () => join(cluster.folder, 'data'),
});

afterAll(() => cluster.stop());

it('serves the snapshot and the log of a data directory from an earlier build', async () => {
  cpSync(FIXTURE, join(cluster.folder, 'data'), { recursive: true });
  await cluster.start();
  await using client = connect({ servers: cluster.conf, timeoutMs: 60_000 });
  expect([await client.get(7n), await client.get(8n)]).toEqual([42n, 43n]);
});
