import { findCluster } from '../kube/clusters.ts';
import { PluginError } from '../io/failure.ts';
import { showView, type View, type ViewFlags } from '../render/view.ts';
import type { RecoveryObject } from '../../recovery/recovery-object.ts';
import { stateLine, recoveriesOf, stateOf, inProgress } from './find-recovery.ts';
import type { CommandContext } from '../io/dependencies.ts';
import { recoveryText } from './recovery-text.ts';

/** `kubectl atomic recover status`: prints the recovery in progress, or else the latest one. */
export async function showRecovery(
  name: string,
  flags: ViewFlags,
  context: CommandContext,
): Promise<void> {
  const { deps } = context;
  const fetchView = async (): Promise<View> => {
    const cluster = await findCluster(name, deps);
    const all = await recoveriesOf(name, deps);
    const found = inProgress(all) ?? lastOf(all);
    if (found === undefined) {
      throw new PluginError(`no recovery of ${name} found in namespace ${deps.namespace}`);
    }
    const nowMs = deps.clock.wallTime().getTime();
    const text = recoveryText(found, cluster, {
      targetFlags: deps.targetFlags,
      nowMs,
      disks: true,
    });
    return { json: found, text, lines: [`${found.metadata.name} is ${stateLine(found)}`] };
  };
  await showView(fetchView, flags, context);
}

/** Returns the latest recovery, skipping any that failed without a plan, such as a duplicate. */
function lastOf(all: readonly RecoveryObject[]): RecoveryObject | undefined {
  const isRejected = (one: RecoveryObject): boolean =>
    stateOf(one) === 'Failed' && one.status?.plan === undefined;
  return all.findLast((one) => !isRejected(one)) ?? all.at(-1);
}
