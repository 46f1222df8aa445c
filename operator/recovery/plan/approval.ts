import type { RecoveryPlan, RecoverySpec } from '../../api/atomic-cluster-recovery.ts';

/** Why an approval is not acted on, and what to do; undefined when it is in order. */
export function approvalRefusal({
  spec,
  plan,
  now,
  unguarded,
}: {
  readonly spec: RecoverySpec;
  readonly plan: RecoveryPlan;
  readonly now: string;
  /** Why nothing makes sure that only those approve who may. */
  readonly unguarded: string | undefined;
}):
  | {
      readonly reason: 'WrongHash' | 'Expired' | 'NotAccepted' | 'ApprovalUnguarded';
      readonly message: string;
    }
  | undefined {
  const { approvedPlanHash, acceptMissing, acceptUnfenced } = spec;
  if (approvedPlanHash !== plan.hash) {
    const message = `plan ${approvedPlanHash} was approved, but the plan is ${plan.hash}: nothing is done; read that one, and approve it in a new recovery`;
    return { reason: 'WrongHash', message };
  }
  if (Date.parse(plan.expiresAt) <= Date.parse(now)) {
    const message = `plan ${plan.hash} expired at ${plan.expiresAt}: nothing is done; make a new recovery`;
    return { reason: 'Expired', message };
  }
  const missing = plan.needsAcceptMissing.filter((name) => !acceptMissing.includes(name));
  const unfenced = plan.needsAcceptUnfenced.filter((name) => !acceptUnfenced.includes(name));
  if (missing.length > 0 || unfenced.length > 0) {
    const wants = [
      ...(missing.length > 0 ? [`acceptMissing: ${missing.join(', ')}`] : []),
      ...(unfenced.length > 0 ? [`acceptUnfenced: ${unfenced.join(', ')}`] : []),
    ].join('; ');
    const message = `plan ${plan.hash} is approved without what it needs (${wants}): nothing is done; approve it in a new recovery, with these names`;
    return { reason: 'NotAccepted', message };
  }
  return unguarded === undefined ? undefined : { reason: 'ApprovalUnguarded', message: unguarded };
}
