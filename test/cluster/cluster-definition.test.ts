// Tests the AtomicCluster CRD on a real API server. Pods and claims are the reference for quantities.
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import type { V1Service } from '@kubernetes/client-node';
import { readFileSync } from 'node:fs';
import { resolve } from 'node:path';
import { parse, parseAllDocuments } from 'yaml';
import { z } from 'zod';
import { ATOMIC_BACKUP } from '../../operator/api/atomic-backup.ts';
import { ATOMIC_CLUSTER } from '../../operator/api/atomic-cluster.ts';
import { atomicClusterSpecSchema } from '../../operator/api/cluster/cluster-spec.ts';
import { ATOMIC_CLUSTER_RECOVERY } from '../../operator/api/atomic-cluster-recovery.ts';
import { atomicClusterDefinition, specJsonSchema } from '../../scripts/crds/crd.ts';
import { quantityBytes } from '../../operator/api/fields/quantity.ts';
import { conditionOf } from '../../operator/api/conditions/condition.ts';
import type { ApiClient } from '../../operator/controller/api-client.ts';
import { ApiError } from '../../operator/controller/api-error.ts';
import { systemClock } from '../../operator/controller/clock.ts';
import { EVENTS, type EventObject } from '../../operator/controller/event-recorder.ts';
import type {
  KubernetesObject,
  Resource,
  ResourceType,
} from '../../operator/controller/kubernetes-object.ts';
import type {
  AtomicClusterObject,
  ClaimObject,
} from '../../operator/observation/kubernetes-objects.ts';
import { CLAIMS, SERVICES } from '../../operator/resources/resource-types.ts';
import { SEQUENCE_RULES_MAX, SEQUENCE_PREFIX_BYTES_MAX } from '../../common/counters/sequences.ts';
import { eventually } from '../../scripts/local-kubernetes/wait.ts';
import { FakeMembers } from '../support/operator/fake-members.ts';
import { REPEATED_SETTINGS } from '../support/operator/overrides.ts';
import { RunningOperator } from '../support/operator/running-operator.ts';
import { fixturesOf, releasedVersions } from '../support/releases/fixtures.ts';
import { BareApiServer } from './support/bare-api-server.ts';

const MINUTES = 60_000;
/** Validated like a pod, but needs no service account. */
const POD_TEMPLATES = { group: '', version: 'v1', plural: 'podtemplates', kind: 'PodTemplate' };

const AMOUNTS = ['0', '1', '007', '+2', '-1', '1.', '.5', '0.5', '0.0', '1.1', '1.2.3', '1,5'];
const SUFFIXES = ['', 'n', 'u', 'm', 'k', 'M', 'G', 'E', 'Ki', 'Gi', 'Ei', 'e3', 'E+2', 'e-2'];
const WRONG_SUFFIXES = ['K', 'GB', 'gi', 'ki', 'GiB', 'i', ' Gi', 'e', 'e1.5', 'e3Ki', '%'];
const VALUES: readonly unknown[] = [
  ...AMOUNTS.flatMap((amount) => SUFFIXES.map((suffix) => amount + suffix)),
  ...WRONG_SUFFIXES.map((suffix) => `1${suffix}`),
  ...[0, 1, -1, 1e3, 2 ** 40, '', 'much', '0x10', true, [], ['1'], {}, { value: 1 }],
];
const FRACTIONS = [0.5, 1.25, 1e-7, -0.5];

const chartSchema = z.fromJSONSchema({ ...specJsonSchema() });

let server: BareApiServer;
let api: ApiClient;
let objects = 0;

beforeAll(async () => {
  server = await BareApiServer.start({ controllers: false });
  api = server.connect();
}, 20 * MINUTES);

afterAll(async () => {
  await server[Symbol.asyncDispose]();
});

function create<T extends KubernetesObject>(type: ResourceType, fields: object): Promise<T> {
  const metadata = { namespace: 'default', name: `object${String(++objects)}` };
  return api.create<T>(type, { metadata, ...fields } as T);
}

async function recordVolumeSize(
  key: KubernetesObject['metadata'],
  volumeSize: string | undefined,
): Promise<void> {
  await api.patch(ATOMIC_CLUSTER, key, { body: { status: { volumeSize } }, subresource: 'status' });
}

async function isAccepted(request: Promise<unknown>): Promise<boolean> {
  try {
    await request;
    return true;
  } catch (error) {
    if (error instanceof ApiError && [400, 422].includes(error.code)) return false;
    throw error;
  }
}

/** Creates a cluster and deletes it again, so that the operator of the later tests ignores it. */
async function admit(spec: object): Promise<void> {
  const { metadata } = await create(ATOMIC_CLUSTER, { spec });
  await api.delete(ATOMIC_CLUSTER, metadata);
}

async function verdictsOn(spec: object): Promise<object> {
  return {
    crd: await isAccepted(admit(spec)),
    operator: atomicClusterSpecSchema.safeParse(spec).success,
    chart: chartSchema.safeParse(spec).success,
  };
}

const unanimous = (verdict: boolean) => ({ crd: verdict, operator: verdict, chart: verdict });

it.each([
  ['counters-eu-west-1', 'can collide with those of another cluster', 'counters-eu-west-1-cluster'],
  [`${'c'.repeat(35)}-peer`, 'can collide', `${'c'.repeat(32)}-cluster`],
  ['default', 'names of built-in Kubernetes objects', 'default-cluster'],
  ['c'.repeat(253), 'at most 40', `${'c'.repeat(32)}-cluster`],
  ['2027.shop', 'begins with a letter', 'c2027-shop-cluster'],
  ['My_Shop', 'lower-case letters', 'my-shop-cluster'],
])(
  'the name %s is refused with its cause and a name that is accepted',
  async (name, cause, other) => {
    const named = (text: string) => ({ metadata: { namespace: 'default', name: text } });
    const message = await create(ATOMIC_CLUSTER, named(name)).then(() => '', String);
    expect(message).toMatch(new RegExp(`metadata.name: .*${cause}.*, such as ${other}\\]?$`));
    expect(message).not.toContain('<nil>');
    await api.delete(ATOMIC_CLUSTER, (await create(ATOMIC_CLUSTER, named(other))).metadata);
  },
);

describe('spec.service', () => {
  const balancer = { type: 'LoadBalancer' };

  it.each([
    [true, { ...balancer, loadBalancerSourceRanges: ['10.0.0.0/8', 'fd00::/8'] }],
    [true, { ...balancer, loadBalancerClass: 'example.com/inner' }],
    [true, { type: 'NodePort', externalTrafficPolicy: 'Local' }],
    [true, { internalTrafficPolicy: 'Local' }],
    [true, { trafficDistribution: 'PreferSameZone' }],
    [true, { trafficDistribution: 'PreferClose' }],
    [false, { trafficDistribution: 'SameZone' }],
    [false, { ...balancer, loadBalancerSourceRanges: [] }],
    [false, { ...balancer, loadBalancerSourceRanges: ['10.0.0.1'] }],
    [false, { type: 'NodePort', loadBalancerSourceRanges: ['10.0.0.0/8'] }],
    [false, { loadBalancerClass: 'example.com/inner' }],
    [false, { externalTrafficPolicy: 'Local' }],
  ])('is accepted (%s) as %j', async (verdict, service) => {
    expect(await isAccepted(admit({ service }))).toBe(verdict);
  });
});

function createPodTemplate(resources: object): Promise<unknown> {
  const containers = [{ name: 'server', image: 'server', resources }];
  return create(POD_TEMPLATES, { template: { spec: { containers } } });
}

function createClaim(storage: unknown): Promise<ClaimObject> {
  const spec = { accessModes: ['ReadWriteOnce'], resources: { requests: { storage } } };
  return create(CLAIMS, { spec });
}

describe('storage.size', () => {
  it.each([
    [undefined, '1Mi'],
    ['1Gi', 2 ** 30],
    ['2Ti', '1Gi'],
    ['4Ti', '3Ti'],
  ])('of 2Ti, with volumes of %s, may become %s', async (volumeSize, size) => {
    const spec = { storage: { size: '2Ti' } };
    const { metadata } = await create(ATOMIC_CLUSTER, { spec });
    await recordVolumeSize(metadata, volumeSize);
    const body = { spec: { storage: { size } } };
    const accepted = await isAccepted(api.patch(ATOMIC_CLUSTER, metadata, { body }));
    await api.delete(ATOMIC_CLUSTER, metadata);
    expect(accepted).toBe(true);
  });
});

describe.each(releasedVersions())('the objects of version %s', (version) => {
  const types = [ATOMIC_CLUSTER, ATOMIC_BACKUP, ATOMIC_CLUSTER_RECOVERY];
  const objectSchema = z.object({
    apiVersion: z.string(),
    kind: z.string(),
    metadata: z.object({ name: z.string() }),
    spec: z.record(z.string(), z.unknown()),
  });
  const released = parseAllDocuments(readFileSync(fixturesOf(version).objects, 'utf8')).map(
    (document) => objectSchema.parse(document.toJS()),
  );

  it.each(released)('are stored without pruning: $metadata.name', async (object) => {
    const type = types.find(({ kind }) => kind === object.kind) ?? ATOMIC_CLUSTER;
    const { apiVersion, spec } = object;
    const stored = await create(type, { apiVersion, spec });
    await api.delete(type, stored.metadata);
    expect(stored).toMatchObject({ apiVersion, spec });
  });

  it.each(released.filter(({ kind }) => kind === ATOMIC_CLUSTER.kind))(
    'are accepted by the operator and the chart: $metadata.name',
    async ({ spec }) => {
      expect(await verdictsOn(spec)).toEqual(unanimous(true));
      expect(atomicClusterSpecSchema.parse(spec)).toMatchObject(spec);
    },
  );
});

describe('users', () => {
  const limited = (name: string, memory: string, keyspace = name) => ({
    name,
    keyspace,
    limits: { memory },
  });
  const raft = { memoryBudgetMiB: 1_024 };
  const most = Array.from({ length: 100 }, (_, at) => limited(`user-${String(at)}`, '1Mi'));

  it.each([
    ['equal limits for one keyspace', [limited('a', '1Gi'), limited('b', '1024Mi', 'a')]],
    ['the most users, all with a limit', most],
    ['a rotation', [{ name: 'a', passwordKeys: ['password', 'next'] }]],
  ])('may have %s', async (_, users) => {
    expect(await verdictsOn({ raft, users })).toEqual(unanimous(true));
  });

  it.each([
    ['an invalid name', [{ name: 'Shop' }], 'spec.users[0].name'],
    ['a duplicate', [{ name: 'a' }, { name: 'a' }], 'two users have the same name'],
    ['conflicting limits', [limited('a', '1Mi'), limited('b', '2Mi', 'a')], 'different memory'],
    ['limits beyond the budget', [limited('a', '1Gi'), limited('b', '1M')], 'exceed raft.memory'],
    ['a repeated password', [{ name: 'a', passwordKeys: ['x', 'x'] }], 'needs another name'],
  ])('are rejected with %s', async (_, users, message) => {
    await expect(admit({ raft, users })).rejects.toThrow(message);
  });

  it('keep a password in each edit, unless it revokes all', async () => {
    const withKeys = (passwordKeys?: readonly string[]) => ({
      spec: { raft, users: [...most.slice(1), { name: 'a', passwordKeys }] },
    });
    const { metadata } = await create(ATOMIC_CLUSTER, withKeys());
    const edit = (keys?: readonly string[]) =>
      api.patch(ATOMIC_CLUSTER, metadata, { body: withKeys(keys) });
    try {
      await edit(['password', 'next']);
      await edit(['next']);
      await expect(edit()).rejects.toThrow('replaces all passwords');
      await edit([]);
      await edit(['third']);
    } finally {
      await api.delete(ATOMIC_CLUSTER, metadata);
    }
  });
});

describe('bootstrap', () => {
  const backup = { destination: { s3: { url: 's3://backups/counters' } } };
  const toVolume = { destination: { volume: { claimName: 'backups' } } };
  const policy = 'RestoreIfPresent';
  const raisesBy = (amount: unknown) => [{ keyspace: 'shop', prefix: '', amount }];

  it.each([
    [{ bootstrap: { policy } }, 'set backup.destination.s3'],
    [{ bootstrap: { policy }, backup: toVolume }, 'set backup.destination.s3'],
    [{ bootstrap: { raises: raisesBy(1) } }, 'must be backed up'],
    [{ backup: { destination: { s3: { ...backup.destination.s3, kmsKeyID: 'a' } } } }, 'aws:kms'],
  ])('is rejected in %j', async (spec, message) => {
    await expect(admit(spec)).rejects.toThrow(message);
  });

  it.each([
    [1e15, true],
    ['9'.repeat(18), true],
    [0, false],
    [1.5, false],
    [2 ** 53, false],
    ['-1', false],
    ['9'.repeat(19), false],
  ])('takes the amount %j: %s', async (amount, verdict) => {
    const spec = { backup, bootstrap: { raises: raisesBy(amount) } };
    expect(await verdictsOn(spec)).toEqual(unanimous(verdict));
  });

  it.each([undefined, { backupName: 'nightly' }])(
    'can be edited, except for a restoreFrom of %j',
    async (restoreFrom) => {
      const spec = { backup, bootstrap: restoreFrom && { restoreFrom } };
      const { metadata } = await create(ATOMIC_CLUSTER, { spec });
      const edit = (bootstrap: object | null) =>
        api.patch(ATOMIC_CLUSTER, metadata, { body: { spec: { bootstrap } } });
      try {
        await edit({ policy, raises: raisesBy(5), ignoreBackupsFor: metadata.uid });
        await edit({ policy: null, raises: null, ignoreBackupsFor: null });
        await expect(edit({ restoreFrom: { backupName: 'other' } })).rejects.toThrow('keep it');
        expect(await isAccepted(edit(null))).toBe(restoreFrom === undefined);
      } finally {
        await api.delete(ATOMIC_CLUSTER, metadata);
      }
    },
  );
});

describe('sequences', () => {
  const backup = { destination: { s3: { url: 's3://backups/counters' } } };
  const ruleOf = (prefix: string, keyspace = 'shop') => ({ keyspace, prefix, step: 1_000 });
  const most = Array.from({ length: SEQUENCE_RULES_MAX }, (_, at) =>
    ruleOf(String(at).padStart(SEQUENCE_PREFIX_BYTES_MAX, 'x'), 'k'.repeat(40)),
  );

  it.each([
    ['one prefix in two keyspaces', [ruleOf(''), ruleOf('', 'other')], true],
    ['the most and longest rules', most, true],
    ['one rule more', [...most, ruleOf('a')], false],
    ['a step of 0', [{ ...ruleOf('a'), step: 0 }], false],
  ])('are validated with %s', async (_, sequences, verdict) => {
    expect(await verdictsOn({ backup, sequences })).toEqual(unanimous(verdict));
  });

  it.each([
    [{ sequences: [ruleOf('a')] }, 'set backup.destination.s3'],
    [
      { sequences: [ruleOf('a')], backup: { destination: { volume: { claimName: 'backups' } } } },
      'set backup.destination.s3',
    ],
    [{ sequences: [ruleOf('orders:1'), ruleOf('orders')], backup }, 'overlap'],
    [{ sequences: [ruleOf('a'), ruleOf('a')], backup }, 'overlap'],
  ])('are rejected in %j', async (spec, message) => {
    await expect(admit(spec)).rejects.toThrow(message);
  });
});

describe('a duration', () => {
  const inEveryField = (long: string, short: string) => ({
    memberLossGracePeriod: long,
    storage: { retention: { quarantineTTL: long } },
    raft: { electionTimeout: short, snapshotInterval: long },
    updateStrategy: { canaryDeadline: long },
    lifecycle: { drainTimeout: short },
    disasterRecovery: { quorumLossGracePeriod: long },
    tls: { certificateLifetime: long, caLifetime: long },
  });

  it.each([
    ['1h30m', '1s500ms'],
    ['2h0m0s', '1m0s'],
    ['1.5h', '0.5s'],
  ])('may be %s or %s', async (long, short) => {
    expect(await verdictsOn(inEveryField(long, short))).toEqual(unanimous(true));
  });

  it.each(['1h30', '1h 30m', '1d', '-1h'])('may not be %s', async (memberLossGracePeriod) => {
    expect(await verdictsOn({ memberLossGracePeriod })).toEqual(unanimous(false));
  });

  it('counts all its parts against the bounds', async () => {
    await expect(admit({ raft: { electionTimeout: '1m1ms' } })).rejects.toThrow('100ms and 1m');
  });
});

describe('tls', () => {
  it.each([
    {},
    { mode: 'Disable' },
    { secretName: 'members' },
    { additionalNames: ['counters.example.com', '*.example.com', '192.0.2.1'] },
    { certificateLifetime: '5m', caLifetime: '10m' },
    { certificateLifetime: '175200h', caLifetime: '175200h' },
  ])('may be %j', async (tls) => {
    expect(await verdictsOn({ tls })).toEqual(unanimous(true));
  });

  it.each([
    [{ secretName: 'members', additionalNames: ['a.example'] }, 'only to issued certificates'],
    [{ secretName: 'members', certificateLifetime: '1h' }, 'only to issued certificates'],
    [{ secretName: 'members', caLifetime: '1h' }, 'only to issued certificates'],
    [{ additionalNames: ['https://a.example'] }, 'spec.tls.additionalNames[0]'],
    [{ certificateLifetime: '299s' }, 'must be between 5m and 175200h'],
    [{ certificateLifetime: '175201h' }, 'must be between 5m and 175200h'],
    [{ caLifetime: '9m' }, 'must be between 10m and 175200h'],
    [{ caLifetime: '90d' }, '90 days are 2160h'],
    [{ caLifetime: `${'9'.repeat(15)}h` }, 'spec.tls.caLifetime'],
  ])('is rejected as %j', async (tls, message) => {
    await expect(admit({ tls })).rejects.toThrow(message);
  });
});

it('accepts deploy/examples/production.yaml, which long/production.test.ts runs', async () => {
  const path = resolve(import.meta.dirname, '../../deploy/examples/production.yaml');
  const { spec } = parse(readFileSync(path, 'utf8')) as { readonly spec: object };
  expect(await verdictsOn(spec)).toEqual(unanimous(true));
});

describe('quantities', () => {
  it.each(['requests', 'limits'])(
    'are accepted in %s exactly if a pod accepts them',
    async (field) => {
      for (const cpu of [...VALUES, ...FRACTIONS]) {
        const resources = { [field]: { cpu } };
        const expected = unanimous(await isAccepted(createPodTemplate(resources)));
        expect([cpu, await verdictsOn({ pod: { resources } })]).toEqual([cpu, expected]);
      }
    },
    5 * MINUTES,
  );

  it(
    'are accepted as a volume size exactly if a claim accepts them, and mean the same size',
    async () => {
      for (const size of VALUES) {
        const claim = createClaim(size);
        const isValid = await isAccepted(claim);
        expect([size, await verdictsOn({ storage: { size } })]).toEqual([size, unanimous(isValid)]);
        if (!isValid) continue;
        const stored = (await claim).spec?.resources?.requests?.['storage'] ?? '';
        const parsed = atomicClusterSpecSchema.parse({ storage: { size } }).storage.size;
        expect([size, quantityBytes(parsed)]).toEqual([size, quantityBytes(stored)]);
      }
    },
    5 * MINUTES,
  );

  it.each(['Gi', '.', ' 1'])(
    'must follow the documented grammar, although a pod tolerates "%s"',
    async (memory) => {
      const resources = { limits: { memory } };
      expect(await isAccepted(createPodTemplate(resources))).toBe(true);
      expect(await verdictsOn({ pod: { resources } })).toEqual(unanimous(false));
    },
  );
});

describe('a new object', () => {
  it.each([
    { type: ATOMIC_CLUSTER, spec: {} },
    { type: ATOMIC_BACKUP, spec: { clusterName: 'counters' } },
    { type: ATOMIC_CLUSTER_RECOVERY, spec: { clusterName: 'counters' } },
  ])('of kind $type.kind reports that it has not been observed', async ({ type, spec }) => {
    expect(await create(type, { spec })).toMatchObject({ status: { observedGeneration: 0 } });
  });
});

describe('the operator', () => {
  const DEFINITIONS = {
    group: 'apiextensions.k8s.io',
    version: 'v1',
    plural: 'customresourcedefinitions',
    kind: 'CustomResourceDefinition',
  };
  let operator: RunningOperator;

  beforeAll(() => {
    operator = new RunningOperator({ api, clock: systemClock, connect: new FakeMembers().connect });
  });

  afterAll(() => operator.stop());

  /** Waits for a reason of Stalled and for a warning event, and returns the cluster's status. */
  async function stalled({ metadata }: KubernetesObject, reason: string) {
    const statusOf = async () =>
      (await api.get<AtomicClusterObject>(ATOMIC_CLUSTER, metadata))?.status;
    await eventually(`Stalled is ${reason}`, async () => {
      const { items } = await api.list<EventObject>(EVENTS);
      const hasEvent = items.some(
        (one) => one.regarding?.uid === metadata.uid && one.type === 'Warning',
      );
      return hasEvent && conditionOf(await statusOf(), 'Stalled')?.reason === reason;
    });
    return statusOf();
  }

  it(
    'reverts the edited type of each Service, and follows that of the spec',
    async () => {
      const ranges = { type: 'LoadBalancer', loadBalancerSourceRanges: ['10.0.0.0/8'] };
      const { metadata } = await create(ATOMIC_CLUSTER, { spec: { service: ranges } });
      const keyOf = (suffix: string) => ({ namespace: 'default', name: metadata.name + suffix });
      const hasType = (suffix: string, type: string) =>
        eventually(`${keyOf(suffix).name} is a ${type}`, async () => {
          return (await api.get<Resource<V1Service>>(SERVICES, keyOf(suffix)))?.spec?.type === type;
        });
      for (const [suffix, spec] of [
        ['-leader', { type: 'LoadBalancer' }],
        ['-leader', { ...ranges, externalTrafficPolicy: 'Local' }],
        ['-0', { type: 'NodePort' }],
        ['-0', { type: 'ExternalName', externalName: 'example.com' }],
      ] as const) {
        await hasType(suffix, 'ClusterIP');
        await api.patch(SERVICES, keyOf(suffix), { body: { spec }, fieldManager: 'kubectl-edit' });
        await hasType(suffix, 'ClusterIP');
      }
      await hasType('', 'LoadBalancer');
      await api.patch(ATOMIC_CLUSTER, metadata, { body: { spec: { service: null } } });
      await hasType('', 'ClusterIP');
      await api.delete(ATOMIC_CLUSTER, metadata);
    },
    5 * MINUTES,
  );

  it(
    'writes its status and events when Kubernetes rejects a spec with a very long message',
    async () => {
      const nodeSelector = {
        a: '\u{1F600}'.repeat(2_000),
        b: 'b'.repeat(4_000),
        c: 'c'.repeat(4_000),
      };
      const cluster = await create(ATOMIC_CLUSTER, { spec: { pod: { nodeSelector } } });
      const ready = conditionOf(await stalled(cluster, 'Rejected'), 'Ready');
      expect(ready?.status).toBe('False');
      expect(ready?.message).toContain('nodeSelector');
    },
    5 * MINUTES,
  );

  it.each(REPEATED_SETTINGS)(
    'rejects %s in both pod and podTemplate',
    async (inPod, inTemplate, spec) => {
      const cluster = await create(ATOMIC_CLUSTER, { spec });
      const read = () => api.get<AtomicClusterObject>(ATOMIC_CLUSTER, cluster.metadata);
      const stall = async () => conditionOf((await read())?.status, 'Stalled');
      await eventually('it is rejected', async () => (await stall())?.reason === 'SpecInvalid');
      expect((await stall())?.message).toContain(
        `spec.pod.${inPod} and spec.podTemplate.spec.${inTemplate}`,
      );
      await api.delete(ATOMIC_CLUSTER, cluster.metadata);
    },
    5 * MINUTES,
  );

  it(
    'names the invalid field of a spec that an older CRD admitted',
    async () => {
      const lenient = JSON.stringify(atomicClusterDefinition(), (key, value: unknown) =>
        key === 'pattern' ? undefined : value,
      );
      const key = { name: `${ATOMIC_CLUSTER.plural}.${ATOMIC_CLUSTER.group}` };
      const withMemory = (memory: string) => ({ pod: { resources: { limits: { memory } } } });
      await api.patch(DEFINITIONS, key, { body: JSON.parse(lenient) as object });
      await eventually('1GB is admitted', () => isAccepted(admit(withMemory('1GB'))));
      const { metadata } = await create(ATOMIC_CLUSTER, { spec: withMemory('1GB') });
      await api.patch(DEFINITIONS, key, { body: atomicClusterDefinition() });

      const status = await stalled({ metadata }, 'SpecInvalid');
      expect(status?.observedGeneration).toBe(1);
      expect(conditionOf(status, 'Available')?.status).toBe('Unknown');
      expect(conditionOf(status, 'Ready')?.message).toContain(
        'spec.pod.resources.limits.memory: must be a Kubernetes quantity',
      );

      await api.patch(ATOMIC_CLUSTER, metadata, { body: { spec: withMemory('1G') } });
      const corrected = await stalled({ metadata }, 'Progressing');
      expect(conditionOf(corrected, 'Ready')?.reason).toBe('Creating');
    },
    5 * MINUTES,
  );
});
