// The manual's samples that change a running cluster or connect to it, and need no bucket.
import { afterAll, beforeAll, describe, expect } from '@jest/globals';
import { execFileSync } from 'node:child_process';
import { X509Certificate } from 'node:crypto';
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { parse } from 'yaml';
import { nodeAddresses } from '../../../scripts/local-kubernetes/addresses.ts';
import { PAUSE_IMAGE, PRODUCT_IMAGE } from '../../../scripts/local-kubernetes/images.ts';
import { tagImage } from '../../../scripts/local-kubernetes/node.ts';
import { requires } from '../../support/requires.ts';
import { externalKubeconfig } from '../support/cluster-access.ts';
import { volumeFolder } from '../support/disks.ts';
import { installOperator, SYSTEM, uninstallOperator } from '../support/installed-operator.ts';
import { apply, kubectl, restrictedNamespace } from '../support/kubectl.ts';
import { loadPod } from '../support/load.ts';
import { ManualReader, sample, specIn } from '../support/manual-reader.ts';
import { loseWriteOfMajority } from '../support/stale-majority.ts';
import { SPREAD_PROBLEMS } from '../../support/operator/problems.ts';

const NAMESPACES = [SYSTEM, 'argocd', 'custom', 'demo', 'limits', 'members', 'shop', 'volume'];
/** One member with the operator's defaults: TLS and the user `default`. */
const SMALL = { replicas: 1, allowAnonymous: false };
const NAME = 'counters';
const SUSPENDED_BACKUP = {
  schedule: '0 2 * * *',
  suspend: true,
  destination: { volume: { claimName: 'backups' } },
};

const it = requires('expendableNodes', 'openssl', 'valkey');
const limits = new ManualReader('limits');

if (externalKubeconfig === undefined) {
  beforeAll(async () => {
    await apply(restrictedNamespace(SYSTEM));
    await installOperator();
  });
  afterAll(async () => {
    await uninstallOperator();
    await kubectl('delete', 'namespace', ...NAMESPACES, '--ignore-not-found');
  });
}

/** Returns a reader whose cluster exists during the tests of the enclosing `describe`. */
function readerOf(namespace: string, spec: () => { readonly replicas: number }): ManualReader {
  const reader = new ManualReader(namespace);
  beforeAll(async () => {
    await kubectl('create', 'namespace', namespace);
    await reader.apply(spec());
    await reader.ready(spec().replicas);
  });
  afterAll(() => kubectl('delete', 'namespace', namespace, '--wait=false'));
  return reader;
}

async function get(reader: ManualReader, object: string): Promise<unknown> {
  return JSON.parse(await reader.kubectl('get', object, '-o=json'));
}

/** Waits until an object has all the fields of `expected`. */
function untilMatches(reader: ManualReader, object: string, expected: object): Promise<void> {
  return reader.eventually(`${object} has ${JSON.stringify(expected)}`, () =>
    expect(get(reader, object))
      .resolves.toMatchObject({ ...expected })
      .then(
        () => true,
        () => false,
      ),
  );
}

/** Replaces a claim by one without labels or annotations, which has the same volume. */
async function recreateClaim(reader: ManualReader, name: string): Promise<void> {
  const { spec } = (await get(reader, `pvc/${name}`)) as { spec: { volumeName: string } };
  const patchVolume = (change: object) =>
    kubectl(
      'patch',
      `pv/${spec.volumeName}`,
      '--type=merge',
      '-p',
      JSON.stringify({ spec: change }),
    );
  await patchVolume({ persistentVolumeReclaimPolicy: 'Retain' });
  await reader.kubectl('delete', `pvc/${name}`);
  await patchVolume({ claimRef: null });
  const metadata = { name, namespace: reader.namespace };
  await apply({ apiVersion: 'v1', kind: 'PersistentVolumeClaim', metadata, spec });
  await untilMatches(reader, `pvc/${name}`, { status: { phase: 'Bound' } });
  await patchVolume({ persistentVolumeReclaimPolicy: 'Delete' });
}

/** Runs a script in a pod with the containers and volumes of a block, and returns its output. */
async function runInPod(reader: ManualReader, text: string, script: string): Promise<string> {
  const spec = parse(sample(text)) as { readonly containers: readonly object[] };
  const program = { image: PRODUCT_IMAGE, command: ['sh', '-ec', script] };
  const containers = spec.containers.map((container) => ({ ...container, ...program }));
  const metadata = { name: 'app', namespace: reader.namespace };
  await apply({
    apiVersion: 'v1',
    kind: 'Pod',
    metadata,
    spec: { ...spec, containers, restartPolicy: 'Never' },
  });
  await reader.kubectl('wait', 'pod/app', '--for=jsonpath={..terminated.reason}', '--timeout=2m');
  const output = await reader.kubectl('logs', 'app');
  await reader.kubectl('delete', 'pod/app');
  return output;
}

describe('applications', () => {
  const reader = readerOf('demo', () => SMALL);
  const addUsers = async (): Promise<void> => {
    await reader.patch(specIn('# its keyspace defaults'));
    await reader.usersApplied();
  };
  /** The reader sees the line `Forwarding from` before typing on. */
  const forwarding = (port: number) => ({
    ' &\n': ` &\nuntil (: </dev/tcp/127.0.0.1/${port}) 2>/dev/null; do kill -0 $!; sleep 0.1; done\n`,
  });

  it('connect with the URL in their environment', async () => {
    expect(await runInPod(reader, 'name: ATOMIC_URL', 'atomic add by-url --timeout-ms=60000')).toBe(
      '1',
    );
  });

  it('find the files for a Redis client', async () => {
    const files = await runInPod(
      reader,
      'mountPath: /credentials',
      'cd /credentials; cat uri ca.crt',
    );
    expect(files).toMatch(/^rediss:\/\/default:.*BEGIN CERTIFICATE/);
  });

  it('count through a forwarded port', async () => {
    const inClone = `cd ${process.cwd()}\n${sample('8300:8100 &', forwarding(8300))}`;
    expect(await reader.type(inClone)).toMatch(/^1$/m);
    expect(await reader.follow('16379:6379 &', forwarding(16379))).toMatch(/^2$/m);
  });

  it('get a user each, whose keyspace the administrator can read and watch', async () => {
    await reader.patch(specIn('# its keyspace defaults'));
    expect(await reader.follow('describe secret counters-user-shop')).toMatch(
      /^password: +\d+ bytes/m,
    );
    await reader.operation('counters-0', 'add', 'page-views', '7', '--keyspace=shop');
    expect(await reader.follow('-- atomic get page-views --keyspace')).toMatch(/^shop [^]*\n7$/m);
    await reader.watch(sample('atomic top --keyspace shop'), /^shop [^]*Keyspace shop, /m);
  });

  it('get their Secret in another namespace', async () => {
    await addUsers();
    await kubectl('create', 'namespace', 'shop');
    await reader.follow('kubectl apply -n shop');
    const copy = await reader.secretValue('counters-user-shop', 'url', 'shop');
    expect(copy).toBe(await reader.credential('shop', 'url'));

    await reader.patch(specIn('reflection-allowed'));
    const annotations = { 'reflector.v1.k8s.emberstack.com/reflection-allowed-namespaces': 'shop' };
    await untilMatches(reader, 'secret/counters-user-shop', { metadata: { annotations } });
  });

  it('restart with a rotated password', async () => {
    await addUsers();
    const labels = { app: 'shop' };
    const { metadata, spec: pod } = loadPod('shop', reader.namespace);
    const spec = {
      selector: { matchLabels: labels },
      template: { metadata: { labels }, spec: pod },
    };
    await apply({ apiVersion: 'apps/v1', kind: 'Deployment', metadata, spec });
    await reader.patch({ users: [{ name: 'shop', passwordKeys: ['password', 'second'] }] });
    expect(await reader.follow('rollout restart deployment/shop')).toMatch(
      /restarted[^]*rolled out/,
    );
    expect(await reader.credential('shop', 'password-key')).toBe('second');
  });

  it('get new passwords after a leak', async () => {
    await addUsers();
    const leaked = await reader.credential('shop', 'password');
    await reader.follow('renew-passwords');
    await reader.eventually('the password has changed', async () => {
      return (await reader.credential('shop', 'password')) !== leaked;
    });
  });

  it('use a supplied password', async () => {
    await reader.follow('generic shop-passwords --from-file');
    await reader.patch({ users: [{ name: 'shop', passwordSecretName: 'shop-passwords' }] });
    await reader.usersApplied();
    const own = await reader.secretValue('shop-passwords', 'password');
    expect(await reader.credential('shop', 'password')).toBe(own);
  });

  it('get a Service for their zone or a load balancer, and its name in the certificate', async () => {
    for (const spec of [specIn('trafficDistribution'), specIn('type: LoadBalancer')]) {
      await reader.patch(spec);
      await untilMatches(reader, 'service/counters', { spec: spec['service'] });
    }
    await reader.eventually('the certificate has the name', async () => {
      const cert = await reader.secretValue('counters-issued-tls', 'tls.crt');
      return new X509Certificate(cert).checkHost('counters.example.com') !== undefined;
    });
  });

  // The test cluster enforces no NetworkPolicy.
  it('are listed in the NetworkPolicy, and the egress policy selects the members', async () => {
    await reader.patch(specIn('metricsSources: #'));
    await reader.ready(1);
    expect(await reader.kubectl('describe', 'networkpolicy/counters')).toMatch(
      /app=shop[^]*name=monitoring/,
    );
    await reader.type(`kubectl apply -f - <<'EOF'\n${sample('counters-egress')}EOF`);
    const [, selector = ''] =
      /PodSelector: +(\S+)/.exec(
        await reader.kubectl('describe', 'networkpolicy/counters-egress'),
      ) ?? [];
    expect(await reader.kubectl('get', 'pods', '-l', selector, '-o=name')).toBe('pod/counters-0');
  });

  it('get a new CA after a leak', async () => {
    await addUsers();
    const leaked = await reader.credential('shop', 'ca.crt');
    await reader.follow('renew-ca');
    await reader.eventually('the CA has changed', async () => {
      return !(await reader.credential('shop', 'ca.crt')).includes(leaked.trim());
    });
  });
});

it('Envoy gets the password, addresses and CAs of two clusters', async () => {
  await kubectl('create', 'namespace', 'limits');
  await limits.follow('generic limiter', { "--set '": "--set replicas=1 --set '" });
  await limits.follow('ip_of()');
  // test/long/envoy-redis.test.ts runs Envoy with these files.
  const files = await runInPod(limits, 'name: envoy\n', 'echo $LIMITER_PASSWORD; cat /config/*');
  expect(files).toMatch(/^\w{48}$/m);
  expect(files.match(/BEGIN CERTIFICATE/g)).toHaveLength(2);
  expect(new Set(files.match(/address: 10\.96\.\S+/g)).size).toBe(2);
  await kubectl('delete', 'namespace', 'limits', '--wait=false');
});

describe('a cluster with its own certificate, resources and sidecar', () => {
  const reader = new ManualReader('custom');

  beforeAll(async () => {
    await reader.follow('openssl req', { demo: reader.namespace });
    await reader.kubectl('create', 'configmap', 'agent');
    const sized = specIn('size: 3Gi');
    const custom = specIn('name: agent', { 'registry.example/agent:1.0': PAUSE_IMAGE });
    const storage = Object.assign({}, sized['storage'], custom['storage']);
    await reader.apply({
      ...SMALL,
      ...sized,
      ...custom,
      storage,
      tls: { secretName: 'counters-members' },
    });
    await reader.ready(1);
  });
  afterAll(() => kubectl('delete', 'namespace', reader.namespace, '--wait=false'));

  it('reports the certificate in its status', async () => {
    const { validTo } = new X509Certificate(readFileSync(join(reader.folder, 'tls.crt')));
    await reader.certificateIsActive();
    await reader.presentsCertificateUntil(validTo);
  });

  it('has the settings in its pod, volume and ServiceAccount', async () => {
    const server = {
      args: expect.arrayContaining(['--log-level=debug']),
      resources: { requests: { cpu: '500m' }, limits: { memory: '1Gi' } },
    };
    expect(await reader.pod(0)).toMatchObject({
      spec: { containers: [server, { name: 'agent' }] },
    });
    expect(await get(reader, 'pvc/data-counters-0')).toMatchObject({
      metadata: { labels: { backup: 'daily' } },
      status: { capacity: { storage: '3Gi' } },
    });
    expect(await reader.kubectl('describe', 'sa/counters')).toContain('example.com/role: counters');
  });

  it('lets ada approve recoveries', async () => {
    const check = ['auth', 'can-i', 'approve', 'atomicclusterrecoveries', '--as=ada'];
    await expect(reader.kubectl(...check)).rejects.toThrow(/^no$/m);
    await reader.follow('ada-recovers', { demo: reader.namespace });
    expect(await reader.kubectl(...check)).toBe('yes');
  });

  // test/long/flux.test.ts checks that Flux keeps the fields of this manager.
  it("records the administrator's field manager", async () => {
    await reader.follow('example.com/incident');
    const path = '-o=jsonpath={.metadata.managedFields[?(@.manager=="atomicraft-admin")]}';
    expect(await reader.kubectl('get', 'ac/counters', path)).toContain('example.com/incident');
  });

  it("adds the health checks to Argo CD's other settings", async () => {
    await kubectl('create', 'namespace', 'argocd');
    await kubectl('create', 'configmap', 'argocd-cm', '-n=argocd', '--from-literal=url=kept');
    await reader.follow('argocd-cm');
    const data = await kubectl('get', 'configmap/argocd-cm', '-n=argocd', '-o=jsonpath={.data}');
    expect(data).toMatch(/health\.atomicraft\.dev_AtomicCluster.*"url":"kept"/);
  });
});

describe('the data stays', () => {
  const reader = readerOf('volume', () => SMALL);
  const claim = 'pvc/data-counters-0';
  const expectData = async (): Promise<void> => {
    await reader.ready(1);
    expect(await reader.valueOf('orders')).toBe('7');
  };

  beforeAll(async () => {
    await reader.operation('counters-0', 'add', 'orders', '7');
    for (const node of nodeAddresses(3)) {
      for (const tag of ['next', 'later'])
        await tagImage(node, PRODUCT_IMAGE, PRODUCT_IMAGE.replace(/\w+$/, tag));
    }
  });

  it('when the volumes are adopted', async () => {
    await reader.kubectl('delete', 'ac/counters', '--cascade=foreground');
    await reader.apply(SMALL);
    await reader.conditionIs('Stalled', 'True/ForeignDisks');
    await reader.follow('adopt-cluster-id');
    await expectData();
  });

  for (const backup of [SUSPENDED_BACKUP, undefined]) {
    it(`when only the PersistentVolumes remain, ${backup ? 'with' : 'without'} backups`, async () => {
      const { clusterID: ID = '' } = await reader.status();
      await reader.kubectl('delete', 'ac/counters', '--cascade=foreground');
      await recreateClaim(reader, 'data-counters-0');
      const marks = sample('atomicraft.dev/cluster-id=ID', { '{0,1,2}': '0', '=ID': `=${ID}` });
      await reader.type(backup ? marks : marks.replace(/^kubectl annotate .*/m, ''));
      await reader.apply({ ...SMALL, backup, tls: { mode: 'Require' } });
      if (backup) {
        await reader.conditionIs('Stalled', 'True/ForeignDisks');
        await reader.follow('adopt-cluster-id');
      }
      await expectData();
    });
  }

  it('in a larger volume', async () => {
    await reader.follow('"size": "20Gi"');
    await untilMatches(reader, claim, { status: { capacity: { storage: '20Gi' } } });
    await expectData();
  });

  it('in another storage class', async () => {
    await reader.follow('"storageClassName"', { fast: 'network' });
    await untilMatches(reader, claim, { spec: { storageClassName: 'network' } });
    await expectData();
  });

  // release.test.ts and skipped-release.test.ts upgrade earlier releases.
  it('in a rolling upgrade', async () => {
    await reader.follow('"version": "VERSION"', { VERSION: 'next' });
    expect((await reader.status()).version).toBe('next');
    await expectData();
  });

  it('in an upgrade that stops all members', async () => {
    await reader.type(sample('"hibernate": true').replace(/(?<="version": ")[\d.]+/, 'later'));
    expect((await reader.status()).version).toBe('later');
    await expectData();
  });
});

describe('with three spread members, the person on call', () => {
  const reader = readerOf('members', () => ({ replicas: 3, ...specIn('zones: Required') }));

  it('sees their state', async () => {
    expect(await reader.problem(...SPREAD_PROBLEMS)).toBe('');
    const output = await reader.follow('# the conditions', { NAME });
    expect(output).toMatch(/Type: +Stalled[^]*counters-2 .*Participating/);
  });

  it('transfers the leadership', async () => {
    const POD = (await reader.leader()) === 'counters-1' ? 'counters-2' : 'counters-1';
    const output = await reader.follow('transfer-leader', {
      NAMESPACE: reader.namespace,
      NAME,
      POD,
    });
    expect(output).toContain(`${POD} is the leader`);
  });

  it('rescues a copy that can be backed up', async () => {
    await reader.follow('POD-rescue', { POD: 'counters-0' });
    const backUp = 'atomic admin backup --data-path=counters-0-rescue --to=rescued';
    expect(await reader.type(backUp)).toContain('up to log index');
  });

  it('repairs a volume that denies access', async () => {
    const DIRECTORY = await volumeFolder(reader, 2);
    await reader.patch({ updateStrategy: { canaryDeadline: '10s' } });
    execFileSync('chown', ['-R', '0:0', join(DIRECTORY, 'atomic/log')]);
    await reader.kill('counters-2', 'KILL');
    await reader.conditionIs('Stalled', 'True/VolumeInaccessible');
    await reader.follow('chown -R', { DIRECTORY });
    await reader.patch({ updateStrategy: null });
    await reader.ready(3);
  });

  it("saves a member's history in a conflict, and keeps the leader's", async () => {
    const incarnation = await reader.incarnation(1);
    await loseWriteOfMajority(reader);
    await reader.follow('--to=/data/conflict', { POD: 'counters-1' });
    expect(existsSync(join(reader.folder, 'conflict/manifest.json'))).toBe(true);
    const [, ID = ''] =
      /accept-history=([\w-]+)/.exec(await reader.problem('HistoryConflict')) ?? [];
    await reader.follow('accept-history', { NAME, ID });
    await reader.replaced(1, incarnation);
    expect(await reader.valueOf('8')).toBe('20');
  });
});
