import { quorumOf } from '../../api/cluster/voters.ts';
import { voterOf } from '../../observation/group/membership.ts';
import type { Observed, PodView } from '../../observation/observed.ts';
import { podName } from '../../api/names.ts';
import { movablePods, restartObstacle } from '../../observation/pods/restarts.ts';
import { explained, finding, type Finding } from './finding.ts';

/** What can fail together. Each is also the name of the pod's field that identifies it. */
type Domain = 'node' | 'zone';

/** Finds a required spread that is not met, and a node or zone whose failure would break the quorum. */
export function spread(observed: Observed): readonly Finding[] {
  const voters = observed.group?.voters.length;
  if (voters === undefined) return [];
  const shared = observed.hostSpreadDeferred === true ? sharedNodeText(observed) : undefined;
  if (shared !== undefined) return [explained('SpreadUnsatisfied', shared)];
  const unschedulable = observed.pods.find(({ violatesSpread }) => violatesSpread);
  if (unschedulable === undefined) return domainFailure(observed, voters);
  const pod = podName(observed.name, unschedulable.ordinal);
  return [finding('SpreadUnschedulable', `no node satisfies spec.disruption.spread for ${pod}`)];
}

function domainFailure(observed: Observed, voters: number): readonly Finding[] {
  const tolerated = voters - quorumOf(voters);
  // Such a group tolerates no failure, wherever its members run.
  if (tolerated === 0) return [];
  const failure = (domain: Domain, { place, names }: Crowd): string =>
    `${marginText(observed, quorumOf(voters))}. The failure of ${domain} ${place} would break ` +
    `the quorum, because it runs ${names}`;
  const node = crowdOf(observed, 'node', tolerated);
  if (node !== undefined)
    return [finding('OneNode', failure('node', node), { remedy: nodeRemedy(observed) })];
  const zone = crowdOf(observed, 'zone', tolerated);
  const isAccepted =
    observed.isSingleZone === true || observed.spec.disruption.spread.zones === 'Ignored';
  return zone === undefined || isAccepted ? [] : [finding('OneZone', failure('zone', zone))];
}

/** Describes how many nodes and zones may be lost, whichever they are. */
function marginText(observed: Observed, quorum: number): string {
  const pods = observed.pods.filter(
    ({ ordinal, node }) => node !== undefined && voterOf(observed, ordinal)?.participating,
  );
  const count = (domain: Domain): string => {
    const losses = toleratedLosses(pods, domain, quorum);
    return `${losses} ${domain}${losses === 1 ? '' : 's'}`;
  };
  return pods.every(({ zone }) => zone !== undefined)
    ? `the cluster tolerates the failure of ${count('node')} or ${count('zone')}`
    : `the cluster tolerates the failure of ${count('node')} (the zones are not known)`;
}

function toleratedLosses(pods: readonly PodView[], domain: Domain, quorum: number): number {
  const places = [...new Set(pods.map((pod) => pod[domain]))];
  const sizes = places.map((place) => pods.filter((pod) => pod[domain] === place).length);
  let left = pods.length;
  let losses = 0;
  for (const size of sizes.sort((a, b) => b - a)) {
    left -= size;
    if (left >= quorum) losses++;
  }
  return losses;
}

/** Returns how an administrator can separate the members that share a node. */
function moveRemedy({ pods }: Observed): string {
  const steps = 'docs/guides/pods.md#moving-a-member';
  return pods.some(({ lacksOtherNode }) => lacksOtherNode)
    ? `add a node, because every node that suits the pods already runs a member. Then move a member (${steps})`
    : `move one member at a time to a node that has no member (${steps})`;
}

function nodeRemedy(observed: Observed): string {
  if (movablePods(observed).length === 0) return moveRemedy(observed);
  const obstacle = restartObstacle(observed);
  if (obstacle !== undefined) return `a node is free, but no member is moved while ${obstacle}`;
  return observed.status.moveAttempts === undefined
    ? 'a node is free, so the operator moves one of them once all members are healthy'
    : 'the operator has evicted a member to move it. If the member returns to that node, the ' +
        'operator retries at growing intervals. Check the resources and the zone of the free ' +
        'nodes';
}

/** Explains why `spread.hosts: Required` is deferred; undefined if no voters share a node. */
function sharedNodeText(observed: Observed): string | undefined {
  const shared = crowdOf(observed, 'node', 1);
  if (shared === undefined) return undefined;
  return (
    `spec.disruption.spread.hosts: Required is not applied, because ${shared.names} share ` +
    `node ${shared.place} and might not be scheduled again. Reduce spec.replicas, or ` +
    moveRemedy(observed)
  );
}

/** A node or zone, and the voters in it. */
type Crowd = { readonly place: string; readonly names: string };

/** Returns a node or zone with more than `most` voters. */
function crowdOf(observed: Observed, domain: Domain, most: number): Crowd | undefined {
  const pods = observed.pods.filter(({ ordinal }) => voterOf(observed, ordinal) !== undefined);
  for (const { [domain]: place } of pods) {
    const there = pods.filter((pod) => pod[domain] === place);
    if (place === undefined || there.length <= most) continue;
    return { place, names: there.map(({ ordinal }) => podName(observed.name, ordinal)).join(', ') };
  }
  return undefined;
}
