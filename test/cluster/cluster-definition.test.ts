// Tests the AtomicCluster CRD on a real API server. Pods and claims are the reference for quantities.
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { z } from 'zod';
import { ATOMIC_CLUSTER, atomicClusterSpecSchema } from '../../operator/api/atomic-cluster.ts';
import { ATOMIC_CLUSTER_RECOVERY } from '../../operator/api/atomic-cluster-recovery.ts';
import { specJsonSchema } from '../../operator/api/crd.ts';
import { quantityBytes } from '../../operator/api/quantity.ts';
import type { ApiClient } from '../../operator/controller/api-client.ts';
import { ApiError } from '../../operator/controller/api-error.ts';
import type {
  KubernetesObject,
  ResourceType,
} from '../../operator/controller/kubernetes-object.ts';
import type { ClaimObject } from '../../operator/observation/kubernetes-objects.ts';
import { CLAIMS } from '../../operator/resources/resource-types.ts';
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

async function isAccepted(request: Promise<unknown>): Promise<boolean> {
  try {
    await request;
    return true;
  } catch (error) {
    if (error instanceof ApiError && [400, 422].includes(error.code)) return false;
    throw error;
  }
}

async function verdictsOn(spec: object): Promise<object> {
  return {
    crd: await isAccepted(create(ATOMIC_CLUSTER, { spec })),
    operator: atomicClusterSpecSchema.safeParse(spec).success,
    chart: chartSchema.safeParse(spec).success,
  };
}

const unanimous = (verdict: boolean) => ({ crd: verdict, operator: verdict, chart: verdict });

function createPodTemplate(resources: object): Promise<unknown> {
  const containers = [{ name: 'server', image: 'server', resources }];
  return create(POD_TEMPLATES, { template: { spec: { containers } } });
}

function createClaim(storage: unknown): Promise<ClaimObject> {
  const spec = { accessModes: ['ReadWriteOnce'], resources: { requests: { storage } } };
  return create(CLAIMS, { spec });
}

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
        const stored = (await claim).spec?.resources?.requests?.storage ?? '';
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

  it.each([
    ['1Gi', 2 ** 30, true],
    [2 ** 30, '1.5Gi', true],
    [2 ** 30, '1e9', false],
    ['1Gi', 1000, false],
  ])('are compared by value when a size changes from %s to %s', async (from, size, isAllowed) => {
    const { metadata } = await create(ATOMIC_CLUSTER, { spec: { storage: { size: from } } });
    const change = api.patch(ATOMIC_CLUSTER, metadata, { body: { spec: { storage: { size } } } });
    expect(await isAccepted(change)).toBe(isAllowed);
  });
});

describe('a new object', () => {
  it.each([
    { type: ATOMIC_CLUSTER, spec: {} },
    { type: ATOMIC_CLUSTER_RECOVERY, spec: { clusterName: 'counters' } },
  ])('of kind $type.kind reports that it has not been observed', async ({ type, spec }) => {
    expect(await create(type, { spec })).toMatchObject({ status: { observedGeneration: 0 } });
  });
});
