import { afterAll, describe, expect } from '@jest/globals';
import { buildImageFiles } from '../../../scripts/image-files.ts';
import { requires } from '../../support/requires.ts';
import { ClusterUnderTest } from '../support/cluster-under-test.ts';
import { buildAndLoadImage } from '../support/dockerfile-image.ts';
import { helm, OPERATOR_CHART } from '../support/helm.ts';
import { installCrds } from '../support/install.ts';
import { apply, kubectl, restrictedNamespace } from '../support/kubectl.ts';

const NAMESPACE = 'image-test';
const RELEASE = 'atomic-operator';
const REPOSITORY = 'registry.local/atomicraft-dockerfile';
const TAG = 'test';
const IMAGE = `${REPOSITORY}:${TAG}`;
const ADDED_BYTES_MAX = 25_000_000;
/** Not in the image's /etc/passwd, like the UIDs that OpenShift assigns. */
const ASSIGNED_UID = 1_000_730_000;

const cluster = new ClusterUnderTest(NAMESPACE);
// The image is loaded directly into the nodes, which only the test cluster allows.
const it = requires('expendableNodes');

/** Returns a pod with a one-member group that can write only to its data volume. */
function serverWithAssignedUid(name: string): object {
  const peer = '127.0.0.1:8100';
  const flags = [`--peer=${peer}`, `--conf=${peer}`, '--initial_state=new', '--data_path=/data/db'];
  return {
    apiVersion: 'v1',
    kind: 'Pod',
    metadata: { name, namespace: NAMESPACE },
    spec: {
      securityContext: {
        runAsNonRoot: true,
        runAsUser: ASSIGNED_UID,
        seccompProfile: { type: 'RuntimeDefault' },
      },
      containers: [
        {
          name: 'server',
          image: IMAGE,
          args: ['server', '--port=8100', ...flags],
          env: [{ name: 'ATOMIC_CONF', value: peer }],
          securityContext: {
            allowPrivilegeEscalation: false,
            capabilities: { drop: ['ALL'] },
            readOnlyRootFilesystem: true,
          },
          volumeMounts: [{ name: 'data', mountPath: '/data' }],
        },
      ],
      volumes: [{ name: 'data', emptyDir: {} }],
    },
  };
}

async function installOperator(): Promise<void> {
  const values = [
    `image.repository=${REPOSITORY}`,
    `image.tag=${TAG}`,
    `watchNamespace=${NAMESPACE}`,
    'crds.enabled=false',
    'aggregateRoles=false',
    'guardPolicies.enabled=false',
  ];
  await helm('install', RELEASE, OPERATOR_CHART, '-n', NAMESPACE, `--set=${values.join(',')}`);
  const patch = { spec: { template: { spec: { securityContext: { runAsUser: ASSIGNED_UID } } } } };
  await cluster.kubectl('patch', 'deployment', RELEASE, '-p', JSON.stringify(patch));
  await cluster.kubectl('rollout', 'status', `deployment/${RELEASE}`, '--timeout=300s');
}

afterAll(async () => {
  await kubectl('delete', 'namespace', NAMESPACE, '--ignore-not-found');
});

describe('the image built from deploy/Dockerfile', () => {
  it('adds at most 25 MB to its base', async () => {
    await buildImageFiles();
    const { addedBytes } = await buildAndLoadImage(IMAGE);
    process.stderr.write(`the image adds ${(addedBytes / 1e6).toFixed(1)} MB to its base\n`);
    expect(addedBytes).toBeGreaterThan(0);
    expect(addedBytes).toBeLessThanOrEqual(ADDED_BYTES_MAX);
  });

  it('runs the operator, the servers and the client', async () => {
    await installCrds();
    await apply(restrictedNamespace(NAMESPACE));
    await installOperator();
    await cluster.apply({});
    await cluster.ready(3);
    const path = '-o=jsonpath={.items[*].spec.containers[*].image}';
    const images = (await cluster.kubectl('get', 'pods', path)).split(' ');
    expect([...new Set(images)]).toEqual([IMAGE]);
    expect(await cluster.operation('counters-0', 'exchange', '7', '42')).toBe('0');
    expect(await cluster.operation('counters-1', 'get', '7')).toBe('42');
  });

  it('runs under an arbitrary UID with a read-only root file system', async () => {
    await apply(restrictedNamespace(NAMESPACE), serverWithAssignedUid('assigned'));
    await cluster.kubectl('wait', '--for=condition=Ready', 'pod/assigned', '--timeout=300s');
    expect(await cluster.operation('assigned', 'exchange', '7', '42')).toBe('0');
    expect(await cluster.operation('assigned', 'get', '7')).toBe('42');
  });
});
