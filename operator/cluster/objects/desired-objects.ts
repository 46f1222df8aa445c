import { recordedProblem } from '../../api/conditions/recorded-problems.ts';
import { hasNetworkPolicy } from '../../api/cluster/network-policy.ts';
import { REPLICAS_MAX } from '../../api/cluster/voters.ts';
import type {
  KubernetesObject,
  OwnerReference,
  ResourceType,
} from '../../controller/kubernetes-object.ts';
import { connection } from '../../resources/connection.ts';
import { withCustomMetadata } from '../../resources/custom-metadata.ts';
import { LABELS } from '../../api/names.ts';
import {
  disruptionBudget,
  networkPolicy,
  openMinAvailable,
  serviceAccount,
} from '../../resources/protection.ts';
import {
  CONFIG_MAPS,
  DISRUPTION_BUDGETS,
  NETWORK_POLICIES,
  SERVICE_ACCOUNTS,
  SERVICES,
} from '../../resources/resource-types.ts';
import { services } from '../../resources/services.ts';
import { lineageOf } from '../../observation/group/lineage.ts';
import { lineageLabel, selectedLabel, servedLabel } from '../../observation/group/routing.ts';
import { claimsAtRisk } from '../../observation/pods/deleted-claims.ts';
import type { Observed, PodView } from '../../observation/observed.ts';
import { podsNeeded, voterOf, wasBootstrapped } from '../../observation/group/membership.ts';
import { withCanonicalRanges } from '../../resources/address-ranges.ts';
import type { Action } from '../plan/action.ts';
import { closedMinAvailable, mayVote } from './budget-closing.ts';

/** An object that must exist with these fields. The live object may have additional fields. */
export type DesiredObject = { readonly type: ResourceType; readonly object: KubernetesObject };

/**
 * Returns the supporting objects of a cluster. Writing them cannot harm the Raft group.
 * `selectedLineage` is the lineage label that the client Service selects now, and `next` the
 * planned action.
 */
export function desiredObjects(
  observed: Observed,
  owner: OwnerReference,
  operatorNamespace: string,
  {
    selectedLineage,
    next,
  }: { selectedLineage?: string | undefined; next?: Action | undefined } = {},
): readonly DesiredObject[] {
  const { spec } = withCanonicalRanges(observed.spec);
  const cluster = { ...observed, spec };
  const minAvailable = closedMinAvailable(observed, next) ?? openMinAvailable(sizesOf(observed));
  const { podDisruptionBudget } = spec.disruption;
  const desired = [
    { type: SERVICE_ACCOUNTS, object: serviceAccount(observed, owner) },
    { type: CONFIG_MAPS, object: connection(observed, originOf(observed), owner) },
    ...services(cluster, {
      members: membersAtMost(observed),
      owner,
      lineage: selectedLabel(observed, selectedLineage),
      transport: observed.transport ?? 'plaintext',
    }).map((object) => ({ type: SERVICES, object })),
    ...(podDisruptionBudget === 'Enabled'
      ? [{ type: DISRUPTION_BUDGETS, object: disruptionBudget(observed, minAvailable, owner) }]
      : []),
    ...(hasNetworkPolicy(spec.networkPolicy)
      ? [{ type: NETWORK_POLICIES, object: networkPolicy(cluster, owner, operatorNamespace) }]
      : []),
  ];
  return desired.map(({ type, object }) => ({
    type,
    object: { ...object, metadata: withCustomMetadata(object.metadata, spec.commonMetadata) },
  }));
}

function sizesOf(observed: Observed): Parameters<typeof openMinAvailable>[0] {
  const { group, status, spec } = observed;
  // A lost status is no evidence that the group has no voters to protect.
  const assumed = wasBootstrapped(observed) ? spec.replicas : 0;
  const lacksSecret = recordedProblem(status, 'SecretLost') !== undefined;
  return {
    voters: group?.voters.length ?? status.voters ?? assumed,
    replicas: spec.replicas,
    isAtRisk: lacksSecret || claimsAtRisk(observed).length > 0,
  };
}

/** Returns the cluster ID and lineage for new clients; never a lineage that may be rolled back. */
function originOf(observed: Observed): Parameters<typeof connection>[1] {
  const lineage = lineageOf(observed);
  const clusterId = observed.status.clusterID ?? observed.group?.clusterId;
  return lineage === undefined || clusterId === undefined ? undefined : { clusterId, lineage };
}

/** Returns an upper bound on the number of members: current, desired, or still having a pod. */
function membersAtMost(observed: Observed): number {
  const { spec, statefulSet, pods } = observed;
  const ofPods = pods.map(({ ordinal }) => ordinal + 1);
  const replicas = Math.min(statefulSet?.replicas ?? 0, REPLICAS_MAX);
  return Math.max(spec.replicas, replicas, podsNeeded(observed), ...ofPods);
}

/**
 * Returns the labels by which Services and the disruption budget select a pod. Null removes one.
 */
export function desiredPodLabels(
  observed: Observed,
  pod: PodView,
  next: Action | undefined,
): Readonly<Record<string, string | null>> {
  const { ordinal, report } = pod;
  const { group } = observed;
  const served = servedLabel(observed);
  // A server that does not respond may only be unreachable for the operator, so it keeps its label.
  const ofLineage =
    report === undefined
      ? {}
      : { [LABELS.lineage]: lineageLabel(report.lineage) === served ? served : null };
  // Roles are unknown without a leader, so keep the existing role labels.
  if (group === undefined) return ofLineage;
  const votes = voterOf(observed, ordinal) !== undefined;
  const role = group.leader === ordinal ? 'leader' : 'follower';
  return {
    ...ofLineage,
    [LABELS.voter]: String(mayVote(observed, pod, next)),
    [LABELS.role]: votes ? role : null,
  };
}

/** Returns whether every field of `desired` has the same value in `live`. */
export function isContained(desired: unknown, live: unknown): boolean {
  if (typeof desired !== 'object' || desired === null) return desired === live;
  if (Array.isArray(desired)) {
    return (
      Array.isArray(live) &&
      live.length === desired.length &&
      desired.every((element, at) => isContained(element, live[at]))
    );
  }
  if (typeof live !== 'object' || live === null) return false;
  const fields = live as Readonly<Record<string, unknown>>;
  return Object.entries(desired).every(([name, value]) => isContained(value, fields[name]));
}
