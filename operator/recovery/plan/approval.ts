import type { RecoveryPlan, RecoverySpec } from '../../api/atomic-cluster-recovery.ts';
import type { ApprovalRejection } from '../recovery-observation.ts';

/** Returns why an approval is rejected, with the remedy, or undefined if it is valid. */
export function approvalRejection({
  spec,
  plan,
  now,
  unguarded,
}: {
  readonly spec: RecoverySpec;
  readonly plan: RecoveryPlan;
  readonly now: string;
  /** Why approval permissions are not enforced; undefined if they are. */
  readonly unguarded: string | undefined;
}): ApprovalRejection | undefined {
  const { approvedPlanHash, acceptMissing, acceptUnfenced } = spec;
  if (approvedPlanHash !== plan.hash) {
    const message =
      `plan ${approvedPlanHash} was approved, but the current plan is ${plan.hash}; no action ` +
      'is taken; review the current plan and approve it in a new recovery';
    return { reason: 'WrongHash', message };
  }
  if (Date.parse(plan.expiresAt) <= Date.parse(now)) {
    const message = `plan ${plan.hash} expired at ${plan.expiresAt}; no action is taken; create a new recovery`;
    return { reason: 'Expired', message };
  }
  const missing = plan.needsAcceptMissing.filter((name) => !acceptMissing.includes(name));
  const unfenced = plan.needsAcceptUnfenced.filter((name) => !acceptUnfenced.includes(name));
  if (missing.length > 0 || unfenced.length > 0) {
    const required = [
      ...(missing.length > 0 ? [`acceptMissing: ${missing.join(', ')}`] : []),
      ...(unfenced.length > 0 ? [`acceptUnfenced: ${unfenced.join(', ')}`] : []),
    ].join('; ');
    const message =
      `plan ${plan.hash} was approved without the required fields (${required}); no action is ` +
      'taken; approve it in a new recovery with these fields';
    return { reason: 'NotAccepted', message };
  }
  return unguarded === undefined ? undefined : { reason: 'ApprovalUnguarded', message: unguarded };
}
