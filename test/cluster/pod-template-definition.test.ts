// Tests the CRD's rules for pod overrides and image digests on a real API server.
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import type { V1CustomResourceDefinition } from '@kubernetes/client-node';
import { ATOMIC_CLUSTER } from '../../operator/api/atomic-cluster.ts';
import { customResourceDefinitions } from '../../scripts/crds/crd.ts';
import { eventually } from '../../scripts/local-kubernetes/wait.ts';
import type { ApiClient } from '../../operator/controller/api-client.ts';
import { apiVersionOf, pathOf, type Json } from '../../operator/controller/kubernetes-object.ts';
import type { AtomicClusterObject } from '../../operator/observation/kubernetes-objects.ts';
import {
  ALLOWED_OVERRIDES,
  REJECTED_AT_ADMISSION,
  REJECTED_BY_OPERATOR,
  UNKNOWN_FIELDS,
} from '../support/operator/overrides.ts';
import { BareApiServer } from './support/bare-api-server.ts';

const MINUTES = 60_000;

let server: BareApiServer;
let api: ApiClient;
let clusters = 0;

beforeAll(async () => {
  server = await BareApiServer.start({ controllers: false });
  api = server.connect();
}, 20 * MINUTES);

afterAll(async () => {
  await server[Symbol.asyncDispose]();
});

function create(spec: object): Promise<AtomicClusterObject> {
  const metadata = { namespace: 'default', name: `counters${String(++clusters)}` };
  return api.create<AtomicClusterObject>(ATOMIC_CLUSTER, { metadata, spec });
}

describe('pod overrides', () => {
  it('are stored unchanged if they are allowed', async () => {
    expect((await create(ALLOWED_OVERRIDES)).spec).toMatchObject(ALLOWED_OVERRIDES);
  });

  it('keep a null, which is part of the hash that decides about restarts', async () => {
    const pod = { tolerations: [{ key: 'pool', operator: 'Exists', value: null }] };
    expect((await create({ pod })).spec).toMatchObject({ pod });
  });

  it.each(REJECTED_AT_ADMISSION)('are rejected with %s for %j', async (field, spec) => {
    await expect(create(spec)).rejects.toThrow(field);
  });

  it.each([
    ...UNKNOWN_FIELDS,
    ['spec.pod.affinity.nodeAfinity', { pod: { affinity: { nodeAfinity: {} } } }],
    ['spec.pod.tolerations[0].efect', { pod: { tolerations: [{ efect: 'NoSchedule' }] } }],
  ])(
    "are rejected for the unknown field %s under kubectl's strict validation",
    async (field, spec) => {
      const type = { apiVersion: apiVersionOf(ATOMIC_CLUSTER), kind: ATOMIC_CLUSTER.kind };
      const request = api.request({
        method: 'POST',
        path: `${pathOf(ATOMIC_CLUSTER, 'default')}?fieldValidation=Strict`,
        body: { ...type, metadata: { name: 'strict' }, spec },
      });
      await expect(request).rejects.toThrow(`unknown field "${field}"`);
    },
  );

  it.each(REJECTED_BY_OPERATOR)('keep %s for the operator to reject', async (_, spec) => {
    expect((await create(spec)).spec).toMatchObject({ ...spec });
  });
});

// Before version 1.33, Kubernetes checks the unchanged spec when the status is updated.
it('updates the status of a cluster whose overrides only an earlier CRD admits', async () => {
  const path = `/apis/apiextensions.k8s.io/v1/customresourcedefinitions/atomicclusters.atomicraft.dev`;
  const install = async (schema: object | undefined) => {
    const stored = await api.request<Json<V1CustomResourceDefinition>>({ method: 'GET', path });
    const versions = stored.spec.versions.map((version) => ({ ...version, schema }));
    await api.request({
      method: 'PUT',
      path,
      body: { ...stored, spec: { ...stored.spec, versions } },
    });
  };
  const containers = [
    { name: 'agent', livenessProbe: { tcpSocket: { host: 'localhost', port: 1 } } },
  ];
  const volumes = [{ name: 'scratch' }, { name: 'other', projected: { sources: [{}] } }];
  const spec = { podTemplate: { spec: { containers, volumes, dnsPolicy: 'Default' } } };
  const tryCreate = () => create(spec).catch(() => undefined);

  await install({
    openAPIV3Schema: { type: 'object', 'x-kubernetes-preserve-unknown-fields': true },
  });
  let stored: AtomicClusterObject | undefined;
  await eventually('it is admitted', async () => (stored = await tryCreate()) !== undefined);
  await install(customResourceDefinitions()[0]?.spec.versions[0]?.schema);
  await eventually('it is rejected', async () => (await tryCreate()) === undefined);

  const metadata = stored?.metadata ?? { name: '' };
  const body = { status: { replicas: 3 } };
  const updated = await api.patch(ATOMIC_CLUSTER, metadata, { body, subresource: 'status' });
  expect(updated).toMatchObject(body);
});

describe('an image digest', () => {
  const image = (digit: string) => ({ digest: `sha256:${digit.repeat(64)}` });

  it('must change together with the version', async () => {
    const { metadata } = await create({ version: '1', image: image('a') });
    const change = (spec: object) => api.patch(ATOMIC_CLUSTER, metadata, { body: { spec } });
    await expect(change({ version: '2' })).rejects.toThrow('change or remove image.digest too');
    await change({ version: '2', image: image('b') });
    await change({ version: '3', image: { digest: null } });
  });
});
