// Follows the guides that move data: to another node pool and to another namespace under load, one key
// out of a backup, and to new volumes that erase a customer.
import { afterAll, describe, expect } from '@jest/globals';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join, resolve } from 'node:path';
import { setTimeout } from 'node:timers/promises';
import { parse } from 'yaml';
import { NODE_WAIT_MS } from '../../../operator/observation/pods/node-wait.ts';
import { run } from '../../../scripts/local-kubernetes/command.ts';
import { codeBlock } from '../../support/documents/readme-commands.ts';
import { programFile } from '../../support/processes/programs.ts';
import {
  createNamespace,
  it,
  s3Location,
  setUpBackupTests,
  storage,
} from '../support/backup-fixture.ts';
import { BackupsUnderTest } from '../support/backups-under-test.ts';
import { program, runInCluster } from '../support/cluster-access.ts';
import { ClusterUnderTest } from '../support/cluster-under-test.ts';
import { kubectl } from '../support/kubectl.ts';
import { startLoadPod, withoutDowntime } from '../support/load.ts';
import { stepsOf } from '../support/steps.ts';
import { TlsCallers } from '../support/tls-callers.ts';

const POOLS = { n1: 'old', n2: 'new', n3: 'new' };

/** Holds `kubectl-atomic`, for the guides' commands. */
const bin = mkdtempSync(join(tmpdir(), 'moves-'));
const PLUGIN = `#!/bin/sh\nexec ${process.execPath} ${resolve('operator/plugin/main.ts')} "$@"\n`;
writeFileSync(join(bin, 'kubectl-atomic'), PLUGIN, { mode: 0o755 });
afterAll(() => rmSync(bin, { recursive: true }));

setUpBackupTests();

/** Runs the block of a guide that contains `text`, after the shell commands in `prelude`. */
function runBlock(text: string, prelude = '', adapt = (block: string) => block): Promise<string> {
  const path = `export PATH=${dirname(program('kubectl'))}:${bin}:$PATH`;
  const block = adapt(codeBlock(text));
  return runInCluster(['bash', '-ec', [path, prelude, block].join('\n')]);
}

function replaceMember(member: string, prelude: string): Promise<string> {
  return runBlock('$MEMBER', prelude, (block) =>
    block.replace('MEMBER=counters-0', `MEMBER=${member}`),
  );
}

function specIn(text: string): object {
  return (parse(codeBlock(text)) as { readonly spec: object }).spec;
}

describe('a move to another node pool', () => {
  const GUIDE = 'docs/guides/pods.md';
  const cluster = new ClusterUnderTest('node-pools');
  const step = stepsOf(it);
  const inNamespace = `kubectl() { command kubectl -n ${cluster.namespace} "$@"; }`;
  const apply = (spec: object, canaryDeadline = '120s') =>
    cluster.apply({ replicas: 3, updateStrategy: { canaryDeadline }, ...spec });
  const inPool = (pool: string) => ({ pod: { nodeSelector: { pool } } });

  afterAll(async () => {
    await kubectl('uncordon', ...Object.keys(POOLS));
    await kubectl('label', 'nodes', '--all', 'pool-');
    await kubectl('delete', 'namespace', cluster.namespace, '--wait=false');
  });

  step('waits for a suitable node if only the selector changes', async () => {
    for (const [node, pool] of Object.entries(POOLS))
      await kubectl('label', 'node', node, `pool=${pool}`);
    await createNamespace(cluster);
    await apply(inPool('old'));
    await cluster.ready(3);
    await apply(inPool('new'), '10s');
    await setTimeout(NODE_WAIT_MS / 2);
    expect(await cluster.condition('Stalled')).toBe('False/Progressing');
  });

  step('is then rolled back, and the message names the guide', async () => {
    await setTimeout(NODE_WAIT_MS / 4);
    await cluster.conditionIs('Stalled', 'True/RolloutFailed');
    expect(await cluster.message('Stalled')).toContain(`${GUIDE}#moving-to-another-node-pool`);
    await cluster.eventually(
      'the member is back',
      async () => (await cluster.status()).faultTolerance === 1,
    );
  });

  step("fails no call and loses no write with the guide's steps", async () => {
    await startLoadPod(cluster);
    await withoutDowntime(cluster, 'moving to another node pool', async () => {
      await runBlock('name: trial', inNamespace);
      await apply(specIn('values: [old, new]'));
      await runBlock('cordon -l pool=old', inNamespace);
      for (const member of ['counters-0', 'counters-1', 'counters-2']) {
        await replaceMember(member, inNamespace);
      }
      await cluster.ready(3);
      await apply(inPool('new'));
      await cluster.ready(3);
    });
    const pods = await Promise.all([0, 1, 2].map((ordinal) => cluster.pod(ordinal)));
    expect(pods.map((pod) => pod?.spec.nodeName)).not.toContain('n1');
  });
});

describe('the recipes for single keys', () => {
  const CUSTOMER = 'ada@example.com';
  const MEMBERS = ['counters-0', 'counters-1', 'counters-2'];
  const cluster = new ClusterUnderTest('single-keys');
  const step = stepsOf(it);
  // kubectl accepts no flag before the name of a plugin.
  const prelude = `CUSTOMER=${CUSTOMER}
    kubectl() {
      if [ $1 = atomic ]; then command kubectl "$@" -n ${cluster.namespace}
      else command kubectl -n ${cluster.namespace} "$@"; fi
    }`;
  const inShop = (...args: readonly string[]) =>
    cluster.operation('counters-0', ...args, '--keyspace=shop');
  /** grep exits with 1 if it finds nothing. */
  const ALLOW_NO_MATCH = ' || [ $? = 1 ]';
  const volumesWithCustomer = async (): Promise<number> => {
    const search = `grep -rlzF ${CUSTOMER} /data${ALLOW_NO_MATCH}`;
    const files = MEMBERS.map((pod) => cluster.kubectl('exec', pod, '--', 'sh', '-c', search));
    return (await Promise.all(files)).filter((found) => found !== '').length;
  };

  afterAll(() => kubectl('delete', 'namespace', cluster.namespace, '--wait=false'));

  step('get one key back from a backup, and keep the later writes to other keys', async () => {
    await createNamespace(cluster);
    await cluster.apply({
      replicas: 3,
      tls: {},
      allowAnonymous: false,
      users: [{ name: 'shop' }],
      backup: { destination: s3Location('single-keys'), suspend: true },
    });
    await cluster.ready(3);
    await cluster.usersApplied();
    await inShop('set', 'stock', '42');
    await new BackupsUnderTest(cluster).take('yesterday');
    await inShop('delete', 'stock');
    await inShop('set', 'visits', '7');

    const follow = (text: string) =>
      runBlock(text, prelude, (block) =>
        block.replace('BACKUP', 'yesterday').replace(/# with .*/, '--keyspace=shop'),
      );
    expect(await follow('-- atomic describe stock')).toMatch(/value\W+42\b/i);
    await follow('-- atomic set stock');
    expect([await inShop('get', 'stock'), await inShop('get', 'visits')]).toEqual(['42', '7']);
    expect(await cluster.kubectl('get', 'ac,pvc', '-o=name')).not.toContain('copy');
  });

  step('erase a customer from every volume', async () => {
    await inShop('set', `visits:${CUSTOMER}`, '5');
    // test/long/operations-recipes.test.ts runs the runbook's deletion in all databases.
    await inShop('delete', `visits:${CUSTOMER}`);
    const output = await runBlock('for pod in', prelude, (block) =>
      block
        .replace('NAMESPACE', cluster.namespace)
        .replace('=KEYSPACE', '=shop')
        .trimEnd()
        .concat(ALLOW_NO_MATCH),
    );
    expect(output).not.toContain('/data/atomic/snapshot');
    expect(await volumesWithCustomer()).toBe(3);
    for (const member of MEMBERS) await replaceMember(member, prelude);
    await cluster.ready(3);
    expect(await volumesWithCustomer()).toBe(0);
    expect(await inShop('get', 'visits')).toBe('7');
  });
});

describe('a planned move to another namespace', () => {
  const [old, moved] = [new ClusterUnderTest('old'), new ClusterUnderTest('new')];
  const callers = new TlsCallers(old, 'visits');
  const step = stepsOf(it);
  const manifest = (size: string) => ({
    replicas: 3,
    storage: { size },
    // An anonymous caller cannot use TLS.
    tls: { mode: 'Prefer' },
    allowAnonymous: true,
    users: [{ name: 'shop' }],
    backup: { destination: s3Location('moves') },
    sequences: ['orders', 'fence:'].map((prefix) => ({ keyspace: 'shop', prefix, step: 1_000 })),
  });
  const inShop = (cluster: ClusterUnderTest, ...args: readonly string[]) =>
    cluster.operation('counters-0', ...args, '--keyspace=shop');
  /** Runs a Redis command as the user of the old cluster's Secret, or as an anonymous caller. */
  const redis = (
    cluster: ClusterUnderTest,
    login: readonly string[],
    ...command: readonly string[]
  ) =>
    cluster.kubectl(
      'exec',
      'counters-0',
      '--',
      'node',
      '-e',
      REDIS_CALL,
      JSON.stringify([login, command]),
    );
  const REDIS_CALL = `
    const commands = JSON.parse(process.argv[1]).map((words) => words.join(' ') + '\\r\\n');
    const socket = require('net').connect(6379);
    socket.write(commands.join('') + 'QUIT\\r\\n');
    socket.pipe(process.stdout);`;
  let login: readonly string[] = [];
  let backup = '';
  let fence = 0;
  const lock = async (cluster: ClusterUnderTest, token: string): Promise<number> => {
    const reply = await redis(cluster, login, 'ATOMIC.LOCK', 'report', token, '3600000');
    return Number(/^:(\d+)/m.exec(reply)?.[1] ?? 0);
  };

  afterAll(() => callers[Symbol.asyncDispose]());

  step('begins with callers, a sequence and a held lock', async () => {
    await Promise.all([createNamespace(old), createNamespace(moved)]);
    await old.apply(manifest('2Gi'));
    await old.ready(3);
    await old.conditionIs('SequencesReady', 'True/Protected');
    await callers.prepare('shop');
    await callers.start('keptClient', 'newRedis');
    login = ['AUTH', 'shop', await old.credential('shop', 'password')];
    expect(await inShop(old, 'add', 'orders', '7')).toBe('7');
    fence = await lock(old, 'holder');
    expect(fence).toBeGreaterThan(0);
    expect(await redis(old, ['PING'], 'INCR', 'anonymous')).toContain(':1');
  });

  step('stops all writes, and takes the last backup', async () => {
    await runBlock('counters-user-shop -n old');
    callers.allowFailures();
    await old.apply({ ...manifest('2Gi'), ...specIn('name: shop, access: ReadOnly') });
    expect(await runBlock('.spec.allowAnonymous')).toBe('false ReadOnly');
    const output = await runBlock('-n old --for=condition=UsersReady');
    backup = /s3:\/\/[\w/-]+/.exec(output)?.[0] ?? output;
    expect(await redis(old, ['PING'], 'INCR', 'anonymous')).toContain('NOAUTH');
    expect(await redis(old, login, 'INCR', 'orders')).toContain('NOPERM');
    await callers[Symbol.asyncDispose]();
    await runBlock('atomic hibernate');
  });

  step('restores that backup on smaller volumes', async () => {
    const { destination } = manifest('').backup;
    const getOwner = [
      programFile('server/cli/main.ts'),
      'admin',
      'get_owner',
      `--from=${destination.s3.url}`,
    ];
    const owner = await run(process.execPath, getOwner, { env: storage().server.env });
    const [takeOverFrom] = /\S+@\w+/.exec(owner) ?? [];
    await moved.apply({
      ...manifest('1Gi'),
      ...specIn('takeOverFrom'),
      backup: { destination, takeOverFrom },
    });
    expect(await runBlock('.status.restore.source')).toContain(backup);
    expect((await moved.status()).volumeSize).toBe('1Gi');
  });

  step(
    'has every acknowledged write, the password and the lock, and repeats no number',
    async () => {
      expect(callers.values.length).toBeGreaterThan(0);
      expect(Number(await inShop(moved, 'get', 'visits'))).toBeGreaterThanOrEqual(
        Math.max(...callers.values),
      );
      expect(await moved.valueOf('anonymous')).toBe('1');
      await moved.conditionIs('SequencesReady', 'True/Protected');
      expect(Number(await inShop(moved, 'add', 'orders'))).toBeGreaterThan(7);
      expect(await lock(moved, 'other')).toBe(0);
      expect(await redis(moved, login, 'ATOMIC.UNLOCK', 'holder')).toContain(':1');
      expect(await lock(moved, 'other')).toBeGreaterThan(fence);
    },
  );

  step('deletes the old cluster and its data', async () => {
    await runBlock('delete pvc -n old');
    expect(await old.kubectl('get', 'pvc,ac', '-o=name')).toBe('');
  });
});
