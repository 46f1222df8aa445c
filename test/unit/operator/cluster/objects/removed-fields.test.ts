import { describe, expect, it } from '@jest/globals';
import { atomicClusterSpecSchema } from '../../../../../operator/api/cluster/cluster-spec.ts';
import { ensureObject } from '../../../../../operator/cluster/objects/ownership.ts';
import type {
  KubernetesObject,
  ResourceType,
} from '../../../../../operator/controller/kubernetes-object.ts';
import { LABELS } from '../../../../../operator/api/names.ts';
import { networkPolicy } from '../../../../../operator/resources/protection.ts';
import { NETWORK_POLICIES, SERVICES } from '../../../../../operator/resources/resource-types.ts';
import { services } from '../../../../../operator/resources/services.ts';
import { FakeClock } from '../../../../support/kubernetes/fake-clock.ts';
import { FakeKubernetes } from '../../../../support/operator/fake-kubernetes.ts';

const CLUSTER = { namespace: 'demo', name: 'c0' };
const owner = {
  apiVersion: 'atomicraft.dev/v1alpha1',
  kind: 'AtomicCluster',
  name: CLUSTER.name,
  uid: 'mine',
  controller: true,
};

const clusterOf = (spec: object) => ({ ...CLUSTER, spec: atomicClusterSpecSchema.parse(spec) });

const servicesOf = (spec: object, lineage?: string) =>
  services(clusterOf(spec), { members: 1, owner, lineage, transport: 'plaintext' });

const policyOf = (settings: object) => [
  networkPolicy(clusterOf({ networkPolicy: settings }), owner, 'system'),
];

type Change = {
  readonly name: string;
  readonly type: ResourceType;
  readonly before: readonly KubernetesObject[];
  readonly after: readonly KubernetesObject[];
  readonly removed: string;
};

const CHANGES: Change[] = [
  {
    name: 'an annotation of the client Service',
    type: SERVICES,
    before: servicesOf({ service: { annotations: { team: 'storage' } } }),
    after: servicesOf({}),
    removed: 'storage',
  },
  {
    name: 'the lineage in Service selectors, after the first recovery is rolled back',
    type: SERVICES,
    before: servicesOf({}, 'new'),
    after: servicesOf({}),
    removed: LABELS.lineage,
  },
  {
    name: 'the allowed sources',
    type: NETWORK_POLICIES,
    before: policyOf({ allowedSources: [] }),
    after: policyOf({ enabled: true }),
    removed: '"from"',
  },
];

describe('an update', () => {
  it.each(CHANGES)('removes $name', async ({ type, before, after, removed }) => {
    const { api } = new FakeKubernetes(new FakeClock());
    const ensure = async (objects: readonly KubernetesObject[]): Promise<string> => {
      for (const object of objects) await ensureObject({ type, object }, undefined, { api, owner });
      return JSON.stringify(api.peekAll(type));
    };
    expect(await ensure(before)).toContain(removed);
    expect(await ensure(after)).not.toContain(removed);
  });
});
