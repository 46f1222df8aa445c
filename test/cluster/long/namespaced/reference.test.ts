// Checks the statements of docs/reference/atomic-cluster.md that no other cluster test covers.
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { PRODUCT_IMAGE } from '../../../../scripts/local-kubernetes/images.ts';
import { ClusterUnderTest } from '../../support/cluster-under-test.ts';
import { helm, OPERATOR_CHART } from '../../support/helm.ts';
import { installCrds } from '../../support/install.ts';
import { apply, kubectl, restrictedNamespace } from '../../support/kubectl.ts';
import { confinedTo, OperatorProcess } from '../../support/operator-process.ts';
import { stepsOf } from '../../support/steps.ts';

const NAMESPACE = 'reference-test';
const OPERATOR_NAMESPACE = 'reference-test-operator';
const MINUTES = 60_000;
const SERVICE_MONITOR_CRD = {
  apiVersion: 'apiextensions.k8s.io/v1',
  kind: 'CustomResourceDefinition',
  metadata: { name: 'servicemonitors.monitoring.coreos.com' },
  spec: {
    group: 'monitoring.coreos.com',
    scope: 'Namespaced',
    names: { kind: 'ServiceMonitor', plural: 'servicemonitors' },
    versions: [
      {
        name: 'v1',
        served: true,
        storage: true,
        schema: {
          openAPIV3Schema: { type: 'object', 'x-kubernetes-preserve-unknown-fields': true },
        },
      },
    ],
  },
};

const single = new ClusterUnderTest(NAMESPACE, 'single');
const trio = new ClusterUnderTest(NAMESPACE, 'trio');
const operator = new OperatorProcess('reference', [
  ...confinedTo(NAMESPACE),
  `--pod-namespace=${OPERATOR_NAMESPACE}`,
]);
let hasOwnMonitorCrd = false;

/** Returns a field of an object such as `svc/single`, or '' if there is no such object or field. */
const field = (object: string, path: string): Promise<string> =>
  single.kubectl('get', object, '--ignore-not-found', `-o=jsonpath={${path}}`);

const uid = (object: string): Promise<string> => field(object, '.metadata.uid');

const podUids = (): Promise<readonly string[]> =>
  Promise.all([0, 1, 2].map((ordinal) => uid(`pod/trio-${String(ordinal)}`)));

const podsOf = (selector: string): Promise<string> =>
  single.kubectl('get', 'pods', '-l', selector, '-o=jsonpath={.items[*].metadata.name}');

/** Returns the `matchLabels` of a selector in the NetworkPolicy, in the syntax of kubectl. */
async function policySelector(path: string): Promise<string> {
  const labels = await field('netpol/single', `${path}.matchLabels`);
  const pairs = Object.entries(JSON.parse(labels) as Record<string, string>);
  return pairs.map((pair) => pair.join('=')).join(',');
}

const isDeleted = (cluster: ClusterUnderTest, object: string): Promise<void> =>
  cluster.eventually(`${object} is deleted`, async () => (await uid(object)) === '');

/** Changes the spec; resolves when the operator has reconciled the change once. */
async function change(cluster: ClusterUnderTest, spec: object): Promise<void> {
  await cluster.patch(spec);
  await cluster.eventually('the change is observed', async () => {
    const { metadata, status } = (await cluster.get()) ?? {};
    return status?.observedGeneration === metadata?.generation;
  });
}

beforeAll(async () => {
  await installCrds();
  await apply(restrictedNamespace(NAMESPACE), restrictedNamespace(OPERATOR_NAMESPACE));
  const crd = `crd/${SERVICE_MONITOR_CRD.metadata.name}`;
  hasOwnMonitorCrd = (await uid(crd)) === '';
  if (hasOwnMonitorCrd) await apply(SERVICE_MONITOR_CRD);
  operator.start();
  await trio.apply({ raft: { snapshotInterval: '0s' }, lifecycle: { drainTimeout: '0s' } });
  await single.apply({
    replicas: 1,
    image: { pullPolicy: 'Never', pullSecrets: [{ name: 'registry' }] },
    storage: { accessMode: 'ReadWriteOncePod' },
    raft: {
      snapshotInterval: '500ms',
      memoryBudgetMiB: 2,
      requestWindowSeconds: 30,
      requestCapacityMiB: 1,
    },
    lifecycle: { drainTimeout: '40s' },
    pod: {
      labels: { team: 'storage' },
      annotations: { note: 'kept' },
      nodeSelector: { 'kubernetes.io/os': 'linux' },
      tolerations: [{ key: 'dedicated', operator: 'Exists' }],
    },
    monitoring: { serviceMonitor: 'Enabled', labels: { release: 'prometheus' } },
  });
  await single.ready(1);
}, 10 * MINUTES);

afterAll(async () => {
  await operator.stop();
  await kubectl('delete', 'namespace', NAMESPACE, OPERATOR_NAMESPACE);
  if (hasOwnMonitorCrd) await kubectl('delete', 'crd', SERVICE_MONITOR_CRD.metadata.name);
}, 5 * MINUTES);

describe('a new cluster', () => {
  it('has a ServiceMonitor with the labels of its spec', async () => {
    await single.eventually(
      'it has a ServiceMonitor',
      async () => (await single.status()).hasServiceMonitor === true,
    );
    expect(await field('servicemonitor/single', '.metadata.labels.release')).toBe('prometheus');
  });

  it("runs the operator's image with the pod settings of its spec", async () => {
    expect(await single.pod(0)).toMatchObject({
      metadata: { labels: { team: 'storage' }, annotations: { note: 'kept' } },
      spec: {
        containers: [{ image: PRODUCT_IMAGE, imagePullPolicy: 'Never' }],
        imagePullSecrets: [{ name: 'registry' }],
        nodeSelector: { 'kubernetes.io/os': 'linux' },
        tolerations: expect.arrayContaining([{ key: 'dedicated', operator: 'Exists' }]),
        terminationGracePeriodSeconds: 65,
      },
    });
    expect(await field('pvc/data-single-0', '.spec.accessModes[0]')).toBe('ReadWriteOncePod');
  });

  it('reports a version and a selector that are true', async () => {
    const { version = '', selector = '' } = await single.status();
    expect(PRODUCT_IMAGE.endsWith(`:${version}`)).toBe(true);
    expect(await single.operation('single-0', 'exchange', '1', '7')).toBe('0');
    expect(await podsOf(selector)).toBe('single-0');
    expect(await single.kubectl('get', 'atomic', '-o=wide')).toMatch(/single +1 +1 +single-0 +0/);
  });

  it('uses the memory budget and the request settings of its spec', async () => {
    await single.eventually('the settings are replicated', async () =>
      (await single.kubectl('logs', 'single-0')).includes('memoryBudgetBytes'),
    );
    const log = await single.kubectl('logs', 'single-0');
    expect(log).toMatch(/memoryBudgetBytes\W+2097152\b/);
    expect(log).toMatch(/requestWindowMs\W+30000\b/);
    expect(log).toMatch(/requestBytesMax\W+1048576\b/);
  });

  it('takes snapshots if snapshotInterval is less than a second', async () => {
    await single.eventually('a snapshot exists', async () => {
      const args = ['find', '/data/atomic', '-name', 'snapshot_*'];
      return (await single.kubectl('exec', 'single-0', '--', ...args)) !== '';
    });
  });
});

describe('a change of the spec', () => {
  it('changes and restores the type and annotations of the client Service', async () => {
    for (const type of ['NodePort', 'LoadBalancer']) {
      await change(single, { service: { type, annotations: { team: 'storage' } } });
      expect(await field('svc/single', '.spec.type')).toBe(type);
    }
    expect(await field('svc/single', '.metadata.annotations.team')).toBe('storage');
    await change(single, { service: { annotations: null } });
    expect(await field('svc/single', '.metadata.annotations.team')).toBe('');
    await change(single, { service: null });
    expect(await field('svc/single', '.spec.type')).toBe('ClusterIP');
  });

  it('sets, changes and removes the traffic distribution of the client Service', async () => {
    for (const trafficDistribution of ['PreferSameZone', 'PreferSameNode', null]) {
      await change(single, { service: { trafficDistribution } });
      expect(await field('svc/single', '.spec.trafficDistribution')).toBe(
        trafficDistribution ?? '',
      );
    }
  });

  it("restricts the NetworkPolicy to the cluster's pods", async () => {
    await change(single, { networkPolicy: { allowedSources: [] } });
    for (const path of ['.spec.podSelector', '.spec.ingress[0].from[0].podSelector']) {
      expect(await podsOf(await policySelector(path))).toBe('single-0');
    }
  });

  it("lets the pods of the operator's chart through the NetworkPolicy", async () => {
    const [repository = '', tag = ''] = PRODUCT_IMAGE.split(':');
    // This release only provides a pod: the namespace that it watches has no clusters.
    const values = [
      `--set=image.repository=${repository},image.tag=${tag}`,
      `--set=watchNamespace=${OPERATOR_NAMESPACE},crds.enabled=false,aggregateRoles=false`,
      '--set=guardPolicies.enabled=false',
    ];
    await helm('install', 'any-name', OPERATOR_CHART, '-n', OPERATOR_NAMESPACE, ...values);
    const namespaces = await policySelector('.spec.ingress[0].from[1].namespaceSelector');
    expect(await kubectl('get', 'ns', '-l', namespaces, '-o=name')).toBe(
      `namespace/${OPERATOR_NAMESPACE}`,
    );
    const pods = await policySelector('.spec.ingress[0].from[1].podSelector');
    await single.eventually("the operator's pod is selected", async () => {
      return (await kubectl('get', 'pods', '-n', OPERATOR_NAMESPACE, '-l', pods, '-o=name')) !== '';
    });
    await helm('uninstall', 'any-name', '-n', OPERATOR_NAMESPACE);
  });

  it('opens an enabled NetworkPolicy to every source when allowedSources is removed', async () => {
    await change(single, { networkPolicy: { enabled: true, allowedSources: null } });
    expect(await field('netpol/single', '.spec.ingress[0].from')).toBe('');
  });

  it.each([
    ['netpol/single', { networkPolicy: { enabled: false } }],
    ['pdb/single', { disruption: { podDisruptionBudget: 'Disabled' } }],
    ['servicemonitor/single', { monitoring: { serviceMonitor: 'Disabled' } }],
  ])('deletes the disabled %s', async (object, spec) => {
    expect(await uid(object)).not.toBe('');
    await single.patch(spec);
    await isDeleted(single, object);
  });

  it('has no effect while the cluster is paused', async () => {
    await change(single, { paused: true, hibernate: true, networkPolicy: { enabled: true } });
    expect(await single.condition('Reconciling')).toBe('False/Paused');
    expect(await field('sts/single', '.spec.replicas')).toBe('1');
    expect(await uid('netpol/single')).toBe('');
    await change(single, { paused: false, hibernate: false });
    expect(await uid('netpol/single')).not.toBe('');
  });
});

describe('a deleted cluster', () => {
  it('keeps running with --cascade=orphan, and a new one adopts it', async () => {
    const [pod, { clusterID }] = [await uid('pod/single-0'), await single.status()];
    const spec = JSON.parse(await field('ac/single', '.spec')) as object;
    await single.kubectl('delete', 'ac/single', '--cascade=orphan');
    await single.apply(spec);
    await single.ready(1);
    expect(await single.status()).toMatchObject({ clusterID });
    expect(await uid('pod/single-0')).toBe(pod);
    expect(await field('sts/single', '.metadata.ownerReferences[0].uid')).toBe(
      await uid('ac/single'),
    );
  });

  it('loses its volumes only if whenDeleted is Delete at that time', async () => {
    const owners = () => field('pvc/data-single-0', '.metadata.ownerReferences[*].kind');
    await change(single, { storage: { retention: { whenDeleted: 'Delete' } } });
    await single.eventually('the claim is owned', async () => (await owners()) !== '');
    await change(single, { storage: { retention: { whenDeleted: 'Retain' } } });
    await single.eventually('the claim is released', async () => (await owners()) === '');
    await change(single, { storage: { retention: { whenDeleted: 'Delete' } } });
    await single.eventually('the claim is owned', async () => (await owners()) !== '');
    await single.kubectl('delete', 'ac/single');
    await isDeleted(single, 'pvc/data-single-0');
  });
});

describe('a cluster of three', () => {
  const step = stepsOf(it);
  const message = async (): Promise<string> => (await trio.status()).operation?.message ?? '';

  async function wipeDisk(pod: string): Promise<void> {
    await trio.kubectl('exec', pod, '--', 'rm', '-rf', '/data/atomic');
    await trio.kill(pod, 'KILL');
  }

  beforeAll(() => trio.ready(3), 10 * MINUTES);

  step('updates only the pods that are deleted if the strategy is OnDelete', async () => {
    const before = await podUids();
    const revision = () => trio.kubectl('get', 'sts/trio', '-o=jsonpath={.status.updateRevision}');
    const oldRevision = await revision();
    await change(trio, { updateStrategy: { type: 'OnDelete' }, pod: { labels: { run: 'two' } } });
    await trio.conditionIs('Ready', 'False/Rolling');
    await trio.eventually('the StatefulSet controller has seen the new template', async () => {
      return (await revision()) !== oldRevision;
    });
    await trio.kubectl('delete', 'pod/trio-2');
    await trio.eventually('only the other pods are outdated', async () => {
      const { conditions = [] } = await trio.status();
      return conditions.some((each) => each.message.startsWith('trio-0, trio-1 must be updated'));
    });
    await trio.kubectl('wait', '--for=condition=Ready', 'pod/trio-2', '--timeout=5m');
    expect(await podsOf('run=two')).toBe('trio-2');
    expect((await podUids()).slice(0, 2)).toEqual(before.slice(0, 2));
  });

  step('waits for minReadySeconds before it restarts the next member', async () => {
    const before = await podUids();
    await change(trio, { updateStrategy: { type: 'LeaderLast', minReadySeconds: 3600 } });
    await trio.eventually('the update waits', async () => /long enough/.test(await message()));
    expect(await podUids()).toEqual(before);
    await change(trio, { updateStrategy: { minReadySeconds: 0 } });
    await trio.ready(3);
  });

  step('only reports a lost disk while onMemberDiskLoss is Manual', async () => {
    await change(trio, { storage: { onMemberDiskLoss: 'Manual' } });
    await wipeDisk('trio-2');
    await trio.eventually('the loss is reported', async () => /is Manual/.test(await message()));
    await trio.eventually('the member is a voter without a disk', async () => {
      const member = (await trio.status()).members?.[2];
      return member?.state === 'DiskLost' && member.votes;
    });
    await trio.patch({ storage: { onMemberDiskLoss: 'Replace' }, replicas: 2 });
    await trio.ready(2);
  });

  step('deletes the volume of a removed member after quarantineTTL', async () => {
    await trio.eventually('the volume is quarantined', async () => {
      return (await field('pvc/data-trio-2', '.metadata.annotations')).includes('quarantined-at');
    });
    await trio.patch({ storage: { retention: { quarantineTTL: '1s' } } });
    await isDeleted(trio, 'pvc/data-trio-2');
    expect(await uid('pvc/data-trio-1')).not.toBe('');
  });

  step('only reports a lost majority while disasterRecovery.mode is Disabled', async () => {
    const recoveries = () => trio.kubectl('get', 'acr', '-o=name');
    await change(trio, { disasterRecovery: { mode: 'Disabled', quorumLossGracePeriod: '1s' } });
    await wipeDisk('trio-1');
    await trio.hasProblem('QuorumLost');
    expect(await recoveries()).toBe('');
    await trio.patch({ disasterRecovery: { mode: 'PlanOnly' } });
    await trio.eventually('a recovery exists', async () => (await recoveries()) !== '');
  });
});
