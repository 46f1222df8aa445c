import { ATOMIC_CLUSTER_RECOVERY } from '../../../operator/api/atomic-cluster-recovery.ts';
import { approvalsGuard } from '../../../operator/api/definitions/guard-policy.ts';
import type { NodeObject } from '../../../operator/observation/kubernetes-objects.ts';
import type { RecoveryObject } from '../../../operator/recovery/recovery-object.ts';
import {
  ADMISSION_POLICIES,
  ADMISSION_POLICY_BINDINGS,
  NODES,
} from '../../../operator/resources/resource-types.ts';
import type { PluginRun } from './plugin-run.ts';

const SECOND_MS = 1_000;
const GRACE = { disasterRecovery: { quorumLossGracePeriod: '15s' } } as const;

/** Installs the approval guard, creates `c0`, and runs until a watermark has been recorded. */
export async function settleGuarded(run: PluginRun): Promise<void> {
  const { policy, binding } = approvalsGuard();
  run.kubernetes.api.put(ADMISSION_POLICIES, policy);
  run.kubernetes.api.put(ADMISSION_POLICY_BINDINGS, binding);
  await run.settle(1, GRACE);
  await run.clock.advance(40 * SECOND_MS);
}

/** Destroys the nodes and disks of `c0-1` and `c0-2`, and waits out the grace period. */
export async function loseDisks(run: PluginRun): Promise<void> {
  run.kubernetes.loseNodes(1, 2);
  await run.clock.advance(20 * SECOND_MS);
}

/** Makes `c0-1`, `c0-2` and their nodes unreachable, and waits out the grace period. */
export async function loseContact(run: PluginRun): Promise<void> {
  for (const ordinal of [1, 2]) {
    const node: NodeObject = {
      metadata: { name: `node-${String(ordinal)}` },
      status: { conditions: [{ type: 'Ready', status: 'Unknown' }] },
    };
    run.kubernetes.api.put(NODES, node);
    run.down.add(`c0-${String(ordinal)}`);
  }
  await run.clock.advance(20 * SECOND_MS);
}

/** Returns all stored recoveries. */
export function recoveries(run: PluginRun): readonly RecoveryObject[] {
  return run.kubernetes.api.peekAll<RecoveryObject>(ATOMIC_CLUSTER_RECOVERY);
}

/** Returns the arguments of each `kubectl atomic` command that a text suggests. */
export function commandsIn(text: string): readonly (readonly string[])[] {
  return [...text.matchAll(/^ +kubectl atomic (.*)$/gm)].map(([, argv = '']) => argv.split(' '));
}
