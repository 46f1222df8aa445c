import { describe, expect, it } from '@jest/globals';
import { mustDeferHostSpread } from '../../../../../operator/observation/template/host-spread.ts';
import type { ClusterObjects } from '../../../../../operator/observation/kubernetes-objects.ts';
import { HOST_LABEL } from '../../../../../operator/api/names.ts';
import { affinityOf } from '../../../../../operator/resources/spread.ts';
import { statefulSetSpec } from '../../../../support/kubernetes/fixtures.ts';
import { spec } from '../../../../support/operator/observed.ts';

const REQUIRED = { disruption: { spread: { hosts: 'Required' } } };

/** Returns a cluster with a voter on each of `nodes`; an empty name stands for no node. */
function objects(nodes: readonly string[], more: Partial<ClusterObjects> = {}): ClusterObjects {
  const nameOf = (ordinal: number) => `c-${String(ordinal)}`;
  const voter = { role: 'Follower', state: 'Participating', votes: true } as const;
  const members = nodes.map((_, ordinal) => ({ ...voter, name: nameOf(ordinal) }));
  return {
    cluster: { metadata: { name: 'c' }, status: { members } },
    statefulSet: { metadata: { name: 'c' } },
    pods: nodes.map((nodeName, ordinal) => ({
      metadata: { name: nameOf(ordinal) },
      spec: { containers: [], ...(nodeName !== '' && { nodeName }) },
    })),
    claims: [{ metadata: { name: 'data-c-0' }, spec: { volumeName: 'v' } }],
    volumes: undefined,
    nodes: undefined,
    nodesByName: undefined,
    ...more,
  };
}

function known(nodes: number, key: string): Partial<ClusterObjects> {
  const nodeSelectorTerms = [{ matchExpressions: [{ key, operator: 'In' }] }];
  const volume = {
    metadata: { name: 'v' },
    spec: { nodeAffinity: { required: { nodeSelectorTerms } } },
  };
  const listNodes = () => Array.from({ length: nodes }, () => ({ metadata: { name: 'n' } }));
  return { volumes: new Map([['v', volume]]), listNodes };
}

describe('hosts: Required', () => {
  const template = { spec: { containers: [], affinity: affinityOf('c', spec(REQUIRED)) ?? {} } };
  const applied = { statefulSet: { metadata: { name: 'c' }, spec: statefulSetSpec({ template }) } };
  const shared = ['a', 'a', 'b'];

  it.each<[string, ClusterObjects, boolean]>([
    ['applies to a new cluster', objects([], { statefulSet: undefined }), false],
    ['applies to voters on different nodes', objects(['a', 'b', 'c']), false],
    ['applies to voters that can move', objects(shared, known(3, 'zone')), false],
    ['stays applied while a pod restarts', objects(['a', '', 'c'], applied), false],
    ['waits if nodes and volumes are unknown', objects(shared), true],
    ['waits for enough nodes', objects(shared, known(2, 'zone')), true],
    ['waits if a volume is bound to its node', objects(shared, known(3, HOST_LABEL)), true],
    ['waits while a voter has no node', objects(['a', '', 'b']), true],
  ])('%s', (_, cluster, isDeferred) => {
    expect(mustDeferHostSpread(cluster, spec(REQUIRED))).toBe(isDeferred);
  });

  it.each([
    { pod: { nodeSelector: { disk: 'ssd' } } },
    { pod: { affinity: { nodeAffinity: {} } } },
    { podTemplate: { spec: { nodeSelector: { disk: 'ssd' } } } },
  ])('waits if %j may leave too few nodes', (restriction) => {
    const cluster = objects(shared, known(3, 'zone'));
    expect(mustDeferHostSpread(cluster, spec({ ...REQUIRED, ...restriction }))).toBe(true);
  });

  it("adds to the user's affinity", () => {
    const own = { topologyKey: 'rack' };
    const affinity = (...terms: readonly unknown[]) => ({
      nodeAffinity: { any: 1 },
      podAntiAffinity: { requiredDuringSchedulingIgnoredDuringExecution: terms, preferred: [own] },
    });
    expect(affinityOf('c', spec({ ...REQUIRED, pod: { affinity: affinity(own) } }))).toEqual(
      affinity(own, expect.objectContaining({ topologyKey: HOST_LABEL })),
    );
  });
});
