import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { TestAuthority } from '../../../../scripts/certificate-authority.ts';
import { PRODUCT_IMAGE } from '../../../../scripts/local-kubernetes/images.ts';
import { ClusterUnderTest } from '../../support/cluster-under-test.ts';
import { installCrds } from '../../support/install.ts';
import { apply, restrictedNamespace } from '../../support/kubectl.ts';
import { confinedTo, OperatorProcess } from '../../support/operator-process.ts';

const NAMESPACE = 'expiry-test';
const MINUTES = 60_000;
/** Long enough for the cluster to start. */
const LIFE_MS = 1.5 * MINUTES;

const authority = await TestAuthority.create('test cluster CA');
const cluster = new ClusterUnderTest(NAMESPACE);
const operator = new OperatorProcess('expiry', confinedTo(NAMESPACE));
const moved = new OperatorProcess('expiry-moved', [
  ...confinedTo(NAMESPACE),
  '--image',
  'registry.invalid/moved:2',
]);

async function applyCertificate(lifeMs: number): Promise<void> {
  const names = [`*.counters-peer.${NAMESPACE}.svc`, `counters.${NAMESPACE}.svc`];
  const { cert, key } = await authority.issue({ names, lifeMs });
  await apply({
    apiVersion: 'v1',
    kind: 'Secret',
    metadata: { name: 'members', namespace: NAMESPACE },
    stringData: { 'tls.crt': cert, 'tls.key': key, 'ca.crt': authority.cert },
  });
}

function podUids(): Promise<string> {
  return cluster.kubectl('get', 'pods', '-o=jsonpath={.items[*].metadata.uid}');
}

beforeAll(async () => {
  await installCrds();
  await apply(restrictedNamespace(NAMESPACE));
  operator.start();
}, 5 * MINUTES);

afterAll(async () => {
  await Promise.all([operator.stop(), moved.stop()]);
  await cluster.kubectl('delete', 'namespace', NAMESPACE, '--wait=true');
}, 5 * MINUTES);

it(
  'reports an expiring certificate, and resumes after its renewal under an operator of another repository',
  async () => {
    await applyCertificate(LIFE_MS);
    const disasterRecovery = { quorumLossGracePeriod: '10s' };
    await cluster.apply({ replicas: 3, tls: { secretName: 'members' }, disasterRecovery });
    await cluster.ready(3);
    await cluster.hasProblem('CertificateExpiring');
    expect(await cluster.operation('counters-0', 'add', 'orders')).toBe('1');
    const before = await podUids();

    await cluster.conditionIs('Available', 'False/CertificateExpired');
    await cluster.hasProblem('CertificateExpired');
    await cluster.conditionIs('Stalled', 'True/CertificateExpired');

    // A new operator has no open connections, and must not take the members for lost.
    await operator.stop();
    moved.start();
    await cluster.eventually('the operator reaches no leader', async () => {
      const { readyReplicas } = await cluster.status();
      return readyReplicas === 0;
    });
    await cluster.hasProblem('CertificateExpired');
    await cluster.conditionIs('Available', 'False/CertificateExpired');

    await applyCertificate(60 * MINUTES);
    await cluster.certificateIsActive();
    await cluster.ready(3);
    expect(await cluster.operation('counters-0', 'add', 'orders')).toBe('2');
    expect(await podUids()).toBe(before);
    const image = '-o=jsonpath={.spec.template.spec.containers[0].image}';
    expect(await cluster.kubectl('get', 'statefulset/counters', image)).toBe(PRODUCT_IMAGE);
  },
  10 * MINUTES,
);
