// Keeps the pods whose claims are being deleted (see deleted-claims.ts). An administrator replaces
// their members, because a replacement leaves the group without fault tolerance for a while.
import { EXCLUSIVE_STATES } from '../../api/atomic-cluster-recovery.ts';
import { claimName, podName } from '../../api/names.ts';
import { SPARE_VOTERS_MIN, voterOf } from '../../observation/group/membership.ts';
import { hasIntactQuorum } from '../../observation/group/problems.ts';
import { isMajorityReady } from '../../observation/group/reachability.ts';
import type { Observed } from '../../observation/observed.ts';
import { claimsAtRisk, deletedVoterClaims } from '../../observation/pods/deleted-claims.ts';
import type { Action, Plan } from './action.ts';

/** Returns whether the action must wait, because it could destroy one of the last copies of the data. */
export function risksLastCopy(observed: Observed, action: Action | undefined): boolean {
  const ordinals = claimsAtRisk(observed).map(({ ordinal }) => ordinal);
  if (ordinals.length === 0) return false;
  switch (action?.type) {
    case 'deletePod':
      return ordinals.includes(action.ordinal) && !mustRestart(observed, action.ordinal);
    // The disruption budget allows no eviction now.
    case 'evictPod':
      return true;
    case 'setReplicas':
    case 'createStatefulSet':
      return ordinals.some((ordinal) => ordinal >= action.replicas);
    default:
      return false;
  }
}

/** An approved recovery may need the restart, and a removed member can rejoin only on a new volume. */
function mustRestart(observed: Observed, ordinal: number): boolean {
  const { recovery, group, spec } = observed;
  if (recovery !== undefined && EXCLUSIVE_STATES.has(recovery.state)) return true;
  const rejoins = voterOf(observed, ordinal) === undefined && ordinal < spec.replicas;
  return rejoins && group?.stable === true && hasIntactQuorum(observed, group);
}

/** Describes the voters' claims that are being deleted, with the remedy; undefined if there is none. */
export function deletedClaimsText(observed: Observed): string | undefined {
  const names = deletedVoterClaims(observed).map(({ ordinal }) =>
    claimName(observed.name, ordinal),
  );
  if (names.length === 0) return undefined;
  const cause = `Kubernetes is deleting ${names.join(', ')}, and destroys each volume as soon as its pod stops`;
  if (observed.group === undefined) return `${cause}. ${outageAdvice(observed)}`;
  const postponed =
    claimsAtRisk(observed).length === 0
      ? ''
      : 'The operator postpones hibernation, updates and scaling down. ';
  const grow =
    observed.spec.replicas < SPARE_VOTERS_MIN
      ? `, and set spec.replicas to ${SPARE_VOTERS_MIN}`
      : '';
  return (
    `${cause}. ${postponed}Take a backup${grow}. Then replace these members one at a time, which keeps the ` +
    'data: when all members participate, delete one of their pods, and wait until it has rejoined'
  );
}

/** Without a leader, no backup can be taken and no member can rejoin. */
function outageAdvice(observed: Observed): string {
  const { name, namespace } = observed;
  const pods = claimsAtRisk(observed).map(({ ordinal }) => podName(name, ordinal));
  const holders = pods.length === 0 ? 'the remaining members' : pods.join(', ');
  const keep = `Delete no pod and drain no node, because ${holders} may hold the last copy of the data`;
  if (isMajorityReady(observed)) return `${keep}. Wait until the operator finds a leader`;
  return (
    `The cluster is down: it has no leader. ${keep}. Copy the data out of the running pods ` +
    '(docs/runbooks/alerts.md#atomicclaimterminating). If no majority returns, run kubectl atomic ' +
    `recover plan ${name} -n ${namespace}`
  );
}

/** Stalls the cluster, unless an operation that can continue may replace these members anyway. */
export function withDeletedClaims(observed: Observed, plan: Plan): Plan {
  const message = deletedClaimsText(observed);
  const { stalled, operation } = plan;
  if (message === undefined || stalled !== undefined || observed.deleting) return plan;
  const isSafe = claimsAtRisk(observed).length === 0;
  const continues = isSafe
    ? operation !== undefined || observed.spec.hibernate
    : operation?.type === 'Recover';
  return continues ? plan : { ...plan, stalled: { reason: 'ClaimDeleted', message } };
}
