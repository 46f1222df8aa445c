// The recipe of docs/guides/kubernetes-security.md, with cert-manager's controllers.
import { afterAll, beforeAll, expect } from '@jest/globals';
import { X509Certificate } from 'node:crypto';
import type { TlsParts } from '../../../../common/security/tls-identity.ts';
import { requires } from '../../../support/requires.ts';
import { CertManager } from '../../add-ons/cert-manager.ts';
import { externalKubeconfig, program, withClusterAccess } from '../../support/cluster-access.ts';
import { ClusterUnderTest } from '../../support/cluster-under-test.ts';
import { installCrds } from '../../support/install.ts';
import { kubectl } from '../../support/kubectl.ts';
import { confinedTo, OperatorProcess } from '../../support/operator-process.ts';
import { stepsOf } from '../../support/steps.ts';

const MINUTES = 60_000;

const step = stepsOf(requires('expendableNodes', 'go', 'openssl'));
const cluster = new ClusterUnderTest('demo');
const operator = new OperatorProcess('cert-manager-operator', confinedTo(cluster.namespace));
const certManager = new CertManager(program('kubectl'), withClusterAccess);

async function waitUntilPresented({ cert }: TlsParts): Promise<void> {
  const { validTo } = new X509Certificate(cert);
  await cluster.presentsCertificateUntil(validTo);
  await cluster.certificateIsActive();
  await cluster.ready(3);
}

// Another cluster may have its own cert-manager, whose CRDs these hooks would delete.
if (externalKubeconfig === undefined) {
  beforeAll(async () => {
    await installCrds();
    await certManager.start();
  }, 30 * MINUTES);

  afterAll(async () => {
    await kubectl('delete', 'namespace', cluster.namespace, '--ignore-not-found');
    await operator.stop();
    await certManager[Symbol.asyncDispose]();
  }, 5 * MINUTES);
}

step('a cluster starts with the certificate of the recipe', async () => {
  const issued = await certManager.applyRecipe();
  operator.start();
  await waitUntilPresented(issued);
  expect(await cluster.operation('counters-0', 'add', 'orders')).toBe('1');
});

step('the members change to a CA with a new key without a restart', async () => {
  const before = await cluster.podInstances();
  const ca = await certManager.replaceCa();
  await waitUntilPresented(await certManager.renew());
  expect(await cluster.operation('counters-0', 'add', 'orders')).toBe('2');
  expect(await cluster.podInstances()).toEqual(before);
  await cluster.eventually("the user's Secret has the new CA", async () =>
    (await cluster.credential('default', 'ca.crt')).includes(ca.trim()),
  );
});
