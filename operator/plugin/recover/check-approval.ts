import type { RecoveryPlan } from '../../api/atomic-cluster-recovery.ts';
import { timestamp } from '../../controller/kubernetes-time.ts';
import type { RecoveryObject } from '../../recovery/recovery-object.ts';
import type { PluginDependencies } from '../io/dependencies.ts';
import { commandText, isApproved, stateLine, stateOf } from './find-recovery.ts';
import { approveFlags, rejection } from './next-steps.ts';

/** The values that an administrator submits with an approval. */
export type Approval = {
  /** Hash of the plan that the administrator reviewed. */
  readonly hash: string;
  readonly acceptUnfenced: readonly string[];
  /** The cluster's current ID. */
  readonly clusterID: string;
};

/**
 * Validates an approval and returns its plan, or undefined if that plan is already approved. The
 * operator makes the same checks, but an approval that it rejects uses up the recovery.
 * @throws PluginError if the approval is invalid.
 */
export function checkApproval(
  recovery: RecoveryObject,
  approval: Approval,
  deps: Pick<PluginDependencies, 'targetFlags' | 'clock'>,
): RecoveryPlan | undefined {
  const { clusterName = '', approvedPlanHash } = recovery.spec ?? {};
  const { name } = recovery.metadata;
  if (approvedPlanHash === approval.hash) return undefined;
  if (isApproved(recovery)) {
    const showStatus = {
      description: 'to see its progress',
      command: commandText('status', clusterName, deps),
    };
    throw rejection(
      `${name} is already executing plan ${approvedPlanHash ?? ''} and cannot execute another`,
      showStatus,
    );
  }
  const reviewPlan = {
    description: 'to review the current plan',
    command: commandText('plan', clusterName, deps),
  };
  const { plan } = recovery.status ?? {};
  if (plan === undefined || stateOf(recovery) !== 'Planned') {
    throw rejection(`${name} has no plan to approve; it is ${stateLine(recovery)}`, reviewPlan);
  }
  const mismatch = planMismatch(plan, approval, { clusterName, now: deps.clock.wallTime() });
  if (mismatch !== undefined) throw rejection(mismatch, reviewPlan);
  const unaccepted = plan.needsAcceptUnfenced.filter(
    (one) => !approval.acceptUnfenced.includes(one),
  );
  if (unaccepted.length === 0) return plan;
  throw rejection(
    `${unaccepted.join(', ')} may still be running and serving clients; stop them permanently, ` +
      'or accept the risk with --accept-unfenced',
    {
      description: 'to accept the risk',
      command: commandText('approve', clusterName, deps, ...approveFlags(plan)),
    },
  );
}

function planMismatch(
  { hash, clusterID, expiresAt }: RecoveryPlan,
  approval: Approval,
  { clusterName, now }: { readonly clusterName: string; readonly now: Date },
): string | undefined {
  if (hash !== approval.hash) {
    return (
      `the plan for ${clusterName} is ${hash}, not ${approval.hash}: the observed state has ` +
      'changed, or the hash is mistyped or belongs to another recovery'
    );
  }
  if (clusterID !== approval.clusterID) {
    return `plan ${hash} is for cluster ID ${clusterID}, but ${clusterName} now has ID ${approval.clusterID}`;
  }
  if (Date.parse(expiresAt) > now.getTime()) return undefined;
  return `plan ${hash} expired at ${expiresAt} (this machine's clock shows ${timestamp(now)})`;
}
