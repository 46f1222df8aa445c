import { changeCommand } from '../../api/field-manager.ts';
import { claimName, podName } from '../../api/names.ts';
import type { Plan } from './action.ts';
import type { MemberReport, Observed } from '../../observation/observed.ts';
import { podOf, podsOfClaims, wasBootstrapped } from '../../observation/group/membership.ts';
import { planRules, planTemplateFix } from './pod-repair.ts';
import { planCheckBeforeBootstrap } from './restore/destination.ts';
import { failure, RECREATE } from './restore/steps.ts';
import { waiting, act, blocked } from './waiting.ts';
import { explained } from '../diagnose/finding.ts';

/**
 * Plans the creation of a one-member group: start pods for the existing volumes, verify that all
 * disks are empty, record the cluster ID, then bootstrap the first member. The disks decide; the
 * status only records that a bootstrap was started.
 */
export function planBootstrap(observed: Observed): Plan | undefined {
  const { status, statefulSet, group, claims } = observed;
  if (group !== undefined || status.lineage !== undefined) return undefined;
  if (statefulSet === undefined) return planFirstPods(observed);
  // A group that has existed is restarted, never bootstrapped again.
  if (wasBootstrapped(observed)) return undefined;
  if (observed.pods.some(({ report }) => hasMembers(report))) return undefined;
  if (statefulSet.replicas < podsOfClaims(observed)) return undefined;
  const ordinals = new Set([0, ...claims.map(({ ordinal }) => ordinal)]);
  for (const ordinal of [...ordinals].sort((a, b) => a - b)) {
    const pod = podOf(observed, ordinal);
    const report = pod?.report;
    if (report === undefined)
      return planTemplateFix(observed) ?? waiting('Bootstrap', `${observed.name}-${ordinal}`, pod);
    if (!isEmpty(report, status.clusterID)) return foreignDisks(observed, report.clusterId);
  }
  return planFirstMember(observed);
}

/** Creates the StatefulSet for the existing claims, unless they hold another cluster's data. */
export function planFirstPods(observed: Observed): Plan {
  const { status, claims, adoptClusterId } = observed;
  const known = adoptClusterId ?? status.clusterID;
  const marks = claims.flatMap(({ clusterId }) => clusterId ?? []);
  if (marks.some((clusterId) => clusterId !== known)) return foreignDisks(observed);
  if (marks.length > 0 && status.clusterID !== known) return recordClusterId(adoptClusterId);
  const replicas = podsOfClaims(observed);
  const message = replicas === 1 ? 'starting the first pod' : `starting ${replicas} pods`;
  return act('Bootstrap', message, { type: 'createStatefulSet', replicas });
}

function planFirstMember(observed: Observed): Plan {
  const { uid, spec } = observed;
  const { clusterID } = observed.status;
  if (spec.bootstrap?.restoreFrom !== undefined) {
    const cause = 'the pods have started without the restored data, and no empty group is created';
    return failure('Failed', `${cause}: ${RECREATE}`);
  }
  const check = planCheckBeforeBootstrap(observed);
  if (check !== undefined) return check;
  // The UID as the cluster ID would mark the group as restored.
  if (clusterID === undefined || clusterID === uid) return recordClusterId(undefined);
  const message = 'bootstrapping the first member';
  return (
    planRules(observed) ?? act('Bootstrap', message, { type: 'bootstrap', clusterId: clusterID })
  );
}

function recordClusterId(clusterId: string | undefined): Plan {
  const message = 'recording the cluster ID';
  return act('Bootstrap', message, {
    type: 'recordClusterId',
    ...(clusterId !== undefined && { clusterId }),
  });
}

function hasMembers(report: MemberReport | undefined): boolean {
  return report !== undefined && report.voters.length > 0;
}

/** Returns whether a disk is empty. An interrupted bootstrap of `clusterId` counts as empty. */
function isEmpty(report: MemberReport, clusterId: string | undefined): boolean {
  return (report.clusterId === '' || report.clusterId === clusterId) && report.lastIndex === 0;
}

function foreignDisks(observed: Observed, reported = ''): Plan {
  const { claims, name, namespace, status, spec } = observed;
  const ids = new Set(claims.flatMap(({ clusterId }) => clusterId ?? []));
  if (reported !== '') ids.add(reported);
  ids.delete(status.clusterID ?? '');
  const [first] = ids;
  const found = first === undefined ? 'of an unknown cluster' : `of cluster ${[...ids].join(', ')}`;
  const { policy, restoreFrom } = spec.bootstrap ?? {};
  const isRestore = restoreFrom !== undefined || policy === 'RestoreIfPresent';
  const keep =
    `To ${isRestore ? 'restore' : 'start empty'} and keep their data, give the ` +
    'AtomicCluster another name';
  const command = `${changeCommand('annotate', { name, namespace })} atomicraft.dev/adopt-cluster-id=${first ?? ''}`;
  const adopt = isRestore ? 'To use their data and restore nothing' : 'To use their data';
  const remedies = [
    keep,
    ...(first === undefined ? [] : [`${adopt}, run ${command}`]),
    `To ${isRestore ? 'restore' : 'start empty'} under this name and lose their data for good, delete the claims with ${deletionCommand(observed)}`,
  ];
  const message =
    `volumes data-${name}-* ${found} exist, so this cluster does not start. ` + remedies.join('. ');
  return blocked(explained('ForeignDisks', message), 10_000);
}

/** Kubernetes deletes a claim only after the pod that uses it. */
function deletionCommand({ name, namespace, claims, pods }: Observed): string {
  const objects = [
    ...claims.map(({ ordinal }) => `pvc/${claimName(name, ordinal)}`),
    ...pods.map(({ ordinal }) => `pod/${podName(name, ordinal)}`),
  ];
  return `kubectl delete ${objects.join(' ')} -n ${namespace}`;
}
