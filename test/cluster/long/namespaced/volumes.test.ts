import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { execFileSync } from 'node:child_process';
import { mkdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { RUN_FOLDER } from '../../../../scripts/local-kubernetes/paths.ts';
import { ClusterUnderTest } from '../../support/cluster-under-test.ts';
import { volumeFolder } from '../../support/disks.ts';
import { CLUSTER_CHART, helm } from '../../support/helm.ts';
import { installCrds } from '../../support/install.ts';
import { apply, kubectl, restrictedNamespace } from '../../support/kubectl.ts';
import { confinedTo, OperatorProcess } from '../../support/operator-process.ts';

const NAMESPACE = 'volumes';
const HOST_VOLUME = 'volumes-root-owned';
const HOST_PATH = join(RUN_FOLDER, 'volumes', HOST_VOLUME);
const OWNER = '65532:65532';
const TIMEOUT_MS = 600_000;

const operator = new OperatorProcess(NAMESPACE, confinedTo(NAMESPACE));

beforeAll(async () => {
  await installCrds();
  await apply(restrictedNamespace(NAMESPACE));
  operator.start();
}, TIMEOUT_MS);

afterAll(async () => {
  await kubectl('delete', 'namespace', NAMESPACE, '--wait=true');
  await kubectl('delete', 'pv', HOST_VOLUME, '--ignore-not-found');
  rmSync(HOST_PATH, { recursive: true, force: true });
  await operator.stop();
}, TIMEOUT_MS);

async function expectInaccessible(cluster: ClusterUnderTest): Promise<void> {
  await cluster.conditionIs('Stalled', 'True/VolumeInaccessible');
  expect(await cluster.message('Stalled')).toContain(
    `(EACCES); give the volume the owner ${OWNER}`,
  );
  expect(await cluster.problem('VolumeInaccessible')).not.toBe('');
  expect(JSON.stringify(await cluster.status())).not.toContain('Corrupt');
}

it.concurrent(
  'stalls on a new volume that belongs to root and ignores fsGroup, until it is repaired',
  async () => {
    const cluster = new ClusterUnderTest(NAMESPACE, 'new');
    mkdirSync(HOST_PATH, { recursive: true, mode: 0o755 });
    await apply({
      apiVersion: 'v1',
      kind: 'PersistentVolume',
      metadata: { name: HOST_VOLUME },
      spec: {
        capacity: { storage: '1Gi' },
        accessModes: ['ReadWriteOnce'],
        storageClassName: 'node-bound',
        hostPath: { path: HOST_PATH },
        claimRef: { namespace: NAMESPACE, name: 'data-new-0' },
      },
    });
    await cluster.apply({ replicas: 1, updateStrategy: { canaryDeadline: '10s' } });
    await expectInaccessible(cluster);
    execFileSync('chown', ['-R', OWNER, HOST_PATH]);
    await cluster.ready(1);
  },
  TIMEOUT_MS,
);

it.concurrent(
  'keeps a voter whose log is unreadable, which returns after the repair',
  async () => {
    const cluster = new ClusterUnderTest(NAMESPACE, 'existing');
    await cluster.apply({ replicas: 3, updateStrategy: { canaryDeadline: '10s' } });
    await cluster.ready(3);
    const incarnation = await cluster.incarnation(2);
    const log = join(await volumeFolder(cluster, 2), 'atomic/log');
    execFileSync('chown', ['-R', '0:0', log]);
    await cluster.kill('existing-2', 'KILL');
    await expectInaccessible(cluster);
    execFileSync('chown', ['-R', OWNER, log]);
    await cluster.ready(3);
    expect(await cluster.incarnation(2)).toBe(incarnation);
  },
  TIMEOUT_MS,
);

it.concurrent(
  'rolls back a release whose volumes have grown, and gives a new member their size',
  async () => {
    const cluster = new ClusterUnderTest(NAMESPACE, 'grown');
    const release = [
      'grown',
      CLUSTER_CHART,
      '-n',
      NAMESPACE,
      '--set=fullnameOverride=grown,replicas=1',
    ];
    await helm('install', ...release, '--set=storage.size=1Gi');
    await cluster.ready(1);
    await helm('upgrade', ...release, '--set=storage.size=2Gi,service.type=NodePort');
    await cluster.ready(1);

    await helm('rollback', 'grown', '1', '-n', NAMESPACE, '--wait');
    await cluster.ready(1);
    expect(await cluster.kubectl('get', 'service/grown', '-o=jsonpath={.spec.type}')).toBe(
      'ClusterIP',
    );
    expect(await cluster.problem('VolumeOversized')).toContain('stay larger than 1Gi');

    await cluster.scale(2);
    await cluster.ready(2);
    const sizes = '-o=jsonpath={.items[*].status.capacity.storage}';
    expect(await cluster.kubectl('get', 'pvc', 'data-grown-0', 'data-grown-1', sizes)).toBe(
      '2Gi 2Gi',
    );
  },
  TIMEOUT_MS,
);
