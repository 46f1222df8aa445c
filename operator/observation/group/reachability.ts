// A pod is ready only while its server has a leader. The kubelet probes it without the operator's
// network and secret, so readiness tells a lost quorum from members that the operator cannot reach.
import { authSecretName, podName, PORTS } from '../../api/names.ts';
import { hasNetworkPolicy, INGRESS_REMEDY } from '../../api/cluster/network-policy.ts';
import { quorumOf } from '../../api/cluster/voters.ts';
import { supersedes } from '../../../common/model/lineage-path.ts';
import type { Observed, PodView } from '../observed.ts';
import { recordedVoters } from './membership.ts';

type Members = Pick<Observed, 'name' | 'pods' | 'status' | 'group'>;

/** Returns whether Kubernetes reports a majority of the voters as ready. */
export function isMajorityReady(observed: Members): boolean {
  const recorded = recordedVoters(observed);
  const voters = recorded.length > 0 ? recorded : observed.pods.map(({ ordinal }) => ordinal);
  const ready = readyPods(observed).filter(({ ordinal }) => voters.includes(ordinal));
  return ready.length >= quorumOf(voters.length);
}

/** Members of a replaced lineage can be ready under a leader of their own. */
function readyPods({ pods, status }: Members): readonly PodView[] {
  const active = status.lineage?.id ?? '';
  return pods.filter(
    ({ ready, deleting, report }) =>
      ready &&
      !deleting &&
      (report === undefined || (report.joined && !supersedes(active, report.lineage))),
  );
}

/** Returns the error and its likely causes, if the operator finds no leader among a ready majority. */
export function unreachableText(observed: Observed): string | undefined {
  const { name, group } = observed;
  if (group !== undefined || !isMajorityReady(observed)) return undefined;
  const silent = readyPods(observed).filter(({ callFailure }) => callFailure !== undefined);
  if (silent[0] === undefined) return undefined;
  const names = silent.map(({ ordinal }) => podName(name, ordinal)).join(', ');
  const ingress = mayDenyIngress(observed) ? `; ${INGRESS_REMEDY}` : '';
  return (
    'a majority of the pods is ready, so the cluster probably serves, but the operator gets no ' +
    `status from ${names} (${silent[0].callFailure ?? ''}). Check that no NetworkPolicy, firewall ` +
    `or mesh blocks the operator from port ${PORTS.grpc}, that the pods have received the Secret ` +
    `${authSecretName(name)}, and that their nodes are up${ingress}`
  );
}

/**
 * Returns whether the namespace may deny ingress: the cluster has no NetworkPolicy, and no pod
 * responds. The operator does not read the policies of others, so it cannot be certain.
 */
export function mayDenyIngress({ spec, pods }: Observed): boolean {
  return (
    !hasNetworkPolicy(spec.networkPolicy) &&
    pods.every(({ report }) => report === undefined) &&
    pods.some(({ callFailure, problem }) => callFailure !== undefined && problem === undefined)
  );
}
