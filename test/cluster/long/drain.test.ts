// Drains a node during a backup, with the command and the settings of docs/guides/pods.md.
import type { V1PodList } from '@kubernetes/client-node';
import { afterAll, expect } from '@jest/globals';
import { parse } from 'yaml';
import { codeBlock } from '../../support/documents/readme-commands.ts';
import {
  createNamespace,
  it,
  s3Location,
  setUpBackupTests,
  storage,
  storedKeys,
} from '../support/backup-fixture.ts';
import { BackupsUnderTest } from '../support/backups-under-test.ts';
import { ClusterUnderTest } from '../support/cluster-under-test.ts';
import { runCommands } from '../support/helm.ts';
import { kubectl, kubectlError } from '../support/kubectl.ts';
import { stepsOf } from '../support/steps.ts';

const NAMESPACE = 'drain';
const NODES = ['n1', 'n2', 'n3'];
const CAPACITY = 'karpenter.sh/capacity-type';

const cluster = new ClusterUnderTest(NAMESPACE);
const backups = new BackupsUnderTest(cluster);
const step = stepsOf(it);
const placement = specWith(CAPACITY);
const optOut = specWith('cluster-autoscaler.kubernetes.io/safe-to-evict');
let drained = '';

function specWith(text: string) {
  return (parse(codeBlock(text)) as { readonly spec: { readonly pod: object } }).spec;
}

async function pods(selector: string): Promise<V1PodList['items']> {
  const list = await cluster.kubectl('get', 'pods', '-l', selector, '-o=json');
  return (JSON.parse(list) as V1PodList).items;
}

afterAll(async () => {
  await kubectl('uncordon', ...NODES);
  await kubectl('label', 'node', ...NODES, `${CAPACITY}-`);
});

setUpBackupTests(async () => {
  await kubectl('label', 'node', ...NODES, `${CAPACITY}=on-demand`);
  await createNamespace(cluster);
  const pod = { ...placement.pod, ...optOut.pod };
  await cluster.apply({ replicas: 3, storage: { storageClassName: 'network' }, ...placement, pod });
  await cluster.ready(3);
}, NAMESPACE);

step('a backup whose node is drained completes in another pod', async () => {
  await cluster.operation('counters-0', 'add', 'orders');
  const hold = storage().gateway.hold(/^GET \S+\/counters\.bin/);
  try {
    await backups.create('evicted', s3Location('evicted'));
    await cluster.eventually('the backup runs', () => Promise.resolve(hold.isReached()));
    const [pod] = await pods('batch.kubernetes.io/job-name');
    drained = pod?.spec?.nodeName ?? '';
    await runCommands(codeBlock('kubectl drain').replace('NODE', drained));
  } finally {
    hold.release();
  }
  expect(await backups.waitForPhase('evicted', 'Complete')).toMatchObject({ counters: 1 });
  const keys = await storedKeys('evicted');
  expect(keys.filter((key) => key.endsWith('/manifest.json'))).toHaveLength(1);
});

step(
  'members and Jobs have the settings, and no local volume that stops an autoscaler',
  async () => {
    const all = await pods('atomicraft.dev/cluster=counters');
    expect(all.length).toBeGreaterThan(3);
    for (const { metadata, spec } of all) {
      expect(metadata).toMatchObject(optOut.pod);
      expect(spec).toMatchObject(placement.pod);
      expect(spec?.nodeName).not.toBe(drained);
      expect(spec?.volumes?.filter((one) => one.emptyDir ?? one.hostPath)).toEqual([]);
    }
  },
);

step('the next drain is blocked until the member is back', async () => {
  const next = NODES.find((node) => node !== drained) ?? '';
  const drain = ['drain', next, '--pod-selector=atomicraft.dev/voter=true', '--dry-run=server'];
  expect(await kubectlError({}, ...drain, '--timeout=10s')).toContain('disruption budget');
  await kubectl('uncordon', drained);
  await cluster.ready(3);
  await kubectl(...drain, '--timeout=2m');
  expect(await cluster.valueOf('orders')).toBe('1');
});
