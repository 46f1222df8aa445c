import type { AtomicClusterSpec } from '../../api/cluster/cluster-spec.ts';
import { ordinalOf, ZONE_LABEL } from '../../api/names.ts';
import { requiresOwnNode } from '../../resources/spread.ts';
import { podTemplate } from '../../resources/stateful-set.ts';
import type { ClusterObjects, NodeObject, PodSpec } from '../kubernetes-objects.ts';
import { fitsNode, portableVolumeOf } from '../node-fit.ts';

const REQUIRED = 'requiredDuringSchedulingIgnoredDuringExecution';

/** A voter's present node, if it has one, and the nodes on which its next pod could run. */
type Voter = { readonly node: string | undefined; readonly fitting: ReadonlySet<string> };

/**
 * Returns whether `spread.hosts: Required` must wait before it enters the pod template. Of the
 * voters that share a node, only one could be scheduled again, so a few restarts would cost the
 * quorum. The rule is applied once the voters run on different nodes or are free to move there.
 */
export function mustDeferHostSpread(objects: ClusterObjects, spec: AtomicClusterSpec): boolean {
  if (spec.disruption.spread.hosts !== 'Required' || isApplied(objects)) return false;
  const names = (objects.cluster.status?.members ?? []).flatMap((one) =>
    one.votes ? one.name : [],
  );
  const nodeOf = (name: string): string | undefined =>
    objects.pods.find(({ metadata }) => metadata.name === name)?.spec?.nodeName;
  // A voter without a node may return to the node of another voter.
  const areApart = new Set(names.flatMap((name) => nodeOf(name) ?? [])).size === names.length;
  if (names.length <= 1 || areApart) return false;
  // Neither the image nor the namespace affects where a pod can run.
  const { spec: pod } = podTemplate({
    ...objects.cluster.metadata,
    namespace: '',
    spec,
    image: '',
  });
  if (dependsOnOtherPods(pod)) return true;
  const nodes = candidateNodes(objects, spec);
  const voters = names.map((name) => {
    const volume = portableVolumeOf(objects, name);
    const fitting = nodes.filter((node) => volume !== undefined && fitsNode(node, pod, volume));
    return { node: nodeOf(name), fitting: new Set(fitting.map(({ metadata }) => metadata.name)) };
  });
  const used = memberNodes(objects);
  return !voters.every((voter) => getsOwnNode(voter, voters, used));
}

/**
 * The scheduler places one pod at a time and does not plan ahead. A voter that must move therefore
 * needs a node even if every voter that competes for the same free nodes has chosen first.
 */
function getsOwnNode(voter: Voter, voters: readonly Voter[], used: ReadonlySet<string>): boolean {
  const isAlone = voters.every((other) => other === voter || other.node !== voter.node);
  if (isAlone && voter.node !== undefined) return true;
  const free = voter.fitting.difference(used);
  const rivals = voters.filter(({ fitting }) => !fitting.isDisjointFrom(free));
  const held = voter.fitting.intersection(new Set(rivals.map(({ node }) => node)));
  return free.size > 0 && free.size + held.size >= rivals.length;
}

/** The operator does not see the pods of other workloads. One anti-affinity term is its own. */
function dependsOnOtherPods({ affinity }: PodSpec): boolean {
  const { podAffinity, podAntiAffinity } = affinity ?? {};
  return [podAffinity, podAntiAffinity].flatMap((rules) => rules?.[REQUIRED] ?? []).length > 1;
}

/** Empty if unknown: only an operator that watches all namespaces may read nodes and volumes. */
function candidateNodes(
  { listNodes }: ClusterObjects,
  { disruption }: AtomicClusterSpec,
): readonly NodeObject[] {
  const needsZone = disruption.spread.zones === 'Required';
  return (listNodes?.() ?? [])
    .filter(({ metadata }) => !needsZone || metadata.labels?.[ZONE_LABEL] !== undefined)
    .map((node) => {
      const taints = (node.spec?.taints ?? []).filter(
        ({ effect }) => effect !== 'PreferNoSchedule',
      );
      return { ...node, spec: { ...node.spec, taints } };
    });
}

function memberNodes({ cluster, pods }: ClusterObjects): ReadonlySet<string> {
  const members = pods.filter(
    ({ metadata }) => ordinalOf(cluster.metadata.name, metadata.name) !== undefined,
  );
  return new Set(members.flatMap(({ spec }) => spec?.nodeName ?? []));
}

/** Returns the spec that the pod template is built from while the rule is deferred. */
export function withPreferredHosts(spec: AtomicClusterSpec): AtomicClusterSpec {
  const { disruption } = spec;
  const spread = { ...disruption.spread, hosts: 'Preferred' } as const;
  return { ...spec, disruption: { ...disruption, spread } };
}

function isApplied({ cluster, statefulSet, pods }: ClusterObjects): boolean {
  const specs = statefulSet ? [statefulSet.spec?.template.spec] : pods.map(({ spec }) => spec);
  return specs.some((spec) => requiresOwnNode(cluster.metadata.name, spec?.affinity));
}
