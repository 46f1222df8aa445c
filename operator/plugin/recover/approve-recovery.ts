import type { RecoveryPlan } from '../../api/atomic-cluster-recovery.ts';
import type { RecoveryObject } from '../../recovery/recovery-object.ts';
import { PluginError } from '../io/failure.ts';
import { findActive, recoveryToAct, stateOf } from './find-recovery.ts';
import { follow, tellEnd, type Tools } from './follow.ts';
import { judgeApproval } from './check-approval.ts';
import { lossText, survivorsText } from './plan-text.ts';
import { untilReachable } from './reachable.ts';
import { requireApprover, say } from './say.ts';

export type ApproveFlags = {
  readonly plan: string;
  readonly acceptUnfenced?: readonly string[];
  readonly reopen?: 'Manual' | 'Automatic';
  readonly yes?: boolean;
  readonly wait: boolean;
  readonly timeout: number;
};

/** `kubectl atomic recover approve`: approves a plan and follows its execution. */
export async function approveRecovery(
  name: string,
  flags: ApproveFlags,
  tools: Tools,
): Promise<void> {
  const { ports, terminal } = tools;
  const { plan: hash, acceptUnfenced = [], reopen, timeout: timeoutMs } = flags;
  const { clusterID = '' } = (await findActive(name, ports)).status ?? {};
  const judge = (recovery: RecoveryObject): RecoveryPlan | undefined =>
    judgeApproval(recovery, { hash, acceptUnfenced, clusterID }, ports);
  const recovery = await recoveryToAct(name, ports);
  const plan = judge(recovery);
  if (plan !== undefined) {
    await requireApprover(ports);
    if (flags.yes !== true) await confirm(recovery, plan, tools);
  }
  const words = {
    approvedPlanHash: hash,
    acceptUnfenced: [...acceptUnfenced],
    ...(reopen !== undefined && { reopen }),
  };
  // Validate again: the plan may have changed while the confirmation prompt was open.
  const said = await say(name, (now) => judge(now) && words, ports);
  terminal.print(`plan ${hash} of ${said.metadata.name} is approved`);
  if (!flags.wait) return;
  const early = said.spec?.reopen === 'Automatic' ? [] : (['ReadOnly'] as const);
  const states = [...early, 'Completed'] as const;
  const reached = await follow(said, { states, timeoutMs }, tools);
  if (stateOf(reached) === 'ReadOnly' && !(await untilReachable(reached, tools))) {
    terminal.print(
      "the Service does not route clients to the recovered cluster yet: no survivor's pod is ready",
    );
  }
  tellEnd(reached, tools);
}

/**
 * Asks the user to type the cluster name, because a pasted command may target the wrong cluster.
 */
async function confirm(
  { spec }: RecoveryObject,
  plan: RecoveryPlan,
  { terminal, ports }: Tools,
): Promise<void> {
  if (terminal.ask === undefined) return;
  const name = spec?.clusterName ?? '';
  const loss = lossText(plan, ports.clock.wallTime().getTime());
  const question =
    `${ports.namespace}/${name} will continue with ${survivorsText(plan)}\npossible data loss: ` +
    `${loss}\ntype the cluster name to approve: `;
  const answer = (await terminal.ask(question))?.trim() ?? '';
  if (answer === name) return;
  const why = answer === '' ? 'not confirmed' : `${answer} does not match ${name}`;
  throw new PluginError(`${why}; the plan was not approved and nothing was changed`);
}
