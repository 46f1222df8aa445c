// Runs the commands for an air gap in docs/start/kubernetes.md. The nodes already have the image, so an
// admission policy stands in for the registry: it rejects a pod with another image or without the Secret.
import { afterAll, beforeAll, expect } from '@jest/globals';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { imageName } from '../../../operator/resources/image.ts';
import { PRODUCT_IMAGE } from '../../../scripts/local-kubernetes/images.ts';
import { codeBlock } from '../../support/documents/readme-commands.ts';
import {
  applyCredentials,
  it,
  MINUTES,
  s3Location,
  startStorage,
  stopStorage,
  storage,
} from '../support/backup-fixture.ts';
import { BackupsUnderTest } from '../support/backups-under-test.ts';
import { ClusterUnderTest } from '../support/cluster-under-test.ts';
import { CLUSTER_CHART, helm, OPERATOR_CHART, runCommands } from '../support/helm.ts';
import { installCrds } from '../support/install.ts';
import { apply, kubectl, kubectlError } from '../support/kubectl.ts';
import { stepsOf } from '../support/steps.ts';

const SYSTEM = 'atomicraft-system';
const NAMESPACE = 'prod';
const POLICY = {
  apiVersion: 'admissionregistration.k8s.io/v1',
  metadata: { name: 'air-gap' },
};

const cluster = new ClusterUnderTest(NAMESPACE);
const folder = mkdtempSync(join(tmpdir(), 'air-gap-'));
const step = stepsOf(it);

function requireMirror(): Promise<unknown> {
  const pods = {
    apiGroups: [''],
    apiVersions: ['v1'],
    operations: ['CREATE'],
    resources: ['pods'],
  };
  const values = [SYSTEM, NAMESPACE];
  const matchExpressions = [{ key: 'kubernetes.io/metadata.name', operator: 'In', values }];
  const requirements = [
    `object.spec.containers.all(one, one.image == '${PRODUCT_IMAGE}')`,
    '!has(object.spec.initContainers)',
    "object.spec.imagePullSecrets.exists(one, one.name == 'mirror')",
  ];
  return apply(
    {
      ...POLICY,
      kind: 'ValidatingAdmissionPolicy',
      spec: {
        matchConstraints: { resourceRules: [pods], namespaceSelector: { matchExpressions } },
        validations: requirements.map((expression) => ({ expression })),
      },
    },
    {
      ...POLICY,
      kind: 'ValidatingAdmissionPolicyBinding',
      spec: { policyName: POLICY.metadata.name, validationActions: ['Deny'] },
    },
  );
}

beforeAll(async () => {
  // The commands create these namespaces.
  await kubectl('delete', 'namespace', SYSTEM, NAMESPACE, '--ignore-not-found');
  await Promise.all([requireMirror(), installCrds(), startStorage()]);
  await helm('package', OPERATOR_CHART, CLUSTER_CHART, '--destination', folder);
}, 5 * MINUTES);

afterAll(async () => {
  rmSync(folder, { recursive: true });
  await stopStorage();
  await helm('uninstall', 'atomic-operator', '-n', SYSTEM, '--ignore-not-found');
  await kubectl('delete', 'namespace', SYSTEM, NAMESPACE, '--ignore-not-found');
  const kinds = 'validatingadmissionpolicy,validatingadmissionpolicybinding';
  await kubectl('delete', kinds, POLICY.metadata.name);
}, 5 * MINUTES);

step(
  'the operator, the members and both Helm tests need only the image and the Secret',
  async () => {
    const { repository, tag = '' } = imageName(PRODUCT_IMAGE);
    // Helm does not adopt the CRDs that other tests have applied.
    const commands = codeBlock('docker-registry')
      .replace(/(?<=test\.image=)\S+/, PRODUCT_IMAGE)
      .replace(
        'mirror.example.com/atomicraft',
        `${repository},image.tag=${tag},crds.enabled=false`,
      );
    const output = await runCommands(`cd ${folder}\n${commands}`);
    expect(output.match(/Phase:\s+Succeeded/g)).toHaveLength(2);
    await cluster.ready(3);
  },
);

step('so do the Jobs of a backup, and of a manifest that restores it', async () => {
  await applyCredentials(NAMESPACE, 's3', storage().server.credentials);
  await cluster.operation('counters-0', 'add', 'orders');
  const location = s3Location('air-gap');
  await new BackupsUnderTest(cluster).take('inside', location);
  const restored = new ClusterUnderTest(NAMESPACE, 'restored');
  const image = { pullSecrets: [{ name: 'mirror' }] };
  await restored.apply({ replicas: 1, image, bootstrap: { restoreFrom: { location } } });
  await restored.ready(1);
  expect(await restored.valueOf('orders')).toBe('1');
});

step('the policy rejects a pod without the Secret', async () => {
  const pod = ['run', 'other', '-n', NAMESPACE, `--image=${PRODUCT_IMAGE}`, '--dry-run=server'];
  expect(await kubectlError({}, ...pod)).toContain(POLICY.metadata.name);
});
