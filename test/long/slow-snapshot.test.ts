import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { rm, writeFile } from 'node:fs/promises';
import { MembershipClient } from '../../client/admin/membership-client.ts';
import { connect } from '../../client/index.ts';
import { ClusterProcess, type ServerProcess } from '../support/processes/cluster-process.ts';
import { encodeRequest, RawClient } from '../support/resp/raw-client.ts';

/** The values of these keys take three times the bound of the undo logs. */
const KEYS = 24_000;
const VALUE_BYTES = 1_000;
const PIPELINED = 200;

const cluster = new ClusterProcess({
  size: 3,
  resp: true,
  flags: ['--snapshot_interval=0', '--snapshot_log_bytes=0'],
  nodeFlags: ['--import=./test/support/preloads/slow-snapshots.ts'],
});

/** Sets every key through one member. On a busy machine, a command can time out and is repeated. */
async function overwrite(server: ServerProcess, letter: string): Promise<void> {
  using redis = await RawClient.connect(server.respPort);
  const value = letter.repeat(VALUE_BYTES);
  for (let first = 0; first < KEYS; first += PIPELINED) {
    const keys = Array.from({ length: PIPELINED }, (_, at) => `key:${first + at}`);
    await cluster.until(`the keys from ${first} are written and read`, async () => {
      redis.write(keys.map((key) => encodeRequest(['SET', key, value])).join(''));
      const replies = await redis.replies(PIPELINED);
      const stored = await redis.call('GET', `key:${first}`);
      return replies.every((reply) => reply === '+OK\r\n') && stored.includes(value);
    });
  }
}

beforeAll(async () => {
  await cluster.start();
  await overwrite(await cluster.leader(), 'a');
});

afterAll(async () => {
  await cluster.stop();
});

it.each([
  ['takes 3 s for each MiB', 3_000, 'b'],
  ['hangs', Infinity, 'c'],
])('serves the callers of a leader whose snapshot file %s', async (_, delayMs, letter) => {
  const slow = await cluster.leader();
  await using admin = new MembershipClient({ group: 'Atomic', conf: cluster.conf });
  await using client = connect({
    servers: `127.0.0.1:${slow.port}`,
    direct: false,
    timeoutMs: 60_000,
  });
  await writeFile(`${slow.dataPath}.slow`, String(delayMs));
  // The save continues if this call times out.
  const saving = admin.snapshot(slow.peer).catch(() => undefined);
  await cluster.until('the save has started', async () => {
    const status = await (await cluster.http(slow, '/raft_stat'))?.text();
    return status?.includes('SAVING') === true;
  });

  const load = { isRunning: true, adds: 0n };
  const count = async (): Promise<void> => {
    for (; load.isRunning; load.adds++) await client.add(letter);
  };
  await Promise.all([count(), overwrite(slow, letter).finally(() => (load.isRunning = false))]);

  expect(await client.get(letter)).toBe(load.adds);
  expect((await cluster.leader()).peer).not.toBe(slow.peer);
  // The member still waits at the bound.
  const { knownAppliedIndex, committedIndex } = await admin.getReplica(slow.peer);
  expect(knownAppliedIndex).toBeLessThan(committedIndex);

  await rm(`${slow.dataPath}.slow`);
  await saving;
  await cluster.until('the group has its full tolerance', async () => {
    const metrics = await (await cluster.http(await cluster.leader(), '/metrics'))?.text();
    return /fault_tolerance\{.*\} 1$/m.test(metrics ?? '');
  });
});
