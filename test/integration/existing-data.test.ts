// The fixture was written by a single server of commit 1459733, with leader leases on: a write,
// a snapshot, a second write, then SIGKILL. Never regenerate it; add one for each new format.
import { afterAll, expect, it } from '@jest/globals';
import { cpSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { ClusterProcess } from '../support/cluster-process.ts';

const FIXTURE = join(import.meta.dirname, '../fixtures/data-directory-format-1');

const cluster: ClusterProcess = new ClusterProcess({
  size: 1,
  firstPort: 25_971,
  dataPathOf: () => join(cluster.folder, 'data'),
});

afterAll(() => cluster.stop());

it('rejects the data directory of a development build, and leaves its files unchanged', async () => {
  const data = join(cluster.folder, 'data');
  cpSync(FIXTURE, data, { recursive: true });
  await expect(cluster.start()).rejects.toThrow('a development build wrote it');
  for (const file of ['identity.json', 'raft_meta/raft_meta', 'log/durable']) {
    expect(readFileSync(join(data, file))).toEqual(readFileSync(join(FIXTURE, file)));
  }
});
