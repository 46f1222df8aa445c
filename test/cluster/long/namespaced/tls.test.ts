import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { X509Certificate } from 'node:crypto';
import {
  TestAuthority,
  type CertificateRequest,
} from '../../../../scripts/certificate-authority.ts';
import { ClusterUnderTest } from '../../support/cluster-under-test.ts';
import { installCrds } from '../../support/install.ts';
import { apply, kubectlError, restrictedNamespace } from '../../support/kubectl.ts';
import { startLoadPod, underLoad } from '../../support/load.ts';
import { confinedTo, OperatorProcess } from '../../support/operator-process.ts';

const NAMESPACE = 'tls-test';
const MINUTES = 60_000;
const MEMBERS = `*.counters-peer.${NAMESPACE}.svc`;
const NAMES = [MEMBERS, `counters.${NAMESPACE}.svc`];
const PUBLIC_NAME = 'counters.example.com';

// The status names the first expiry in the chain, so the CA must outlive the certificates.
const authority = await TestAuthority.create('test cluster CA', 48 * 60 * MINUTES);
const cluster = new ClusterUnderTest(NAMESPACE);
const operator = new OperatorProcess('tls', confinedTo(NAMESPACE));

/** Creates or updates a TLS Secret in cert-manager's format and returns its expiry date. */
async function applyCertificate(
  name: string,
  names: readonly string[],
  more: Pick<CertificateRequest, 'usages'> = {},
): Promise<string> {
  const { cert, key } = await authority.issue({ names, ...more });
  await apply({
    apiVersion: 'v1',
    kind: 'Secret',
    type: 'kubernetes.io/tls',
    metadata: { name, namespace: NAMESPACE },
    stringData: { 'tls.crt': cert, 'tls.key': key, 'ca.crt': authority.cert },
  });
  return new X509Certificate(cert).validTo;
}

/** Returns the names in the certificate that a client of the Service gets for a host name (SNI). */
function namesPresentedFor(servername: string): Promise<string> {
  const host = `counters.${NAMESPACE}.svc`;
  const options = { host, port: 6379, servername, rejectUnauthorized: false };
  const program = `const socket = tls.connect(${JSON.stringify(options)}, () => {
    console.log(socket.getPeerCertificate().subjectaltname);
    socket.destroy();
  })`;
  return cluster.kubectl('exec', 'load', '--', 'node', '-e', program);
}

beforeAll(async () => {
  await installCrds();
  await apply(restrictedNamespace(NAMESPACE));
  operator.start();
  await cluster.apply({ replicas: 3 });
  await cluster.ready(3);
  await applyCertificate('client', ['app.tls.test']);
  await startLoadPod(cluster, { secretName: 'client', serverNames: MEMBERS });
}, 5 * MINUTES);

afterAll(async () => {
  await cluster.kubectl('delete', 'namespace', NAMESPACE, '--wait=true');
  await operator.stop();
}, 5 * MINUTES);

describe('enabling TLS on a running AtomicCluster', () => {
  it(
    'changes nothing while the certificate is missing or has the wrong names',
    async () => {
      const before = await cluster.podInstances();
      await cluster.patch({ tls: { secretName: 'members', mode: 'Require' } });
      await cluster.hasProblem('CertificateMissing');
      await applyCertificate('members', ['elsewhere.tls.test']);
      await cluster.hasProblem('CertificateInvalid');
      await cluster.conditionIs('Ready', 'False/TLSNotReady');
      await cluster.conditionIs('Available', 'True/Leader');
      expect(await cluster.podInstances()).toEqual(before);
    },
    10 * MINUTES,
  );

  it(
    'switches to TLS under load',
    async () => {
      await underLoad(cluster, 'switch TLS on', async () => {
        await applyCertificate('members', NAMES);
        await cluster.certificateIsActive();
        await cluster.eventually('all members require TLS', async () => {
          const path = '-o=jsonpath={.items[*].spec.containers[0].args}';
          const label = '-l=atomicraft.dev/cluster=counters';
          const args = await cluster.kubectl('get', 'pods', label, path);
          return args.split('--tls_mode=require').length === 4;
        });
        await cluster.ready(3);
      });
      const plain = ['atomic', 'get', '7', '--timeout-ms=5000', '--tls-path='];
      const conf = `--conf=counters.${NAMESPACE}.svc:8100`;
      expect(
        await kubectlError({}, '-n', NAMESPACE, 'exec', 'load', '--', ...plain, conf),
      ).toContain('the server requires TLS');
    },
    20 * MINUTES,
  );

  it(
    'loads a renewed certificate without a restart',
    async () => {
      const before = await cluster.podInstances();
      const expiry = await applyCertificate('members', [...NAMES, 'renewed.tls.test']);
      // The members can load it before the operator checks, so the reason Renewing may never appear.
      await cluster.presentsCertificateUntil(expiry);
      await cluster.certificateIsActive();
      await cluster.ready(3);
      expect(await cluster.podInstances()).toEqual(before);
    },
    10 * MINUTES,
  );

  it(
    'keeps the certificate and pauses a roll while the renewal lacks clientAuth',
    async () => {
      const before = await cluster.podInstances();
      await applyCertificate('members', NAMES, { usages: ['serverAuth'] });
      // The roll is requested before the operator can have noticed the renewal.
      await cluster.patch({ tls: { publicSecretName: 'public' } });
      await cluster.hasProblem('CertificateInvalid');
      await cluster.conditionIs('Stalled', 'True/TLSNotReady');
      expect(JSON.stringify(await cluster.status())).toMatch(/clientAuth[^"]*cannot rejoin/);
      for (const ordinal of [0, 1, 2]) {
        await cluster.eventually(`member ${ordinal} rejects the renewal`, async () => {
          const log = await cluster.kubectl('logs', `counters-${ordinal}`);
          return log.includes('lacks the extended key usage clientAuth');
        });
      }
      await cluster.conditionIs('Available', 'True/Leader');
      expect(await cluster.podInstances()).toEqual(before);

      // The roll then resumes, and the members start although the public Secret is missing.
      await applyCertificate('members', NAMES);
      await cluster.hasProblem('PublicCertificateInvalid');
      await cluster.ready(3);
      expect(await cluster.podInstances()).not.toEqual(before);
      await applyCertificate('public', [PUBLIC_NAME], { usages: ['serverAuth'] });
      await cluster.certificateIsActive();
      await cluster.eventually('a member presents the public certificate', async () =>
        (await namesPresentedFor(PUBLIC_NAME)).includes(PUBLIC_NAME),
      );
    },
    20 * MINUTES,
  );

  it(
    'refuses to disable TLS in one step, and does so under load in two',
    async () => {
      const before = await cluster.podInstances();
      await cluster.patch({ tls: { mode: 'Disable' } });
      await cluster.conditionIs('Stalled', 'True/SpecInvalid');
      expect(await cluster.message('Stalled')).toContain('set it to Prefer');
      expect(await cluster.podInstances()).toEqual(before);
      await underLoad(cluster, 'switch TLS off', async () => {
        for (const mode of ['Prefer', 'Disable']) {
          await cluster.patch({ tls: { mode } });
          await cluster.ready(3);
          expect(await cluster.status()).toMatchObject({ tlsMode: mode });
        }
      });
    },
    20 * MINUTES,
  );
});
