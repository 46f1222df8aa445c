// The operator against a real API server, its admission policies and the garbage collector. No pod runs.
import { afterAll, beforeAll, expect, it, jest } from '@jest/globals';
import { randomUUID } from 'node:crypto';
import { ATOMIC_CLUSTER } from '../../operator/api/atomic-cluster.ts';
import { conditionOf } from '../../operator/api/conditions/condition.ts';
import { ANNOTATIONS, LABELS } from '../../operator/api/names.ts';
import type { ApiClient } from '../../operator/controller/api-client.ts';
import { systemClock } from '../../operator/controller/clock.ts';
import type { ResourceType } from '../../operator/controller/kubernetes-object.ts';
import type { AtomicClusterObject } from '../../operator/observation/kubernetes-objects.ts';
import { ownClaimAnnotations } from '../../operator/resources/custom-metadata.ts';
import * as types from '../../operator/resources/resource-types.ts';
import { textIn } from '../../operator/resources/secret-content.ts';
import { eventually } from '../../scripts/local-kubernetes/wait.ts';
import { BareApiServer } from '../cluster/support/bare-api-server.ts';
import { LABEL_MISSING, labelPolicy } from '../cluster/support/label-policy.ts';
import { FakeMembers } from '../support/operator/fake-members.ts';
import { RunningOperator } from '../support/operator/running-operator.ts';

const MINUTES = 60_000;
const NAMESPACES = { group: '', version: 'v1', plural: 'namespaces', kind: 'Namespace' };

jest.setTimeout(5 * MINUTES);

let server: BareApiServer;
let api: ApiClient;
let operator: RunningOperator;

beforeAll(async () => {
  server = await BareApiServer.start({ moreControllers: ['job-controller'] });
  api = server.connect();
  operator = new RunningOperator({ api, clock: systemClock, connect: new FakeMembers().connect });
}, 20 * MINUTES);

afterAll(async () => {
  await operator.stop();
  await server[Symbol.asyncDispose]();
});

/** The cluster `c` in a namespace of its own. */
async function inNamespace(namespace: string) {
  await api.create(NAMESPACES, { metadata: { name: namespace } });
  const key = (name = 'c') => ({ namespace, name });
  const get = (type: ResourceType, name?: string) => api.get(type, key(name));
  return {
    key,
    get,
    create: (spec: object, name?: string) =>
      api.create(ATOMIC_CLUSTER, { metadata: key(name), spec }),
    patch: (body: object) => api.patch(ATOMIC_CLUSTER, key(), { body }),
    has: (type: ResourceType, name = 'c', exists = true) =>
      eventually(`${type.kind} ${name} exists: ${String(exists)}`, async () => {
        return ((await get(type, name)) !== undefined) === exists;
      }),
    stalls: (text: string) =>
      eventually(`the cluster stalls with: ${text}`, async () => {
        const cluster = await api.get<AtomicClusterObject>(ATOMIC_CLUSTER, key());
        return conditionOf(cluster?.status, 'Stalled')?.message.includes(text) === true;
      }),
  };
}

it.concurrent('passes a policy that requires a label, and changes that label later', async () => {
  const namespace = 'policy';
  const { key, create, patch, has, stalls } = await inNamespace(namespace);
  const [policy, binding] = labelPolicy(namespace);
  await api.create(types.ADMISSION_POLICIES, policy);
  await api.create(types.ADMISSION_POLICY_BINDINGS, binding);
  const probe = { metadata: { ...key('probe'), labels: { [LABELS.cluster]: 'c' } } };
  await eventually('the policy applies', () =>
    api.create(types.CONFIG_MAPS, probe, { dryRun: true }).then(
      () => false,
      () => true,
    ),
  );
  await create({ tls: {} });
  await stalls(LABEL_MISSING);
  await patch({ spec: { commonMetadata: { labels: { team: 'a', unit: 'a' } } } });
  await has(types.PODS, 'c-0');

  await patch({ spec: { commonMetadata: { labels: { team: 'b', unit: null } } } });
  const kinds = [types.SERVICES, types.STATEFUL_SETS, types.CLAIMS, types.SECRETS];
  await eventually('all objects have the new labels', async () => {
    const lists = await Promise.all(kinds.map((type) => api.list(type, { namespace })));
    const labels = lists.flatMap(({ items }) => items.map(({ metadata }) => metadata.labels));
    return labels.every((one) => one?.['team'] === 'b' && !('unit' in one));
  });

  const backup = { destination: { s3: { url: 's3://bucket/daily' } } };
  await create({ backup, commonMetadata: { labels: { team: 'a' } } }, 'checked');
  await eventually("a Job's pod is admitted", async () => {
    const { items } = await api.list(types.PODS, { namespace, labelSelector: LABELS.job });
    return items.length > 0;
  });
});

it.concurrent('recreates a load balancer with its settings, and with a new class', async () => {
  const { key, get, create, patch, has, stalls } = await inNamespace('balancer');
  const service = {
    type: 'LoadBalancer',
    loadBalancerSourceRanges: ['10.20.0.0/16'],
    loadBalancerClass: 'example.com/inner',
    externalTrafficPolicy: 'Local',
    internalTrafficPolicy: 'Local',
  };
  await create({ service });
  await has(types.SERVICES);
  const changed = { ...service, loadBalancerClass: 'example.com/outer' };
  await patch({ spec: { service: changed } });
  await stalls('loadBalancerClass');
  await api.delete(types.SERVICES, key());
  await has(types.SERVICES);
  expect(await get(types.SERVICES)).toMatchObject({ spec: changed });

  const unset = Object.fromEntries(Object.keys(service).map((field) => [field, null]));
  await patch({ spec: { service: unset } });
  await eventually('the Service is internal', async () => {
    return JSON.stringify(await get(types.SERVICES)).includes('"type":"ClusterIP"');
  });
});

it.concurrent.each(['Background', 'Foreground'] as const)(
  'keeps the passwords and the CA exactly as long as the claims, with deletions in the %s',
  async (propagationPolicy) => {
    const namespace = propagationPolicy.toLowerCase();
    const { key, get, create, patch, has, stalls } = await inNamespace(namespace);
    const [claim, state] = ['data-c-0', 'c-users-state'];
    const credentials = async () => [
      textIn(await get(types.SECRETS, state), 'passwords.json'),
      textIn(await get(types.SECRETS, 'c-issued-tls'), 'ca.crt'),
    ];
    const isOwnedBy = (type: ResourceType, name: string, kinds: string) =>
      eventually(`${name} is owned by ${kinds}`, async () => {
        const { ownerReferences = [] } = (await get(type, name))?.metadata ?? {};
        return ownerReferences.map(({ kind }) => kind).join() === kinds;
      });
    const deleteCluster = async () => {
      await api.delete(ATOMIC_CLUSTER, key(), { propagationPolicy });
      for (const type of [ATOMIC_CLUSTER, types.STATEFUL_SETS]) await has(type, 'c', false);
    };
    await create({ tls: {} });
    await isOwnedBy(types.SECRETS, state, 'AtomicCluster,PersistentVolumeClaim');
    const before = await credentials();
    expect(before).toEqual([expect.stringContaining('default'), expect.stringContaining('BEGIN')]);
    // The operator marks a claim in this way once a group runs on it.
    const [clusterId, uid = ''] = [randomUUID(), (await get(types.CLAIMS, claim))?.metadata.uid];
    const annotations = ownClaimAnnotations({ namespace, uid }, clusterId);
    await api.patch(types.CLAIMS, key(claim), { body: { metadata: { annotations } } });

    await deleteCluster();
    await create({ tls: {}, storage: { retention: { whenDeleted: 'Delete' } } });
    await stalls(`${ANNOTATIONS.adoptClusterId}=${clusterId}`);
    await isOwnedBy(types.SECRETS, state, 'PersistentVolumeClaim');
    await patch({ metadata: { annotations: { [ANNOTATIONS.adoptClusterId]: clusterId } } });
    await has(types.STATEFUL_SETS);
    await isOwnedBy(types.CLAIMS, claim, 'AtomicCluster');
    expect(await credentials()).toEqual(before);

    await deleteCluster();
    for (const name of [state, 'c-issued-ca']) await has(types.SECRETS, name, false);
  },
);
