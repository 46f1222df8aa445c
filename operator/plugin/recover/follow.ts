import { ATOMIC_CLUSTER_RECOVERY } from '../../api/atomic-cluster-recovery.ts';
import { delay } from '../../controller/clock.ts';
import { isFinished, type RecoveryObject } from '../../recovery/recovery-object.ts';
import { OPERATOR_PODS } from '../render/advice.ts';
import { describeFailure, PluginError } from '../io/failure.ts';
import type { PluginDependencies } from '../dependencies.ts';
import type { Terminal } from '../io/terminal.ts';
import { durationText } from '../render/text.ts';
import {
  commandText,
  isUnguarded,
  stateLine,
  stateOf,
  type RecoveryState,
} from './find-recovery.ts';
import { stepLines } from './recovery-text.ts';

const POLL_INTERVAL_MS = 500;
/** How long to wait for the operator to observe a change. It normally takes a few seconds. */
const OPERATOR_TIMEOUT_MS = 60_000;

export type CommandContext = { readonly deps: PluginDependencies; readonly terminal: Terminal };

type Target = {
  readonly states: readonly RecoveryState[];
  /** States from which none of `states` can be reached. */
  readonly tooLate?: readonly RecoveryState[];
  readonly timeoutMs: number;
};

/**
 * Polls a recovery until it reaches one of `states`, and prints each change on the way.
 * Interrupting the command does not stop the recovery.
 * @throws PluginError on timeout or interruption, or if the recovery cannot reach those states.
 */
export async function follow(
  updated: RecoveryObject,
  { states, tooLate = [], timeoutMs }: Target,
  { deps, terminal }: CommandContext,
): Promise<RecoveryObject> {
  const stop = terminal.stopSignal();
  const startMs = deps.clock.now();
  const report = changePrinter({ deps, terminal });
  while (!stop.aborted) {
    const poll = await pollRecovery(updated, deps);
    if (poll.type === 'observed') {
      if (states.includes(stateOf(poll.recovery))) return poll.recovery;
      requireReachable(poll.recovery, tooLate, deps);
    }
    if (poll.type !== 'pending') report(poll.line);
    const why = timeoutReason(poll, deps.clock.now() - startMs, timeoutMs);
    if (why !== undefined) throw new PluginError(`${updated.metadata.name} ${why}`);
    await delay(deps.clock, POLL_INTERVAL_MS, stop);
  }
  const statusCommand = commandText('status', updated.spec?.clusterName ?? '', deps);
  throw new PluginError(
    `${updated.metadata.name} continues in the background; check it with ${statusCommand}`,
  );
}

function timeoutReason(poll: PollResult, elapsedMs: number, timeoutMs: number): string | undefined {
  const elapsed = durationText(elapsedMs);
  if (poll.type === 'pending' && elapsedMs >= Math.min(OPERATOR_TIMEOUT_MS, timeoutMs)) {
    return (
      `has not been reconciled for ${elapsed}; your change is saved and takes effect when the ` +
      `operator runs; check it with ${OPERATOR_PODS}`
    );
  }
  if (elapsedMs < timeoutMs) return undefined;
  const targetFlags = poll.type === 'observed' ? `is ${poll.line}` : 'cannot be read';
  return `${targetFlags}; timed out after ${elapsed}, but the recovery continues`;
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
  const isStuck = isUnguarded(recovery) || tooLate.includes(stateOf(recovery));
  if (!isStuck && !isFinished(recovery)) return;
  const nowMs = deps.clock.wallTime().getTime();
  const steps = stepLines(recovery, { targetFlags: deps.targetFlags, nowMs });
  throw new PluginError(
    [`${recovery.metadata.name} is ${stateLine(recovery)}`, ...steps].join('\n'),
  );
}

type PollResult =
  | { readonly type: 'observed'; readonly recovery: RecoveryObject; readonly line: string }
  /** The operator has not observed the latest spec change yet. */
  | { readonly type: 'pending' }
  | { readonly type: 'unavailable'; readonly line: string };

/** Gets the recovery. An API error is returned as a result, so that polling continues. */
async function pollRecovery(
  { metadata: { name, generation = 1 } }: RecoveryObject,
  { api, namespace }: PluginDependencies,
): Promise<PollResult> {
  try {
    const found = await api.get<RecoveryObject>(ATOMIC_CLUSTER_RECOVERY, { namespace, name });
    if (found === undefined) throw new PluginError(`${name} has been deleted`);
    const isObserved = (found.status?.observedGeneration ?? 0) >= generation;
    if (!isObserved) return { type: 'pending' };
    return { type: 'observed', recovery: found, line: stateLine(found) };
  } catch (error) {
    const end = describeFailure(error);
    if (error instanceof PluginError || end === undefined) throw error;
    return {
      type: 'unavailable',
      line: `cannot read the recovery, which continues regardless: ${end.message}`,
    };
  }
}

/** Returns a function that prints a timestamped line unless it repeats the previous one. */
function changePrinter({ deps, terminal }: CommandContext): (line: string) => void {
  let last = '';
  return (line) => {
    // The Detected message contains the time without a leader, so it changes on every poll.
    const key = line.startsWith('Detected') ? 'Detected' : line;
    if (key === last) return;
    last = key;
    terminal.print(`${deps.clock.wallTime().toISOString().slice(0, 19)}Z ${line}`);
  };
}
