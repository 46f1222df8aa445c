// The certificates that the operator issues, with the shortest lifetimes. Each scenario waits for
// minutes, so all run at the same time, each with an operator for its own namespace.
import { afterAll, beforeAll, expect } from '@jest/globals';
import { X509Certificate } from 'node:crypto';
import { SECRETS } from '../../../../operator/resources/resource-types.ts';
import { textIn, type SecretObject } from '../../../../operator/resources/secret-content.ts';
import { certificateTexts } from '../../../../common/security/tls-identity.ts';
import { requires } from '../../../support/requires.ts';
import { read } from '../../support/api-reads.ts';
import { externalKubeconfig } from '../../support/cluster-access.ts';
import { ClusterUnderTest } from '../../support/cluster-under-test.ts';
import {
  installOperator,
  killOperator,
  operatorUser,
  SYSTEM,
  uninstallOperator,
} from '../../support/installed-operator.ts';
import { apply, kubectl, kubectlError, restrictedNamespace } from '../../support/kubectl.ts';
import { TlsCallers } from '../../support/tls-callers.ts';

const MINUTES = 60_000;
const MEMBERS = 'counters-issued-tls';
const AUTHORITY = 'counters-issued-ca';
const KEY = 'orders';

const it = requires('expendableNodes');
const namespaces: string[] = [];

beforeAll(async () => {
  if (externalKubeconfig !== undefined) return;
  await apply(restrictedNamespace(SYSTEM));
}, 5 * MINUTES);

afterAll(async () => {
  if (externalKubeconfig !== undefined) return;
  for (const namespace of namespaces) await uninstallOperator(namespace);
  // Another file may still have its operator in SYSTEM.
  await kubectl('delete', 'namespace', ...namespaces, '--ignore-not-found');
}, 5 * MINUTES);

/** Registers a test that starts before all tests, with a new cluster in a namespace of its own. */
function scenario(
  title: string,
  spec: { readonly replicas: number; readonly tls: object },
  body: (cluster: ClusterUnderTest) => Promise<void>,
): void {
  const cluster = new ClusterUnderTest(`issued-${String(namespaces.length + 1)}`);
  // Only one release can install the guard policies, and the first scenario checks them.
  const isGuarded = namespaces.length === 0;
  namespaces.push(cluster.namespace);
  const run = async (): Promise<void> => {
    await apply(restrictedNamespace(cluster.namespace));
    await installOperator(cluster.namespace, `--set=guardPolicies.enabled=${String(isGuarded)}`);
    await cluster.apply({ ...spec, allowAnonymous: false });
    await cluster.ready(spec.replicas);
    await body(cluster);
  };
  let done: Promise<void> | undefined;
  beforeAll(() => {
    if (externalKubeconfig !== undefined) return;
    done = run();
    // The test reports the failure.
    done.catch(() => undefined);
  });
  it(title, () => done, 15 * MINUTES);
}

/** Returns a value of a Secret, or an empty string. */
async function valueIn({ namespace }: ClusterUnderTest, secret: string, key: string) {
  return textIn(await read<SecretObject>(SECRETS, secret, namespace), key);
}

/** Returns the certificate in a Secret, once that exists. */
async function certificateIn(cluster: ClusterUnderTest, secret: string): Promise<X509Certificate> {
  let pem = '';
  await cluster.eventually(`the Secret ${secret} has a certificate`, async () => {
    pem = await valueIn(cluster, secret, 'tls.crt');
    return pem !== '';
  });
  return new X509Certificate(pem);
}

async function startCallers(cluster: ClusterUnderTest): Promise<TlsCallers> {
  const callers = new TlsCallers(cluster, KEY);
  await callers.prepare('default');
  await callers.start('newClient', 'newRedis');
  return callers;
}

/** Checks what the operator may do with Secrets, and that no pod can get the CA's key. */
async function expectConfinement(cluster: ClusterUnderTest): Promise<void> {
  const asOperator = ['-n', cluster.namespace, `--as=${operatorUser(cluster.namespace)}`];
  expect(await kubectlError({}, ...asOperator, 'get', 'secrets')).toContain('cannot list');
  await cluster.kubectl('create', 'secret', 'generic', 'foreign');
  expect(await kubectlError({}, ...asOperator, 'delete', 'secret', 'foreign')).toContain(
    'may update and delete only',
  );

  expect(await cluster.kubectl('get', 'pods', '-o=json')).not.toContain(AUTHORITY);
  const { items } = JSON.parse(await cluster.kubectl('get', 'secrets', '-o=json')) as {
    readonly items: readonly SecretObject[];
  };
  const key = await valueIn(cluster, AUTHORITY, 'tls.key');
  const holders = items.filter((secret) =>
    Object.keys(secret.data ?? {}).some((name) => textIn(secret, name).includes(key)),
  );
  expect(holders.map(({ metadata }) => metadata.name)).toEqual([AUTHORITY]);
}

scenario(
  'fails no call in two renewals and a change of the CA, although the operator crashes',
  { replicas: 3, tls: { certificateLifetime: '5m', caLifetime: '10m' } },
  async (cluster) => {
    const instances = await cluster.podInstances();
    await using callers = await startCallers(cluster);
    const [first] = callers.shown;
    const seeCertificates = (count: number) =>
      callers.until(`the callers have seen ${String(count)} certificates`, () => {
        return new Set(callers.shown.map(({ serialNumber }) => serialNumber)).size >= count;
      });
    await expectConfinement(cluster);

    await callers.until('a new CA has a date', async () => {
      return (await valueIn(cluster, AUTHORITY, 'successor-signs-from')) !== '';
    });
    await killOperator(cluster.namespace);
    await seeCertificates(3);
    await killOperator(cluster.namespace);
    await callers.see('another CA', ({ issuer }) => issuer !== first?.issuer);
    // The first one, two renewals, and that of the new CA.
    await seeCertificates(4);
    await callers.finish();

    expect(Number(await cluster.operation('counters-0', 'get', KEY))).toBe(callers.values.length);
    await cluster.certificateIsActive();
    expect(await cluster.podInstances()).toEqual(instances);
  },
);

scenario(
  'restores deleted Secrets, and replaces the CA on request',
  { replicas: 3, tls: { certificateLifetime: '5m' } },
  async (cluster) => {
    const instances = await cluster.podInstances();
    const { subject } = await certificateIn(cluster, AUTHORITY);
    await using callers = await startCallers(cluster);

    await cluster.kubectl('delete', 'secret', AUTHORITY, MEMBERS);
    expect((await certificateIn(cluster, MEMBERS)).issuer).toBe(subject);
    expect((await certificateIn(cluster, AUTHORITY)).subject).toBe(subject);

    callers.allowFailures();
    await cluster.kubectl('annotate', `ac/${cluster.name}`, 'atomicraft.dev/renew-ca=1');
    await cluster.eventually('the CA is replaced', async () => {
      return (await certificateIn(cluster, MEMBERS)).issuer !== subject;
    });
    const { issuer } = await certificateIn(cluster, MEMBERS);
    await callers.see('a CA without predecessors', (one) => one.issuer === issuer);
    await callers.finish();
    await cluster.eventually('users trust only the new CA', async () => {
      return certificateTexts(await cluster.credential('default', 'ca.crt')).length === 1;
    });
    await cluster.certificateIsActive();
    await cluster.ready(3);
    expect(await cluster.podInstances()).toEqual(instances);
  },
);

scenario(
  'wakes a paused cluster from a hibernation beyond the expiry',
  { replicas: 1, tls: { certificateLifetime: '5m' } },
  async (cluster) => {
    expect(await cluster.operation('counters-0', 'add', KEY)).toBe('1');
    await cluster.patch({ hibernate: true });
    await cluster.eventually('the pod is gone', async () => (await cluster.pod(0)) === undefined);
    await cluster.patch({ paused: true });
    const { validToDate, serialNumber } = await certificateIn(cluster, MEMBERS);
    await cluster.eventually('the certificate has expired', () =>
      Promise.resolve(validToDate.getTime() < Date.now()),
    );
    expect((await certificateIn(cluster, MEMBERS)).serialNumber).toBe(serialNumber);

    await cluster.patch({ hibernate: false, paused: false });
    await cluster.ready(1);
    await cluster.certificateIsActive();
    expect(await cluster.operation('counters-0', 'add', KEY)).toBe('2');
  },
);
