// One cluster under a policy that requires a label: its creation, the copy of a user's Secret, a
// recreated load balancer, and its deletion and adoption. The tests build on each other.
import { afterAll, beforeAll, expect, it, jest } from '@jest/globals';
import { ANNOTATIONS, LABELS } from '../../../../operator/api/names.ts';
import { SECRETS, SERVICES } from '../../../../operator/resources/resource-types.ts';
import type { SecretObject } from '../../../../operator/resources/secret-content.ts';
import { read } from '../../support/api-reads.ts';
import { BackupsUnderTest } from '../../support/backups-under-test.ts';
import { ClusterUnderTest } from '../../support/cluster-under-test.ts';
import { installCrds } from '../../support/install.ts';
import { apply, kubectl, kubectlError, restrictedNamespace } from '../../support/kubectl.ts';
import { LABEL_MISSING, LABELLED_RESOURCES, labelPolicy } from '../../support/label-policy.ts';
import { confinedTo, OperatorProcess } from '../../support/operator-process.ts';

const NAMESPACE = 'day-two';
const APPLICATION_NAMESPACE = 'day-two-shop';
const POLICY_KINDS = 'validatingadmissionpolicybinding,validatingadmissionpolicy';
const SECRET = 'counters-user-shop';
const TIMEOUT_MS = 600_000;

const secretMetadata = { annotations: { 'example.com/copy-to': APPLICATION_NAMESPACE } };
const service = {
  type: 'LoadBalancer',
  loadBalancerSourceRanges: ['10.20.0.0/16'],
  loadBalancerClass: 'example.com/inner',
  externalTrafficPolicy: 'Local',
};
const UNLABELLED = {
  replicas: 1,
  allowAnonymous: false,
  users: [{ name: 'shop', secretMetadata }],
  service,
  tls: {},
};
const SPEC = { ...UNLABELLED, commonMetadata: { labels: { team: 'a' } } };

jest.setTimeout(TIMEOUT_MS);

const cluster = new ClusterUnderTest(NAMESPACE);
const operator = new OperatorProcess(NAMESPACE, confinedTo(NAMESPACE));

/** Returns the names of the cluster's objects that match a label selector. */
async function objects(selector: string, kinds = Object.values(LABELLED_RESOURCES).flat()) {
  const labels = `${LABELS.cluster}=counters,${selector}`;
  const names = await cluster.kubectl('get', kinds.join(), '-l', labels, '-o=name');
  return names.split('\n').filter((name) => name !== '');
}

/** Runs an operation with the copied Secret, and without the pod's own credentials. */
async function asApplication(...args: readonly string[]): Promise<string> {
  const { data = {} } = (await read<SecretObject>(SECRETS, SECRET, APPLICATION_NAMESPACE)) ?? {};
  const own = ['CONF', 'AUTH_SECRET_FILE', 'TLS_PATH', 'TLS_MODE', 'TLS_SERVER_NAMES'];
  const script = [
    `unset ${own.map((name) => `ATOMIC_${name}`).join(' ')}`,
    `export ATOMIC_URL='${atob(data['grpc-uri'] ?? '')}' ATOMIC_TLS_CA_FILE=/etc/atomicraft/tls/ca.crt`,
    `atomic ${args.join(' ')} --timeout-ms=60000`,
  ];
  return cluster.kubectl('exec', 'counters-0', '--', 'sh', '-c', script.join('\n'));
}

beforeAll(async () => {
  await installCrds();
  await apply(...[NAMESPACE, APPLICATION_NAMESPACE].map(restrictedNamespace));
  await apply(...labelPolicy(NAMESPACE));
  operator.start();
  const metadata = { namespace: NAMESPACE, name: 'probe', labels: { [LABELS.cluster]: 'probe' } };
  const probe = { apiVersion: 'v1', kind: 'ConfigMap', metadata };
  await cluster.eventually('the policy applies', async () => {
    const request = kubectlError(probe, 'create', '--dry-run=server', '-f', '-');
    return (await request.catch(() => '')).includes(LABEL_MISSING);
  });
}, TIMEOUT_MS);

afterAll(async () => {
  await kubectl('delete', 'namespace', NAMESPACE, APPLICATION_NAMESPACE, '--wait=true');
  await kubectl('delete', POLICY_KINDS, NAMESPACE, '--ignore-not-found');
  await operator.stop();
}, TIMEOUT_MS);

it('creates and backs up a cluster once one field sets the required label', async () => {
  await cluster.apply(UNLABELLED);
  await cluster.conditionIs('Stalled', 'True/Rejected');
  expect(await cluster.message('Stalled')).toContain(LABEL_MISSING);
  await cluster.apply(SPEC);
  await cluster.ready(1);
  await apply({
    apiVersion: 'v1',
    kind: 'PersistentVolumeClaim',
    metadata: { name: 'backups', namespace: NAMESPACE },
    spec: {
      storageClassName: 'network',
      accessModes: ['ReadWriteOnce'],
      resources: { requests: { storage: '1Gi' } },
    },
  });
  await new BackupsUnderTest(cluster).take('first', { volume: { claimName: 'backups' } });
  expect(await objects('team=a', ['jobs'])).toHaveLength(1);
  expect(await objects('team!=a')).toEqual([]);
});

it("annotates a user's Secret, whose copy in another namespace works", async () => {
  await cluster.usersApplied();
  const secret = await read<SecretObject>(SECRETS, SECRET, NAMESPACE);
  expect(secret?.metadata).toMatchObject(secretMetadata);
  const metadata = { namespace: APPLICATION_NAMESPACE, name: SECRET };
  await apply({ apiVersion: 'v1', kind: 'Secret', metadata, data: secret?.data });
  await asApplication('add', 'orders', '7');
  expect(await asApplication('get', 'orders')).toBe('7');
});

it('recreates a deleted load balancer with its source ranges', async () => {
  await cluster.kubectl('delete', 'service', 'counters');
  const live = () => read<object>(SERVICES, 'counters', NAMESPACE);
  await cluster.eventually('the Service exists', async () => (await live()) !== undefined);
  expect(await live()).toMatchObject({ spec: service });
});

it('keeps the password and the CA when the cluster is deleted and its volume is adopted', async () => {
  const { clusterID = '' } = await cluster.status();
  const authority = await cluster.credential('shop', 'ca.crt');
  expect(authority).toContain('BEGIN CERTIFICATE');
  await cluster.kubectl('delete', 'ac', 'counters', '--wait=true');
  await cluster.eventually('the member is deleted', async () => {
    return (await cluster.pod(0)) === undefined;
  });
  await cluster.apply(SPEC);
  await cluster.conditionIs('Stalled', 'True/ForeignDisks');
  await cluster.kubectl('annotate', 'ac/counters', `${ANNOTATIONS.adoptClusterId}=${clusterID}`);
  await cluster.ready(1);
  await cluster.usersApplied();
  expect(await cluster.credential('shop', 'ca.crt')).toBe(authority);
  expect(await asApplication('get', 'orders')).toBe('7');
});

it('deletes the passwords together with the volume', async () => {
  await cluster.patch({ storage: { retention: { whenDeleted: 'Delete' } } });
  await cluster.eventually('the cluster owns the claim', async () => {
    const path = '-o=jsonpath={.metadata.ownerReferences[*].kind}';
    return (await cluster.kubectl('get', 'pvc/data-counters-0', path)) !== '';
  });
  await cluster.kubectl('delete', 'ac', 'counters', '--wait=true');
  await cluster.eventually('no claim or Secret is left', async () => {
    return (await objects('team', ['secrets', 'persistentvolumeclaims'])).length === 0;
  });
});
