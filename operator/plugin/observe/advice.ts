// Suggests what the problems in the status do not: how to end a suspension, and what the live view shows.
import { conditionOf } from '../../api/conditions/condition.ts';
import { isHibernating, recordedProblems } from '../../api/conditions/recorded-problems.ts';
import { podName } from '../../api/names.ts';
import { TERMINATION_OVERDUE } from '../../observation/kubernetes-view.ts';
import { leaderOf, memberSummaries } from './member-summary.ts';
import type { ClusterObservation, MemberPod } from './observe-cluster.ts';

/** Returns suggested actions, most effective first. */
export function adviceFor(observation: ClusterObservation): readonly string[] {
  const regained = regainedLeaderAdvice(observation);
  if (regained !== undefined) return [regained];
  const { cluster, name, namespace, pods = [] } = observation;
  const { paused = false } = cluster.spec ?? {};
  return [
    ...(paused ? [`resume reconciliation: kubectl atomic resume ${name} -n ${namespace}`] : []),
    ...(isHibernating(cluster) && !paused
      ? [`start the pods: kubectl atomic wake ${name} -n ${namespace}`]
      : []),
    ...pods.flatMap((pod) => podAdvice(observation, pod) ?? []),
  ];
}

/** Members elect a leader without the operator, so a stale status can report an outage that is over. */
export function regainedLeaderAdvice(observation: ClusterObservation): string | undefined {
  const { cluster, name, stale, pages } = observation;
  if (stale === undefined || pages.read.size === 0) return undefined;
  if (conditionOf(cluster.status, 'Available')?.reason !== 'NoLeader') return undefined;
  const leader = leaderOf(observation);
  if (leader === undefined) return undefined;
  return (
    `${podName(name, leader.ordinal)} now reports that it is the leader, so the outage may be over: ` +
    'check the operator, and approve no recovery until it has updated the status'
  );
}

function podAdvice(observation: ClusterObservation, pod: MemberPod): string | undefined {
  const { name, namespace, cluster } = observation;
  const { ordinal, deleting, problem: error, node } = pod;
  const known = podName(name, ordinal);
  const isSilent = memberSummaries(observation).some(
    (one) => one.pod === known && (one.state === 'Unreachable' || one.state === 'DiskCorrupt'),
  );
  if (isSilent && isStuckOnNode(pod) && node !== undefined) {
    return (
      `if node ${node} is permanently gone, delete it: kubectl delete node ${node}; if it is ` +
      `powered off, taint it: kubectl taint node ${node} ` +
      'node.kubernetes.io/out-of-service=:NoExecute, and remove the taint when it is back'
    );
  }
  if (deleting) return undefined;
  if (error?.includes('untolerated taint') === true) {
    return (
      'if a node that was tainted as out of service is back, remove the taint: kubectl taint ' +
      `node ${node ?? 'NODE'} node.kubernetes.io/out-of-service-`
    );
  }
  if (recordedProblems(cluster.status).some(({ subject }) => subject === known)) return undefined;
  const of = `${known} -n ${namespace}`;
  if (error !== undefined) return `see why ${known} is not running: kubectl describe pod ${of}`;
  return isSilent ? `check the server's log: kubectl logs ${of}` : undefined;
}

/** Every pod is silent for a while as it terminates, so that alone says nothing about its node. */
function isStuckOnNode({ deleting, problem, nodeUnreachable }: MemberPod): boolean {
  return deleting && (problem === TERMINATION_OVERDUE || nodeUnreachable === true);
}
