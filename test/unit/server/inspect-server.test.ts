import { afterAll, afterEach, expect, it } from '@jest/globals';
import { cpSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { ReplicaClient } from '../../../client/admin/index.ts';
import { parseServerFlags } from '../../../server/config/server-options.ts';
import { InspectServer } from '../../../server/startup/inspect-server.ts';
import { RaftError, silentLogger } from '../../../server/raft/index.ts';
import { leasePort } from '../../support/network/port-lease.ts';

const PORT = leasePort();
const TIMEOUT_MS = 30_000;
const CAUSE = new RaftError('EIO', 'the device does not respond');

const folder = mkdtempSync(join(tmpdir(), 'atomicraft-inspect-server-'));
cpSync('test/fixtures/braft-data/log-only', folder, { recursive: true });

let server: InspectServer | undefined;

afterEach(async () => {
  await server?.stop(0);
});

afterAll(() => {
  rmSync(folder, { recursive: true });
});

async function start(...flags: readonly string[]): Promise<ReplicaClient> {
  const all = [`--port=${String(PORT)}`, '--http_port=0', `--data_path=${folder}`, ...flags];
  const parsed = await parseServerFlags(all, '1.0.0');
  if (parsed.type !== 'run') throw new Error(parsed.text);
  server = await InspectServer.start(parsed.options, { logger: silentLogger, cause: CAUSE });
  return new ReplicaClient({
    address: `127.0.0.1:${String(PORT)}`,
    group: 'Atomic',
    authSecret: () => '',
  });
}

it('reports the startup error when reading the disk finds no corruption', async () => {
  using client = await start();
  const report = await client.replica({ verify: false, timeoutMs: TIMEOUT_MS });
  expect(report).toMatchObject({
    peerId: `127.0.0.1:${String(PORT)}:0:0`,
    state: 'INSPECT',
    corruption: CAUSE.message,
  });
  expect(report.lastLog?.index).toBeGreaterThan(0);
});

it('rejects all calls when the admin service is disabled', async () => {
  using client = await start('--disable_cli');
  const disabled = { code: 'EACCES' };
  const report = client.replica({ verify: false, timeoutMs: TIMEOUT_MS });
  await expect(report).rejects.toMatchObject(disabled);
  await expect(client.joinFresh('', { oldIncarnation: 'disk' }, TIMEOUT_MS)).rejects.toMatchObject(
    disabled,
  );
});
