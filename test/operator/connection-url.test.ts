// The key `url` of a user's Secret.
import { afterEach, beforeEach, expect, it, jest } from '@jest/globals';
import { X509Certificate } from 'node:crypto';
import { ATOMIC_CLUSTER } from '../../operator/api/atomic-cluster.ts';
import { ANNOTATIONS } from '../../operator/api/names.ts';
import { SECRETS } from '../../operator/resources/resource-types.ts';
import { TestAuthority } from '../../scripts/certificate-authority.ts';
import { RESTORED_CLUSTER as CLUSTER } from '../support/operator/fake-restore-jobs.ts';
import { authoritiesIn, DAY_MS } from '../support/operator/issuer-rig.ts';
import { TlsRun } from '../support/operator/tls-run.ts';

let run: TlsRun;

beforeEach(() => {
  run = new TlsRun();
});

afterEach(async () => {
  await run[Symbol.asyncDispose]();
  jest.restoreAllMocks();
});

function authoritiesOf(url = run.credentials()['url'] ?? ''): readonly X509Certificate[] {
  const data = new URL(url).searchParams.get('ca-data')?.split('.') ?? [];
  return data.map((one) => new X509Certificate(Buffer.from(one, 'base64url')));
}

const subjectsOf = (all: readonly X509Certificate[]) => all.map(({ subject }) => subject);

async function putOwnSecret(authority: TestAuthority, bundle: string): Promise<void> {
  const { cert, key } = await authority.issue({ names: ['*.c0-peer.demo.svc'] });
  const data = { 'tls.crt': btoa(cert), 'tls.key': btoa(key), 'ca.crt': btoa(bundle) };
  const secret = { metadata: { ...CLUSTER, name: 'own' }, data };
  run.kubernetes.api.put(SECRETS, secret, 'user');
}

it('is grpc-uri with the issued CA', async () => {
  await run.apply({});
  const { url, 'grpc-uri': grpcUri, 'ca.crt': pem = '' } = run.credentials();
  expect(url).toBe(`${grpcUri}&ca-data=${new X509Certificate(pem).raw.toString('base64url')}`);
});

it('is the plaintext grpc-uri until every member offers TLS', async () => {
  await run.apply({ tls: { mode: 'Disable' } });
  const { 'grpc-uri': plaintext } = run.credentials();
  run.edit({ tls: { mode: 'Prefer' } });
  await run.until(() => {
    if (run.modes().includes('Disable')) expect(run.credentials()['url']).toBe(plaintext);
    return run.kubernetes.settled() === 1;
  });
  expect(authoritiesOf()).toHaveLength(1);
});

it('waits for an own Secret, and has its unexpired CAs', async () => {
  run.edit({ tls: { secretName: 'own' } });
  await run.pass(10);
  expect(Object.keys(run.credentials())).toContain('grpc-uri');
  expect(Object.keys(run.credentials())).not.toContain('url');
  const own = await TestAuthority.create('own');
  const expired = await TestAuthority.create('expired', -1);
  await putOwnSecret(own, expired.cert + own.cert + own.cert);
  await run.pass(30);
  expect(subjectsOf(authoritiesOf())).toEqual(['CN=own']);
});

it('omits a bundle that is too long for a URL', async () => {
  const own = await TestAuthority.create('own');
  const others = await Promise.all(
    Array.from({ length: 80 }, (_, at) => TestAuthority.create(`root ${String(at)}`)),
  );
  await putOwnSecret(own, [own, ...others].map(({ cert }) => cert).join(''));
  await run.apply({ tls: { secretName: 'own' } });
  expect(run.credentials()['url']).toBe(run.credentials()['grpc-uri']);
});

it("stays valid through rotations for a third of the CA's lifetime after it was read", async () => {
  const startMs = Date.now();
  const now = jest.spyOn(Date, 'now').mockReturnValue(startMs);
  await run.apply({ tls: { certificateLifetime: '720h', caLifetime: '2880h' } });
  const read = new Map<number, readonly X509Certificate[]>();
  const issuers = new Set<string>();
  for (let day = 0; day <= 135; day += 5) {
    now.mockReturnValue(startMs + day * DAY_MS);
    await run.clock.advance(60_000);
    await run.pass(15);
    const member = new X509Certificate(run.kubernetes.secret('c0-issued-tls')?.['tls.crt'] ?? '');
    issuers.add(member.issuer);
    read.set(day, authoritiesOf());
    const rejecting = [...read]
      .filter(([readOn]) => day - readOn < 40)
      .filter(([, trusted]) => !trusted.some(({ publicKey }) => member.verify(publicKey)));
    expect({ day, rejecting: rejecting.map(([readOn]) => readOn) }).toEqual({ day, rejecting: [] });
  }
  expect(issuers.size).toBe(3);
  const issued = authoritiesIn(run.kubernetes.secret('c0-issued-tls')?.['ca.crt'] ?? '');
  expect(subjectsOf(authoritiesOf())).toEqual(subjectsOf(issued));
  expect(subjectsOf(authoritiesOf())).not.toContain([...issuers][0]);
});

it.each([false, true])(
  'loses a leaked CA as soon as that is replaced (the operator restarts: %s)',
  async (restarts) => {
    await run.apply({});
    const issued = () => run.kubernetes.secret('c0-issued-tls')?.['ca.crt'] ?? '';
    const leaked = issued();
    const metadata = { annotations: { [ANNOTATIONS.renewCa]: '1' } };
    run.isFatal = () => restarts && run.kills === 0 && issued() !== leaked;
    await run.kubernetes.api.patch(ATOMIC_CLUSTER, CLUSTER, { body: { metadata } });
    await run.until(() => issued() !== leaked && run.kills === Number(restarts));
    await run.pass(30);
    expect(subjectsOf(authoritiesOf())).toEqual(subjectsOf(authoritiesIn(issued())));
    expect(run.credentials()['ca.crt']).toBe(issued());
    expect(issued()).not.toContain(leaked);
  },
);
