// Applies deploy/examples/production.yaml, changed only where the test cluster is too small for it.
import { describe, expect } from '@jest/globals';
import { readFileSync } from 'node:fs';
import { resolve } from 'node:path';
import { parse } from 'yaml';
import { atomicClusterSpecSchema } from '../../../operator/api/cluster/cluster-spec.ts';
import { PRODUCT_IMAGE } from '../../../scripts/local-kubernetes/images.ts';
import { requires } from '../../support/requires.ts';
import { startRedis } from '../../support/resp/copy-sides.ts';
import {
  applyCredentials,
  createNamespace,
  it,
  MINUTES,
  plugin,
  s3Location,
  setUpBackupTests,
  storage,
  storedKeys,
} from '../support/backup-fixture.ts';
import { program, runInCluster } from '../support/cluster-access.ts';
import { ClusterUnderTest } from '../support/cluster-under-test.ts';
import { CLUSTER_CHART, helm } from '../support/helm.ts';
import { RedisClient } from '../support/redis-client.ts';
import { S3Gateway } from '../support/s3-gateway.ts';

const EXAMPLE = resolve(import.meta.dirname, '../../../deploy/examples/production.yaml');
const GUIDE = resolve(import.meta.dirname, '../../../docs/guides/migration.md');

const cluster = new ClusterUnderTest('production-test');
const shop = new RedisClient(cluster, 'shop');

setUpBackupTests(async () => {
  const example = parse(readFileSync(EXAMPLE, 'utf8')) as { readonly spec: object };
  const { pod, backup } = atomicClusterSpecSchema.parse(example.spec);
  const secretName = backup?.destination.s3?.secretName ?? '';
  await createNamespace(cluster);
  await applyCredentials(cluster.namespace, secretName, storage().server.credentials);
  const values = {
    ...example.spec,
    replicas: 3,
    test: { image: PRODUCT_IMAGE },
    pod: { resources: { ...pod.resources, requests: { cpu: '100m', memory: '128Mi' } } },
    backup: { ...backup, destination: { s3: { ...s3Location('production').s3, secretName } } },
  };
  const flags = Object.entries(values).map(([key, value]) => {
    return `--set-json=${key}=${JSON.stringify(value)}`;
  });
  await helm('install', cluster.name, CLUSTER_CHART, '-n', cluster.namespace, ...flags);
  await Promise.all([cluster.ready(3), shop.start()]);
  await cluster.usersApplied();
});

/** Runs `atomic` in the application's pod, with the credentials of a user. */
async function as(user: string, ...args: readonly string[]): Promise<string> {
  const url = await cluster.credential(user, 'grpc-uri');
  return shop.atomic(...args, `--url=${url}`, '--tls-ca-file=/credentials/ca.crt');
}

describe('the production example', () => {
  it(
    'serves its users over TLS, each with its own access',
    async () => {
      expect(await as('shop', 'add', 'orders')).toBe('1');
      await cluster.conditionIs('SequencesReady', 'True/Protected');
      expect(await shop.errorsWith()).toEqual([]);
      expect(await as('reports', 'get', 'orders')).toBe('1');
      const readOnly = await cluster.credential('reports', 'uri');
      expect((await shop.errorsWith(readOnly)).join()).toContain('NOPERM');
      const anonymous = `rediss://counters.${cluster.namespace}.svc:6379`;
      expect((await shop.errorsWith(anonymous)).join()).toContain('NOAUTH');
    },
    5 * MINUTES,
  );

  it(
    'keeps the administrator, the chart test, the plugin and backups working without flags',
    async () => {
      expect(await cluster.operation('counters-0', 'add', 'repairs', '--keyspace=shop')).toBe('1');
      expect(await cluster.client('counters-0', 'admin', 'list_keyspaces')).toContain('shop');
      const output = await helm('test', cluster.name, '-n', cluster.namespace);
      expect(output).toMatch(/Phase:\s+Succeeded/);
      expect(await plugin(cluster, 'status', cluster.name)).toContain('counters-2');
      await plugin(cluster, 'backup', cluster.name);
      expect(await storedKeys('production')).toContainEqual(expect.stringContaining('manifest'));
    },
    10 * MINUTES,
  );

  requires('expendableNodes', 'weed', 'valkey')(
    "takes keys from Valkey and returns them, with the migration guide's commands",
    async () => {
      await using resources = new AsyncDisposableStack();
      const old = await startRedis(resources, ['--requirepass', 'PASSWORD']);
      // The gateway forwards any TCP protocol.
      const { host } = new URL(resources.use(await S3Gateway.start(old.port)).endpoint);
      await old.call('AUTH PASSWORD', 'MSET orders:moved 4711 moved 7');
      const blocks = readFileSync(GUIDE, 'utf8').match(/(?<=```sh\n)[^`]*kubectl exec[^`]*/g) ?? [];
      expect(blocks).toHaveLength(2);
      const [moveIn = '', moveBack = ''] = blocks;
      const script = [
        `kubectl() { command '${program('kubectl')}' -n ${cluster.namespace} "$@"; }`,
        moveIn.replace('@redis:6379', `@${host}`),
        'kubectl exec counters-0 -- atomic add orders:moved --keyspace=shop --timeout-ms=60000',
        moveBack,
      ];
      await cluster.conditionIs('SequencesReady', 'True/Protected');
      await runInCluster(['bash', '-ec', script.join('\n')]);
      expect(await as('shop', 'get', 'moved')).toBe('7');
      const issued = await as('shop', 'get', 'orders:moved');
      expect(Number(issued)).toBeGreaterThan(4_711);
      expect(await old.call('AUTH PASSWORD', 'GET orders:moved')).toBe(issued);
    },
    5 * MINUTES,
  );
});
