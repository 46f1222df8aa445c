import type { RecoveryPlan } from '../../api/atomic-cluster-recovery.ts';
import type { RecoveryObject } from '../../recovery/recovery-object.ts';
import type { PluginPorts } from '../dependencies.ts';
import { commandText, isApproved, lineOf, stateOf } from './find-recovery.ts';
import { approveFlags } from './next-steps.ts';
import { refusal } from './rejection.ts';

/** What a person says with an approval. */
export type Approval = {
  /** Hash of the plan that was read. */
  readonly hash: string;
  readonly acceptUnfenced: readonly string[];
  /** Id of the cluster, as it is now. */
  readonly clusterID: string;
};

/**
 * The plan, if all that it needs was said; undefined when this very plan is approved already. The
 * operator would refuse the same, but an approval counts once. @throws PluginError
 */
export function judgeApproval(
  recovery: RecoveryObject,
  approval: Approval,
  ports: Pick<PluginPorts, 'where' | 'clock'>,
): RecoveryPlan | undefined {
  const { clusterName = '', approvedPlanHash } = recovery.spec ?? {};
  const { name } = recovery.metadata;
  if (approvedPlanHash === approval.hash) return undefined;
  if (isApproved(recovery)) {
    const how = { what: 'see how far it is', command: commandText('status', clusterName, ports) };
    throw refusal(`${name} carries out plan ${approvedPlanHash ?? ''}, and no other`, how);
  }
  const look = {
    what: 'read the plan as it is now',
    command: commandText('plan', clusterName, ports),
  };
  const { plan } = recovery.status ?? {};
  if (plan === undefined || stateOf(recovery) !== 'Planned') {
    throw refusal(`${name} has no plan to approve, it is ${lineOf(recovery)}`, look);
  }
  const objection = objectionTo(plan, approval, { clusterName, now: ports.clock.wallTime() });
  if (objection !== undefined) throw refusal(objection, look);
  const unnamed = plan.needsAcceptUnfenced.filter((one) => !approval.acceptUnfenced.includes(one));
  if (unnamed.length === 0) return plan;
  throw refusal(
    `${unnamed.join(', ')} may still run, and serve clients that reach them: stop them for good, or accept it by name`,
    {
      what: 'if you accept it',
      command: commandText('approve', clusterName, ports, ...approveFlags(plan)),
    },
  );
}

function objectionTo(
  { hash, clusterID, expiresAt }: RecoveryPlan,
  approval: Approval,
  { clusterName, now }: { readonly clusterName: string; readonly now: Date },
): string | undefined {
  if (hash !== approval.hash) {
    return `the plan of ${clusterName} is ${hash}, not ${approval.hash}: what it was made of has changed, or it is of another cluster`;
  }
  if (clusterID !== approval.clusterID) {
    return `plan ${hash} is of cluster ${clusterID}, and ${clusterName} is ${approval.clusterID} now`;
  }
  if (Date.parse(expiresAt) > now.getTime()) return undefined;
  return `plan ${hash} expired at ${expiresAt}, and it is ${now.toISOString().slice(0, 19)}Z here`;
}
