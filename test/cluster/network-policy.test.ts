// Tests spec.networkPolicy and the NetworkPolicies rendered from it on a real API server. Nothing
// enforces the policies here.
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { ATOMIC_CLUSTER } from '../../operator/api/atomic-cluster.ts';
import type { AtomicClusterSpec } from '../../operator/api/cluster/cluster-spec.ts';
import type { ApiClient } from '../../operator/controller/api-client.ts';
import type { KubernetesObject } from '../../operator/controller/kubernetes-object.ts';
import { networkPolicy } from '../../operator/resources/protection.ts';
import { NETWORK_POLICIES } from '../../operator/resources/resource-types.ts';
import { BareApiServer } from './support/bare-api-server.ts';

const MINUTES = 60_000;
const NAMESPACE = 'default';
const APPLICATION = { podSelector: { matchLabels: { app: 'shop' } } };
const PROMETHEUS = {
  namespaceSelector: { matchExpressions: [{ key: 'team', operator: 'In', values: ['sre'] }] },
};
const OFFICE = { ipBlock: { cidr: '10.1.0.0/16', except: ['10.1.2.0/24'] } };
const ALL_PORTS = [8100, 8200].map((port) => ({ port, protocol: 'TCP' }));
const OWN_SOURCES = [
  { podSelector: { matchLabels: { 'atomicraft.dev/cluster': expect.any(String) } } },
  {
    namespaceSelector: { matchLabels: { 'kubernetes.io/metadata.name': 'operators' } },
    podSelector: { matchLabels: expect.any(Object) },
  },
];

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

/** Creates a cluster and its NetworkPolicy; returns the ingress rules that the API server stored. */
async function ingressOf(settings: object): Promise<unknown> {
  const key = { namespace: NAMESPACE, name: `c${String(++clusters)}` };
  const cluster = { metadata: key, spec: { networkPolicy: settings } };
  const { metadata, spec } = await api.create<KubernetesObject & { spec: AtomicClusterSpec }>(
    ATOMIC_CLUSTER,
    cluster as KubernetesObject & { spec: AtomicClusterSpec },
  );
  const owner = {
    apiVersion: 'atomicraft.dev/v1alpha1',
    kind: 'AtomicCluster',
    name: key.name,
    uid: metadata.uid ?? '',
  };
  const policy = networkPolicy({ ...key, spec }, owner, 'operators');
  return (await api.create<typeof policy>(NETWORK_POLICIES, policy)).spec?.ingress;
}

describe('the NetworkPolicy', () => {
  it('allows all sources if it is enabled without a list', async () => {
    expect(await ingressOf({ enabled: true })).toEqual([{ ports: ALL_PORTS }]);
  });

  it('allows only the cluster and the operator if the lists are empty', async () => {
    expect(await ingressOf({ allowedSources: [], metricsSources: [] })).toEqual([
      { from: OWN_SOURCES, ports: ALL_PORTS },
    ]);
  });

  it('allows the listed sources, and metrics sources only on the HTTP port', async () => {
    const allowedSources = [APPLICATION, OFFICE, { ipBlock: { cidr: 'fd00::/64' } }];
    expect(await ingressOf({ allowedSources, metricsSources: [PROMETHEUS] })).toEqual([
      { from: [...OWN_SOURCES, ...allowedSources], ports: ALL_PORTS },
      { from: [PROMETHEUS], ports: [{ port: 8200, protocol: 'TCP' }] },
    ]);
  });
});

describe('the API server', () => {
  const noValues = { podSelector: { matchExpressions: [{ key: 'app', operator: 'In' }] } };

  it.each([
    ['an empty source', { allowedSources: [{}] }, 'a source needs either'],
    ['addresses with pods', { allowedSources: [{ ...OFFICE, ...APPLICATION }] }, 'either'],
    ['an address without a prefix', { allowedSources: [{ ipBlock: { cidr: '::1' } }] }, 'cidr'],
    ['In without values', { allowedSources: [noValues] }, 'require values'],
    ['sources without a policy', { enabled: false, allowedSources: [] }, 'no effect'],
    ['metrics sources in an open policy', { enabled: true, metricsSources: [] }, 'is set'],
    ['only metrics sources', { metricsSources: [PROMETHEUS] }, 'unless allowedSources is set'],
  ])('rejects %s', async (_name, settings, message) => {
    await expect(ingressOf(settings)).rejects.toThrow(message);
  });
});
