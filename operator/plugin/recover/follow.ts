import { ATOMIC_CLUSTER_RECOVERY } from '../../api/atomic-cluster-recovery.ts';
import { isFinished, type RecoveryObject } from '../../recovery/recovery-object.ts';
import { PluginError } from '../io/failure.ts';
import type { CommandContext, PluginDependencies } from '../io/dependencies.ts';
import { followObject, type Followed } from '../kube/follow-object.ts';
import {
  commandText,
  hasRejectedRaises,
  isUnguarded,
  stateLine,
  stateOf,
  type RecoveryState,
} from './find-recovery.ts';
import { stepLines } from './recovery-text.ts';

type Target = {
  readonly states: readonly RecoveryState[];
  /** States from which none of `states` can be reached. */
  readonly tooLate?: readonly RecoveryState[];
  /** Returns true to continue although the recovery is in one of `states`. */
  readonly keepWaiting?: (recovery: RecoveryObject) => boolean;
  readonly timeoutMs: number;
};

/**
 * Polls a recovery until it reaches one of `states`, and prints each change on the way.
 * Interrupting the command does not stop the recovery.
 * @throws PluginError on timeout or interruption, or if the recovery cannot reach those states.
 */
export async function follow(
  updated: RecoveryObject,
  { states, tooLate = [], keepWaiting = () => false, timeoutMs }: Target,
  context: CommandContext,
): Promise<RecoveryObject> {
  const { deps } = context;
  const followed: Followed<RecoveryObject> = {
    type: ATOMIC_CLUSTER_RECOVERY,
    noun: 'recovery',
    isDone: (recovery) => {
      if (states.includes(stateOf(recovery))) return !keepWaiting(recovery);
      requireReachable(recovery, tooLate, deps);
      return false;
    },
    lineOf: stateLine,
    // The Detected message contains the time without a leader, so it changes on every poll.
    keyOf: (line) => (line.startsWith('Detected') ? 'Detected' : line),
    statusCommand: commandText('status', updated.spec?.clusterName ?? '', deps),
    timeoutMs,
  };
  return followObject(updated, followed, context);
}

/** Prints the state that a recovery has reached and the possible next steps. */
export function printOutcome(recovery: RecoveryObject, { deps, terminal }: CommandContext): void {
  const { targetFlags, clock } = deps;
  const steps = stepLines(recovery, { targetFlags, nowMs: clock.wallTime().getTime() });
  const isReadOnly = stateOf(recovery) === 'ReadOnly';
  const line = isReadOnly
    ? 'ReadOnly: the cluster serves reads again; writes are disabled until you reopen it'
    : stateLine(recovery);
  terminal.print([line, ...steps].join('\n'));
}

/** @throws PluginError if the recovery cannot reach the target state without intervention. */
function requireReachable(
  recovery: RecoveryObject,
  tooLate: readonly RecoveryState[],
  deps: PluginDependencies,
): void {
  const isStuck =
    isUnguarded(recovery) || hasRejectedRaises(recovery) || tooLate.includes(stateOf(recovery));
  if (!isStuck && !isFinished(recovery)) return;
  const nowMs = deps.clock.wallTime().getTime();
  const steps = stepLines(recovery, { targetFlags: deps.targetFlags, nowMs });
  throw new PluginError(
    [`${recovery.metadata.name} is ${stateLine(recovery)}`, ...steps].join('\n'),
  );
}
