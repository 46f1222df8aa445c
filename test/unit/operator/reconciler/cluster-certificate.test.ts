import { beforeEach, describe, expect, it } from '@jest/globals';
import { X509Certificate } from 'node:crypto';
import { ClusterCertificate } from '../../../../operator/reconciler/cluster-certificate.ts';
import type { PodObject } from '../../../../operator/observation/kubernetes-objects.ts';
import type { Replica } from '../../../../operator/observation/replicas.ts';
import type { KubernetesObject } from '../../../../operator/controller/kubernetes-object.ts';
import type { SecretObject } from '../../../../operator/resources/secret-content.ts';
import { TestAuthority } from '../../../../scripts/certificate-authority.ts';

const CLUSTER = { namespace: 'demo', name: 'c' };
const MEMBERS = '*.c-peer.demo.svc';
const MINUTE_MS = 60_000;

const ca = await TestAuthority.create('of the cluster');

let certificate: ClusterCertificate;
let secret: SecretObject | undefined;
let reads: number;
let nowMs: number;
/** Addresses that the operator calls over TLS. */
let called: ReadonlySet<string>;
/** Fingerprint of the certificate that every server presents. */
let shown: string | undefined;

beforeEach(() => {
  certificate = new ClusterCertificate(CLUSTER);
  [secret, reads, nowMs, called, shown] = [undefined, 0, 0, new Set(), undefined];
});

const api = {
  get: <T extends KubernetesObject>(): Promise<T | undefined> => {
    reads++;
    return Promise.resolve(secret as T | undefined);
  },
};
const replicas = {
  setTlsAddresses: (ips: ReadonlySet<string>) => {
    called = ips;
  },
  at: () => ({ shownCertificate: () => Promise.resolve(shown) }) as unknown as Replica,
};

/** Puts a certificate into the Secret and returns its fingerprint. */
async function certify(names: readonly string[], lifeMs = MINUTE_MS): Promise<string> {
  const { cert, key } = await ca.issue({ names, lifeMs });
  const texts = { 'tls.crt': cert, 'tls.key': key, 'ca.crt': ca.cert };
  const data = Object.fromEntries(Object.entries(texts).map(([name, text]) => [name, btoa(text)]));
  secret = { metadata: { ...CLUSTER, name: 'members' }, data };
  return new X509Certificate(cert).fingerprint256;
}

function pod(ordinal: number, mode: 'none' | 'prefer' | 'require'): PodObject {
  const volumes = mode === 'none' ? [] : [{ name: 'tls', secret: { secretName: 'members' } }];
  return {
    metadata: { ...CLUSTER, name: `c-${String(ordinal)}` },
    spec: {
      volumes,
      containers: [{ name: 'istio-proxy' }, { name: 'server', args: [`--tls_mode=${mode}`] }],
    },
    status: { phase: 'Running', podIP: String(ordinal) },
  };
}

async function check(...pods: readonly PodObject[]): Promise<string | undefined> {
  await certificate.read(api, 'members', nowMs);
  await certificate.compare(pods, replicas);
  return certificate.view?.reason;
}

describe('the certificate of the members', () => {
  it('is read once a minute while it is valid', async () => {
    shown = await certify([MEMBERS]);
    for (; nowMs < 10 * MINUTE_MS; nowMs += 5_000) await check(pod(0, 'require'));
    expect(reads).toBe(10);
  });

  it.each([
    ['there is no Secret', () => Promise.resolve(''), 'SecretMissing'],
    ['it is for another name', () => certify(['*.other-peer.demo.svc']), 'CertificateInvalid'],
    ['it has expired', () => certify([MEMBERS], -1), 'CertificateInvalid'],
    ['it is valid, and some members have none', () => certify([MEMBERS]), 'Switching'],
  ])('is checked: %s', async (_, prepare, reason) => {
    await prepare();
    expect(await check(pod(0, 'none'), pod(1, 'prefer'))).toBe(reason);
  });

  it('is compared with the certificates that members present', async () => {
    shown = await certify([MEMBERS]);
    expect(await check(pod(0, 'require'))).toBe('CertificateActive');
    const next = await certify([MEMBERS]);
    nowMs += MINUTE_MS;
    expect(await check(pod(0, 'require'))).toBe('Renewing');
    shown = next;
    nowMs += MINUTE_MS;
    expect(await check(pod(0, 'require'))).toBe('CertificateActive');
  });

  it('stays in use when the Secret is deleted', async () => {
    await certify([MEMBERS]);
    await check(pod(0, 'require'));
    const before = certificate.current();
    secret = undefined;
    nowMs += MINUTE_MS;
    expect(await check(pod(0, 'require'))).toBe('SecretMissing');
    expect(certificate.current()).toBe(before);
  });

  it('is used for members with TLS; until it is loaded, only for those that require TLS', async () => {
    const pods = [pod(0, 'none'), pod(1, 'prefer'), pod(2, 'require')];
    await check(...pods);
    expect([...called]).toEqual(['2']);
    await certify([MEMBERS]);
    nowMs += MINUTE_MS;
    await check(...pods);
    expect([...called]).toEqual(['1', '2']);
  });
});
