import { pause } from '../../../common/scheduling/pause.ts';
import type { RecoveryPlan } from '../../api/atomic-cluster-recovery.ts';
import { ApiError } from '../../controller/api-error.ts';
import { isReady, type PodObject } from '../../observation/kubernetes-objects.ts';
import type { RecoveryObject } from '../../recovery/recovery-object.ts';
import { PODS } from '../../resources/resource-types.ts';
import type { PluginDependencies, CommandContext } from '../io/dependencies.ts';
import { PluginError } from '../io/failure.ts';
import { findActive } from '../kube/clusters.ts';
import { requireRecoveryInProgress, stateOf } from './find-recovery.ts';
import { follow, printOutcome } from './follow.ts';
import { checkApproval } from './check-approval.ts';
import { lossText, survivorsText } from './plan-text.ts';
import { requireApprover, updateRecovery } from './update-recovery.ts';
import type { WaitFlags } from '../io/options.ts';

const POLL_INTERVAL_MS = 250;
/** Long enough for several readiness probes, which run every two seconds. */
const READY_TIMEOUT_MS = 15_000;
const FORBIDDEN = 403;

export type ApproveFlags = WaitFlags & {
  readonly plan: string;
  readonly acceptUnfenced?: readonly string[];
  readonly reopen?: 'Manual' | 'Automatic';
  readonly yes?: boolean;
};

/** `kubectl atomic recover approve`: approves a plan and follows its execution. */
export async function approveRecovery(
  name: string,
  flags: ApproveFlags,
  context: CommandContext,
): Promise<void> {
  const { deps, terminal } = context;
  const { plan: hash, acceptUnfenced = [], reopen, timeout: timeoutMs } = flags;
  const { clusterID = '' } = (await findActive(name, deps)).status ?? {};
  const validate = (recovery: RecoveryObject): RecoveryPlan | undefined =>
    checkApproval(recovery, { hash, acceptUnfenced, clusterID }, deps);
  const recovery = await requireRecoveryInProgress(name, deps);
  const plan = validate(recovery);
  if (plan !== undefined) {
    await requireApprover(deps);
    if (flags.yes !== true) await confirm(recovery, plan, context);
  }
  const specPatch = {
    approvedPlanHash: hash,
    acceptUnfenced: [...acceptUnfenced],
    ...(reopen !== undefined && { reopen }),
  };
  // Validate again: the plan may have changed while the confirmation prompt was open.
  const updated = await updateRecovery(name, (now) => validate(now) && specPatch, deps);
  terminal.print(`plan ${hash} of ${updated.metadata.name} is approved`);
  if (!flags.wait) return;
  const early = updated.spec?.reopen === 'Automatic' ? [] : (['ReadOnly'] as const);
  const states = [...early, 'Completed'] as const;
  const reached = await follow(updated, { states, timeoutMs }, context);
  if (stateOf(reached) === 'ReadOnly' && !(await untilReachable(reached, context))) {
    terminal.print(
      "the Service does not route clients to the recovered cluster yet: no survivor's pod is ready",
    );
  }
  printOutcome(reached, context);
}

/**
 * Asks the user to type the cluster name, because a pasted command may target the wrong cluster.
 */
async function confirm(
  { spec }: RecoveryObject,
  plan: RecoveryPlan,
  { terminal, deps }: CommandContext,
): Promise<void> {
  if (terminal.ask === undefined) return;
  const name = spec?.clusterName ?? '';
  const loss = lossText(plan, deps.clock.wallTime().getTime());
  const warning = plan.newerBackup === undefined ? '' : `\nwarning: ${plan.newerBackup}`;
  const question =
    `${deps.namespace}/${name} will continue with ${survivorsText(plan)}\npossible data loss: ` +
    `${loss}${warning}\ntype the cluster name to approve: `;
  const typed = (await terminal.ask(question))?.trim() ?? '';
  if (typed === name) return;
  const why = typed === '' ? 'not confirmed' : `${typed} does not match ${name}`;
  throw new PluginError(`${why}; the plan was not approved and nothing was changed`);
}

/**
 * Waits until a survivor's pod is ready, because the Service routes clients only to ready pods.
 * Returns false on timeout or interruption.
 */
async function untilReachable(
  { status }: RecoveryObject,
  { deps, terminal }: CommandContext,
): Promise<boolean> {
  const stop = terminal.stopSignal();
  const survivors = status?.plan?.survivors ?? [];
  const end = deps.clock.now() + READY_TIMEOUT_MS;
  while (!stop.aborted && deps.clock.now() < end) {
    if (await isAnyReady(survivors, deps)) return true;
    await pause(deps.clock, POLL_INTERVAL_MS, stop);
  }
  return false;
}

/** Also returns true if the user lacks permission to read pods. */
async function isAnyReady(
  pods: readonly string[],
  { api, namespace }: PluginDependencies,
): Promise<boolean> {
  try {
    const found = await Promise.all(
      pods.map((name) => api.get<PodObject>(PODS, { namespace, name })),
    );
    return found.some(isReady);
  } catch (error) {
    if (!(error instanceof ApiError)) throw error;
    // Any other API error may be temporary, so the caller retries.
    return error.code === FORBIDDEN;
  }
}
