import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { PRODUCT_IMAGE } from '../../../../scripts/local-kubernetes/images.ts';
import { imageName } from '../../../../operator/resources/image.ts';
import { ClusterUnderTest } from '../../support/cluster-under-test.ts';
import { installCrds } from '../../support/install.ts';
import { apply, kubectl, restrictedNamespace } from '../../support/kubectl.ts';
import { confinedTo, OperatorProcess } from '../../support/operator-process.ts';
import { applyMemberCertificate, RedisClient } from '../../support/redis-client.ts';

const NAMESPACE = 'pod-template-test';
const MINUTES = 60_000;
/** An ID from the range that OpenShift assigns. The test sets it as OpenShift's admission would. */
const UID = 1_000_680_000;

const cluster = new ClusterUnderTest(NAMESPACE);
const redis = new RedisClient(cluster);
const operator = new OperatorProcess('pod-template', confinedTo(NAMESPACE));
let digest = '';

const scratch = { name: 'scratch', mountPath: '/mnt/scratch' };
const shell = (name: string, script: string) => ({
  name,
  image: PRODUCT_IMAGE,
  command: ['sh', '-c', script],
  volumeMounts: [scratch],
});
const override = {
  securityContext: { runAsUser: UID, fsGroup: UID },
  volumes: [{ name: 'scratch', emptyDir: {} }],
  initContainers: [shell('prepare', 'echo prepared >/mnt/scratch/note')],
  containers: [
    shell('agent', 'trap exit TERM; sleep 86400 & wait'),
    {
      name: 'server',
      args: ['--log_level=debug'],
      env: [{ name: 'TEAM', value: 'a' }],
      volumeMounts: [scratch],
    },
  ],
};

const field = (object: string, path: string): Promise<string> =>
  cluster.kubectl('get', object, '--ignore-not-found', `-o=jsonpath={${path}}`);

const inServer = (script: string): Promise<string> =>
  cluster.kubectl('exec', 'counters-0', '--', 'sh', '-c', script);

const podUids = (): Promise<readonly string[]> =>
  Promise.all([0, 1, 2].map((ordinal) => field(`pod/counters-${ordinal}`, '.metadata.uid')));

beforeAll(async () => {
  await installCrds();
  await apply(restrictedNamespace(NAMESPACE));
  operator.start();
  const byDigest = `${imageName(PRODUCT_IMAGE).repository}@`;
  await cluster.eventually("a node reports the image's digest", async () => {
    const names = await kubectl(
      'get',
      'nodes',
      '-o=jsonpath={.items[*].status.images[*].names[*]}',
    );
    digest =
      names
        .split(' ')
        .find((name) => name.startsWith(byDigest))
        ?.slice(byDigest.length) ?? '';
    return digest !== '';
  });
  await applyMemberCertificate(cluster, 'members');
  await cluster.apply({
    allowAnonymous: false,
    tls: { secretName: 'members' },
    // No image has this tag, so only the digest can select one.
    version: 'named-only',
    image: { digest },
    pod: { platformAssignedUID: true },
    podTemplate: { spec: override },
    storage: { labels: { backup: 'daily', tier: 'a' } },
    serviceAccount: { annotations: { role: 'counters' } },
    service: { ipFamilyPolicy: 'PreferDualStack' },
  });
  await Promise.all([cluster.ready(3), redis.start()]);
}, 10 * MINUTES);

afterAll(async () => {
  await operator.stop();
  await cluster.kubectl('delete', 'namespace', NAMESPACE, '--wait=true');
}, 5 * MINUTES);

describe('a cluster with a pod template override', () => {
  it(
    'serves from an image digest, with a sidecar and an arbitrary user ID',
    async () => {
      expect(await cluster.operation('counters-0', 'exchange', '7', '42')).toBe('0');
      expect(await inServer('echo $TEAM; cat /mnt/scratch/note')).toBe('a\nprepared');
      expect(await inServer('cat /proc/1/status')).toMatch(new RegExp(`Uid:\\s+${UID}\\b`));
      expect(await inServer('cat /proc/1/cmdline')).toContain('--log_level=debug');
      expect(await field('pod/counters-0', '.spec.containers[*].name')).toBe('server agent');
      expect(await field('pod/counters-0', '.status.qosClass')).toBe('Burstable');
      expect(await field('svc/counters', '.spec.ports[*].appProtocol')).toBe('tls tls');
      expect(await cluster.status()).toMatchObject({ version: 'named-only', imageDigest: digest });
    },
    5 * MINUTES,
  );

  it(
    'updates the metadata of its claims and service account without a restart',
    async () => {
      const before = await podUids();
      expect(await field('sa/counters', '.metadata.annotations.role')).toBe('counters');
      await cluster.patch({
        storage: { labels: { backup: 'hourly', tier: null } },
        serviceAccount: null,
        service: { ipFamilyPolicy: null },
      });
      await cluster.ready(3);
      expect(await field('pvc/data-counters-2', '.metadata.labels.backup')).toBe('hourly');
      expect(await field('pvc/data-counters-2', '.metadata.labels.tier')).toBe('');
      expect(await field('sa/counters', '.metadata.annotations.role')).toBe('');
      expect(await podUids()).toEqual(before);
    },
    5 * MINUTES,
  );

  it(
    'keeps its pods and replaces a lost one while an override is rejected',
    async () => {
      const [first, second, third] = await podUids();
      const patch = (spec: object) => cluster.patch({ podTemplate: { spec } });
      await expect(patch({ hostNetwork: true })).rejects.toThrow(
        'spec.podTemplate.spec.hostNetwork',
      );
      await expect(patch({ nodeName: 'other' })).rejects.toThrow('spec.podTemplate.spec.nodeName');
      // The API server admits this name, and only the operator rejects it.
      await patch({ initContainers: [shell('server', 'true')] });
      await cluster.conditionIs('Stalled', 'True/SpecInvalid');
      expect(await cluster.message('Stalled')).toContain(
        'spec.podTemplate.spec.initContainers[0].name',
      );
      await cluster.kubectl('delete', 'pod', 'counters-2');
      await cluster.eventually('the new pod is labeled as a voter', async () => {
        return (
          (await field('pod/counters-2', '.metadata.labels.atomicraft\\.dev/voter')) === 'true'
        );
      });
      const during = await podUids();
      expect(during).toEqual([first, second, expect.not.stringContaining(third ?? '')]);
      await patch({ initContainers: override.initContainers });
      await cluster.ready(3);
      expect(await podUids()).toEqual(during);
      expect(await cluster.valueOf('7')).toBe('42');
    },
    5 * MINUTES,
  );
});

// These tests use the same cluster, because creating another one takes longer than they do.
describe('a stock Redis client with TLS and a password', () => {
  it('counts through the Service during a rolling restart, each call once', async () => {
    const ports = '-o=jsonpath={.spec.ports[*].port}';
    expect(await cluster.kubectl('get', 'svc/counters', ports)).toContain('6379');
    const before = await podUids();
    const { reconnections } = await redis.whileCounting(async () => {
      await cluster.patch({ pod: { annotations: { restarted: 'once' } } });
      await cluster.ready(3);
    });
    expect((await podUids()).filter((uid) => before.includes(uid))).toEqual([]);
    expect(reconnections).toBeGreaterThan(0);
  });

  it('is rejected without the password', async () => {
    expect((await redis.errorsWith(`rediss://counters.${NAMESPACE}.svc:6379`)).join()).toContain(
      'NOAUTH',
    );
  });
});
