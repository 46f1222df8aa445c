import { findCluster } from '../kube/clusters.ts';
import { PluginError } from '../io/failure.ts';
import { showView, type View } from '../render/view.ts';
import type { RecoveryObject } from '../../recovery/recovery-object.ts';
import { lineOf, recoveriesOf, stateOf, underWay } from './find-recovery.ts';
import type { Tools } from './follow.ts';
import { recoveryText } from './recovery-text.ts';

/** `kubectl atomic recover status`: prints the recovery in progress, or else the latest one. */
export async function showRecovery(
  name: string,
  flags: { readonly output: 'text' | 'json'; readonly watch?: boolean },
  tools: Tools,
): Promise<void> {
  const { ports } = tools;
  const look = async (): Promise<View> => {
    const cluster = await findCluster(name, ports);
    const all = await recoveriesOf(name, ports);
    const found = underWay(all) ?? lastOf(all);
    if (found === undefined) {
      throw new PluginError(`no recovery of ${name} found in namespace ${ports.namespace}`);
    }
    const nowMs = ports.clock.wallTime().getTime();
    const text = recoveryText(found, cluster, { where: ports.where, nowMs, disks: true });
    return { json: found, text, lines: [`${found.metadata.name} is ${lineOf(found)}`] };
  };
  await showView(look, flags, tools);
}

/** Returns the latest recovery, skipping any that failed without a plan, such as a duplicate. */
function lastOf(all: readonly RecoveryObject[]): RecoveryObject | undefined {
  const isRefused = (one: RecoveryObject): boolean =>
    stateOf(one) === 'Failed' && one.status?.plan === undefined;
  return all.findLast((one) => !isRefused(one)) ?? all.at(-1);
}
