import { describe, expect, it } from '@jest/globals';
import { services } from '../../../../operator/resources/services.ts';
import type { Transport } from '../../../../operator/resources/tls.ts';
import { spec } from '../../../support/operator/observed.ts';

const owner = { apiVersion: 'atomicraft.dev/v1alpha1', kind: 'AtomicCluster', name: 'c', uid: 'u' };

function servicesOf(input: object = {}, lineage?: string, transport: Transport = 'plaintext') {
  const cluster = {
    namespace: 'demo',
    name: 'c',
    spec: spec(input),
    exposesResp: spec(input).resp.enabled,
  };
  const objects = services(cluster, { members: 2, owner, lineage, transport });
  return new Map(objects.map((object) => [object.metadata.name, object]));
}

const OF_CLUSTER = {
  'app.kubernetes.io/name': 'atomicraft',
  'app.kubernetes.io/instance': 'c',
  'atomicraft.dev/cluster': 'c',
};

describe('the Services of a cluster', () => {
  it('are one for each member and three more, all owned by it', () => {
    const all = servicesOf();
    expect([...all.keys()].sort()).toEqual(['c', 'c-0', 'c-1', 'c-leader', 'c-peer']);
    for (const { metadata } of all.values()) {
      expect(metadata.namespace).toBe('demo');
      expect(metadata.ownerReferences).toEqual([owner]);
    }
  });

  it.each([
    ['c', {}],
    ['c-peer', {}],
    ['c-leader', { 'atomicraft.dev/role': 'leader' }],
    ['c-1', { 'statefulset.kubernetes.io/pod-name': 'c-1' }],
  ])('select by labels that pods have: %s', (name, more) => {
    expect(servicesOf().get(name)?.spec['selector']).toEqual({ ...OF_CLUSTER, ...more });
  });

  it.each(['c', 'c-leader'])(
    'route clients only to the active lineage once there is more than one: %s',
    (name) => {
      const selector = servicesOf({}, 'abc').get(name)?.spec['selector'];
      expect(selector).toMatchObject({ ...OF_CLUSTER, 'atomicraft.dev/lineage': 'abc' });
      expect(servicesOf({}, 'abc').get('c-peer')?.spec['selector']).toEqual(OF_CLUSTER);
    },
  );

  it('route clients only to ready pods, and peers to all pods', () => {
    const early = [...servicesOf()].filter(
      ([, { spec: of }]) => of['publishNotReadyAddresses'] === true,
    );
    expect(early.map(([name]) => name).sort()).toEqual(['c-0', 'c-1', 'c-peer']);
  });

  it('apply the type and annotations of the spec only to the client Service', () => {
    const service = { type: 'LoadBalancer', annotations: { pool: 'inner' } };
    for (const [name, { metadata, spec: of }] of servicesOf({ service })) {
      const isForClients = name === 'c';
      expect(of['type']).toBe(isForClients ? 'LoadBalancer' : 'ClusterIP');
      expect(metadata.annotations).toEqual(isForClients ? { pool: 'inner' } : undefined);
    }
  });

  it.each([
    ['plaintext', 'kubernetes.io/h2c'],
    ['tls', 'tls'],
    ['mixed', 'tcp'],
  ] as const)('declare the protocol of %s members as %s', (transport, appProtocol) => {
    for (const service of servicesOf({}, undefined, transport).values()) {
      expect(service.spec['ports']).toContainEqual(
        expect.objectContaining({ name: 'grpc', appProtocol }),
      );
    }
  });

  it.each([
    ['plaintext', 'tcp'],
    ['tls', 'tls'],
    ['mixed', 'tcp'],
  ] as const)(
    'target the Redis protocol port of %s members by name, as %s',
    (transport, appProtocol) => {
      const service = servicesOf({ resp: { enabled: true } }, undefined, transport).get('c');
      const port = { name: 'resp', port: 6379, targetPort: 'resp', protocol: 'TCP', appProtocol };
      expect(service?.spec['ports']).toEqual([expect.objectContaining({ name: 'grpc' }), port]);
    },
  );

  it('apply the source ranges, class and traffic policies only to the client Service', () => {
    const service = {
      type: 'LoadBalancer',
      loadBalancerSourceRanges: ['10.0.0.0/8', 'fd00::/8'],
      loadBalancerClass: 'example.com/inner',
      externalTrafficPolicy: 'Local',
      internalTrafficPolicy: 'Local',
      trafficDistribution: 'PreferSameZone',
    };
    expect(servicesOf({ service }).get('c')?.spec).toMatchObject(service);
    const others = (input: object) => [...servicesOf(input)].filter(([name]) => name !== 'c');
    expect(others({ service })).toEqual(others({}));
  });

  it('all have the IP family policy of the spec', () => {
    const all = servicesOf({ service: { ipFamilyPolicy: 'PreferDualStack' } });
    for (const service of all.values())
      expect(service.spec['ipFamilyPolicy']).toBe('PreferDualStack');
  });

  it('expose metrics only on the headless Service', () => {
    const http = [...servicesOf()].filter(([, { spec: of }]) =>
      JSON.stringify(of).includes('"http"'),
    );
    expect(http.map(([name]) => name)).toEqual(['c-peer']);
  });
});
