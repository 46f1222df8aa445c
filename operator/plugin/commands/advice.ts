import { changeCommand } from '../../api/field-manager.ts';
import type { ReasonOf } from '../../api/conditions/condition-reasons.ts';
import { conditionOf, isHibernating } from '../../api/conditions/condition.ts';
import { claimName, podName, type ClusterName } from '../../api/names.ts';
import { memberSummaries } from '../observe/member-summary.ts';
import type { ClusterObservation, MemberPod } from '../observe/observe-cluster.ts';

/** Suggested actions for reasons of the Stalled condition, in addition to its message. */
const FOR_STALLED: Readonly<
  Partial<Record<ReasonOf<'Stalled'>, (observed: ClusterName) => string>>
> = {
  SpecInvalid: (observed) => `correct the fields shown above: ${changeCommand('edit', observed)}`,
  ForeignDisks: () =>
    'adopt the volumes with the annotation, or give the AtomicCluster another name to start empty',
  CopiedVolumes: () =>
    'keep the claims, and create the AtomicCluster again with spec.bootstrap.restoreFrom',
  DestinationCheckFailed: () =>
    'make the destination readable, or take one of the choices shown above; a cluster that starts ' +
    'empty repeats the numbers of an earlier one',
  DestinationOwned: () =>
    'change spec.backup.destination; take the destination over only if its owner is abandoned',
  RestoreFailed: () =>
    'fix the cause shown above; for another source, delete the AtomicCluster and create it again',
  LineageInconsistent: () =>
    'compare the lineages with atomic admin get_replica, and back up each of them before you ' +
    'remove a disk: the one that differs may hold the only copy of its data',
  HistoryConflict: () =>
    'stop the writers and delete no volume; back up both histories, then choose one as ' +
    'docs/runbooks/history-conflict.md describes',
  RolloutFailed: (observed) =>
    'correct spec.version or the other changed fields, or change spec.updateStrategy to try again: ' +
    changeCommand('edit', observed),
  StatefulSetEdited: () => 'make the change in the AtomicCluster instead, or undo it',
  ClaimDeleted: () =>
    'follow the steps shown above; delete a pod only while all members participate, and never two together',
  SecretLost: () =>
    'restore the Secret or request new credentials as shown above; restart no pod until then',
  MembersUnreachable: () =>
    "restore the operator's access to the pods; recover and restore nothing, because the members are ready",
  PodFailing: (observed) =>
    `fix the cause shown above, or correct the spec: ${changeCommand('edit', observed)}`,
  VolumeInaccessible: () =>
    'repair the volume as shown above; keep its claim, because the data may be intact',
  InvalidReport: () =>
    'check that the pod runs an Atomicraft image, and that no voter was added to the group by hand',
  QuorumLost: () =>
    'restore the nodes and original volumes of a majority, never older copies; delete nothing ' +
    'while a member may still come back',
  SpreadUnsatisfied: () =>
    'reduce spec.replicas, move a member to a free node, or set spread.hosts to Preferred',
  CertificateExpired: () =>
    'put a renewed certificate into the Secret that spec.tls.secretName names, or see TLSReady for why the operator issues none; restart no pod',
  TLSNotReady: () => 'correct the Secret as described above, and restart no pod until then',
  OperatorConflict: () =>
    'run only one operator for this namespace: kubectl get deploy -A -l ' +
    'app.kubernetes.io/name=atomic-operator',
  ForeignObject: () => 'delete or rename the object, or give the AtomicCluster another name',
  Rejected: () => 'fix the cause of the Kubernetes error shown above',
};

/** Returns suggested actions, most effective first. Empty if the administrator can only wait. */
export function adviceFor(observed: ClusterObservation): readonly string[] {
  const { cluster, name, namespace, pods = [] } = observed;
  const { paused = false } = cluster.spec ?? {};
  const stalled = conditionOf(cluster.status, 'Stalled');
  const forStalled =
    stalled?.status === 'True' ? FOR_STALLED[stalled.reason as ReasonOf<'Stalled'>] : undefined;
  return [
    ...(paused ? [`resume reconciliation: kubectl atomic resume ${name} -n ${namespace}`] : []),
    ...(isHibernating(cluster) && !paused
      ? [`start the pods: kubectl atomic wake ${name} -n ${namespace}`]
      : []),
    ...(forStalled === undefined ? [] : [forStalled(observed)]),
    ...pods.flatMap((pod) => podAdvice(observed, pod)),
    ...observed.claims.flatMap(({ ordinal, bound, lost }) => {
      const claim = claimName(name, ordinal);
      if (lost)
        return (
          `${claim} has lost its volume: bring the original back, never an ` +
          'older copy, or wait until the member is replaced'
        );
      return bound
        ? []
        : `see why ${claim} is not bound: kubectl describe pvc ${claim} -n ${namespace}`;
    }),
  ];
}

function podAdvice(observed: ClusterObservation, pod: MemberPod): readonly string[] {
  const { name, namespace } = observed;
  const { ordinal, deleting, problem: error, node } = pod;
  const known = podName(name, ordinal);
  const of = `${known} -n ${namespace}`;
  const isSilent = memberSummaries(observed).some(
    (one) => one.pod === known && (one.state === 'Unreachable' || one.state === 'DiskCorrupt'),
  );
  if (deleting && isSilent && node !== undefined) {
    return [
      `if node ${node} is permanently gone, delete it: kubectl delete node ${node}; if it is ` +
        `powered off, taint it: kubectl taint node ${node} ` +
        'node.kubernetes.io/out-of-service=:NoExecute, and remove the taint when it is back',
    ];
  }
  if (deleting) return [];
  if (error?.includes('untolerated taint') === true) {
    return [
      'if a node that was tainted as out of service is back, remove the taint: kubectl taint ' +
        `node ${node ?? 'NODE'} node.kubernetes.io/out-of-service-`,
    ];
  }
  if (error !== undefined) return [`see why ${known} is not running: kubectl describe pod ${of}`];
  if (isSilent) return [`check the server's log: kubectl logs ${of}`];
  return [];
}
