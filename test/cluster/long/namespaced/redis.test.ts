// Changes spec.resp and the users of a running cluster. helm.test.ts covers generated passwords.
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { ClusterUnderTest } from '../../support/cluster-under-test.ts';
import { installCrds } from '../../support/install.ts';
import { apply, restrictedNamespace } from '../../support/kubectl.ts';
import { confinedTo, OperatorProcess } from '../../support/operator-process.ts';
import { applyMemberCertificate, RedisClient } from '../../support/redis-client.ts';

const NAMESPACE = 'redis-test';
const MINUTES = 60_000;
const PASSWORD = 'the-first-test-password';
const NEXT_PASSWORD = 'the second: p@ss/word';
const USER = { name: 'shop', passwordSecretName: 'passwords' };

const cluster = new ClusterUnderTest(NAMESPACE);
const redis = new RedisClient(cluster, USER.name);
const operator = new OperatorProcess('redis', [...confinedTo(NAMESPACE), '--no-leader-elect']);

/** Returns each pod's UID and restart count, which change when a pod is replaced or restarted. */
async function podInstances(): Promise<readonly unknown[]> {
  const pods = await Promise.all([0, 1, 2].map((ordinal) => cluster.pod(ordinal)));
  return pods.map((pod) => [pod?.metadata.uid, pod?.status.containerStatuses?.[0]?.restartCount]);
}

const servicePorts = (): Promise<string> =>
  cluster.kubectl('get', 'service/counters', '-o=jsonpath={.spec.ports[*].port}');

/** Returns the pods to which the client Service routes Redis clients. */
async function respEndpoints(): Promise<readonly string[]> {
  type Slice = {
    readonly ports?: readonly { readonly name: string }[] | null;
    readonly endpoints?: readonly { readonly targetRef: { readonly name: string } }[] | null;
  };
  const selector = '--selector=kubernetes.io/service-name=counters';
  const output = await cluster.kubectl('get', 'endpointslices', selector, '-o=json');
  return (JSON.parse(output) as { readonly items: readonly Slice[] }).items
    .filter(({ ports }) => ports?.some(({ name }) => name === 'resp') === true)
    .flatMap(({ endpoints }) => (endpoints ?? []).map(({ targetRef }) => targetRef.name));
}

beforeAll(async () => {
  await installCrds();
  await apply(restrictedNamespace(NAMESPACE));
  operator.start();
  await applyMemberCertificate(cluster, 'members');
  await cluster.apply({
    allowAnonymous: false,
    users: [USER],
    tls: { secretName: 'members' },
    resp: { enabled: false },
    updateStrategy: { type: 'OnDelete' },
  });
  await cluster.ready(3);
}, 5 * MINUTES);

afterAll(async () => {
  await cluster.kubectl('delete', 'namespace', NAMESPACE, '--wait=true');
  await operator.stop();
}, 5 * MINUTES);

describe('the Redis protocol port of a running cluster', () => {
  it('is closed to a user whose password Secret is missing, until it exists', async () => {
    await cluster.conditionIs('UsersReady', 'False/SecretUnusable');
    expect(await cluster.message('UsersReady')).toContain('does not exist: create it');
    const metadata = { name: USER.passwordSecretName, namespace: NAMESPACE };
    const stringData = { password: PASSWORD, next: NEXT_PASSWORD };
    await apply({ apiVersion: 'v1', kind: 'Secret', metadata, stringData });
    await cluster.usersApplied();
    expect(await cluster.credential(USER.name, 'password')).toBe(PASSWORD);
  });

  it('gets clients only on the pods that listen, and serves them during the update', async () => {
    expect(await servicePorts()).toBe('8100');
    await cluster.patch({ resp: { enabled: true } });
    await cluster.eventually('the Service has the port', async () => {
      return (await servicePorts()) === '8100 6379';
    });
    await cluster.kubectl('delete', 'pod', 'counters-1');
    await cluster.eventually('a pod listens', async () => (await respEndpoints()).length > 0);
    expect(await respEndpoints()).toEqual(['counters-1']);
    await redis.start();
    await cluster.eventually('the pod serves', async () => {
      return (await redis.errorsWith()).length === 0;
    });
    await redis.whileCounting(async () => {
      await cluster.patch({ updateStrategy: { type: 'LeaderLast' } });
      await cluster.ready(3);
    });
  });

  it('rejects a client without TLS', async () => {
    expect(await redis.errorsWith((await redis.uri()).replace('rediss:', 'redis:'))).not.toEqual(
      [],
    );
  });

  it("rotates to another key of the user's own Secret without a restart or an error", async () => {
    const [before, oldUri] = await Promise.all([podInstances(), redis.uri()]);
    await redis.whileCounting(() => redis.rotatePassword(USER));
    expect(await cluster.credential(USER.name, 'password')).toBe(NEXT_PASSWORD);
    expect((await redis.errorsWith(oldUri)).join()).toContain('WRONGPASS');
    expect(await podInstances()).toEqual(before);
  });

  it('is disabled in a rolling update', async () => {
    await cluster.patch({ resp: { enabled: false }, updateStrategy: { type: 'LeaderLast' } });
    await cluster.ready(3);
    expect(await servicePorts()).toBe('8100');
    expect(JSON.stringify((await cluster.pod(0))?.spec)).not.toContain('resp');
  });
});
