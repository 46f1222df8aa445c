import { describe, expect, it } from '@jest/globals';
import { mustDeferHostSpread } from '../../../../../operator/observation/template/host-spread.ts';
import type { ClusterObjects } from '../../../../../operator/observation/kubernetes-objects.ts';
import { HOST_LABEL, ZONE_LABEL } from '../../../../../operator/api/names.ts';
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
    claims: nodes.map((_, ordinal) => ({
      metadata: { name: `data-${nameOf(ordinal)}` },
      spec: { volumeName: String(ordinal) },
    })),
    volumes: undefined,
    nodes: undefined,
    nodesByName: undefined,
    ...more,
  };
}

/** Returns nodes such as `a1`, which is in zone `a`, and volumes that are bound to a zone, a node or nothing. */
function known(
  names: string,
  places: readonly string[] = ['', '', ''],
  taint = 'PreferNoSchedule',
) {
  const volumes = places.map((place, ordinal) => {
    const key = place.length === 1 ? ZONE_LABEL : 'topology.topolvm.io/node';
    const nodeSelectorTerms = [{ matchExpressions: [{ key, operator: 'In', values: [place] }] }];
    const spec = place === '' ? {} : { nodeAffinity: { required: { nodeSelectorTerms } } };
    return [String(ordinal), { metadata: { name: String(ordinal) }, spec }] as const;
  });
  const nodes = names.split(' ').map((name) => ({
    metadata: { name, labels: { [ZONE_LABEL]: name.charAt(0), 'topology.topolvm.io/node': name } },
    spec: { taints: name === 'c1' ? [{ key: 'idle', effect: taint }] : [] },
    status: { conditions: [{ type: 'Ready', status: 'True' }] },
  }));
  return { volumes: new Map(volumes), listNodes: () => nodes };
}

describe('hosts: Required', () => {
  const template = { spec: { containers: [], affinity: affinityOf('c', spec(REQUIRED)) ?? {} } };
  const applied = { statefulSet: { metadata: { name: 'c' }, spec: statefulSetSpec({ template }) } };
  const shared = ['a1', 'a1', 'b1'];
  const zonal = ['a', 'a', 'b'];
  const five = ['a1', 'a1', 'b1', 'b1', 'd1'];

  it.each<[string, ClusterObjects, boolean]>([
    ['applies to a new cluster', objects([], { statefulSet: undefined }), false],
    ['applies to voters on different nodes', objects(['a', 'b', 'c']), false],
    ['applies to voters that can move', objects(shared, known('a1 b1 c1')), false],
    ['applies if their zone has a free node', objects(shared, known('a1 a2 b1', zonal)), false],
    [
      'applies if each crowded zone has a free node',
      objects(five, known('a1 a2 b1 b2 d1', ['a', 'a', 'b', 'b', 'd'])),
      false,
    ],
    ['stays applied while a pod restarts', objects(['a', '', 'c'], applied), false],
    ['waits if nodes and volumes are unknown', objects(shared), true],
    ['waits for enough nodes', objects(shared, known('a1 b1')), true],
    [
      'waits if the free node is tainted',
      objects(shared, known('a1 b1 c1', undefined, 'NoSchedule')),
      true,
    ],
    ['waits if only another zone has a free node', objects(shared, known('a1 b1 c1', zonal)), true],
    [
      'waits if a volume is bound to its node',
      objects(shared, known('a1 b1 c1', ['', 'a1', ''])),
      true,
    ],
    [
      'waits if another voter may take the free node',
      objects(shared, known('a1 a2 b1', ['a', 'a', ''])),
      true,
    ],
    ['waits if two voters need the same node', objects(['a1', 'a1', 'a1'], known('a1 b1')), true],
    ['waits while a voter has no node', objects(['a', '', 'b']), true],
  ])('%s', (_, cluster, isDeferred) => {
    expect(mustDeferHostSpread(cluster, spec(REQUIRED))).toBe(isDeferred);
  });

  const rules = { requiredDuringSchedulingIgnoredDuringExecution: [{ topologyKey: 'rack' }] };

  it.each([
    { pod: { nodeSelector: { disk: 'ssd' } } },
    { pod: { affinity: { podAffinity: rules } } },
    { pod: { affinity: { podAntiAffinity: rules } } },
    { podTemplate: { spec: { nodeSelector: { [ZONE_LABEL]: 'a' } } } },
  ])('waits if %j may leave too few nodes', (restriction) => {
    const cluster = objects(shared, known('a1 b1 c1'));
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
