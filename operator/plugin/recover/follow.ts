import { ATOMIC_CLUSTER_RECOVERY } from '../../api/atomic-cluster-recovery.ts';
import { delay } from '../../controller/clock.ts';
import { isFinished, type RecoveryObject } from '../../recovery/recovery-object.ts';
import { OPERATOR_PODS } from '../render/advice.ts';
import { endOf, PluginError } from '../io/failure.ts';
import type { PluginPorts } from '../dependencies.ts';
import type { Terminal } from '../io/terminal.ts';
import { durationText } from '../render/text.ts';
import { commandText, isUnguarded, lineOf, stateOf, type RecoveryState } from './find-recovery.ts';
import { stepLines } from './recovery-text.ts';

const LOOK_AGAIN_MS = 500;
/** How long to wait for the operator to observe a change. It normally takes a few seconds. */
const HEARD_WITHIN_MS = 60_000;

export type Tools = { readonly ports: PluginPorts; readonly terminal: Terminal };

type Destination = {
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
  said: RecoveryObject,
  { states, tooLate = [], timeoutMs }: Destination,
  { ports, terminal }: Tools,
): Promise<RecoveryObject> {
  const stop = terminal.stopSignal();
  const startMs = ports.clock.now();
  const tell = changeTeller({ ports, terminal });
  while (!stop.aborted) {
    const look = await lookQuietly(said, ports);
    if (look.type === 'observed') {
      if (states.includes(stateOf(look.recovery))) return look.recovery;
      requireWay(look.recovery, tooLate, ports);
    }
    if (look.type !== 'pending') tell(look.line);
    const why = endOfPatience(look, ports.clock.now() - startMs, timeoutMs);
    if (why !== undefined) throw new PluginError(`${said.metadata.name} ${why}`);
    await delay(ports.clock, LOOK_AGAIN_MS, stop);
  }
  const again = commandText('status', said.spec?.clusterName ?? '', ports);
  throw new PluginError(
    `${said.metadata.name} continues in the background; check it with ${again}`,
  );
}

function endOfPatience(look: Look, elapsedMs: number, timeoutMs: number): string | undefined {
  const elapsed = durationText(elapsedMs);
  if (look.type === 'pending' && elapsedMs >= Math.min(HEARD_WITHIN_MS, timeoutMs)) {
    return (
      `has not been reconciled for ${elapsed}; your change is saved and takes effect when the ` +
      `operator runs; check it with ${OPERATOR_PODS}`
    );
  }
  if (elapsedMs < timeoutMs) return undefined;
  const where = look.type === 'observed' ? `is ${look.line}` : 'cannot be read';
  return `${where}; timed out after ${elapsed}, but the recovery continues`;
}

/** Prints the state that a recovery has reached and the possible next steps. */
export function tellEnd(recovery: RecoveryObject, { ports, terminal }: Tools): void {
  const { where, clock } = ports;
  const steps = stepLines(recovery, { where, nowMs: clock.wallTime().getTime() });
  const isReadOnly = stateOf(recovery) === 'ReadOnly';
  const line = isReadOnly
    ? 'ReadOnly: the cluster serves reads again; writes are disabled until you reopen it'
    : lineOf(recovery);
  terminal.print([line, ...steps].join('\n'));
}

/** @throws PluginError if the recovery cannot reach the target state without intervention. */
function requireWay(
  recovery: RecoveryObject,
  tooLate: readonly RecoveryState[],
  ports: PluginPorts,
): void {
  const isStuck = isUnguarded(recovery) || tooLate.includes(stateOf(recovery));
  if (!isStuck && !isFinished(recovery)) return;
  const nowMs = ports.clock.wallTime().getTime();
  const steps = stepLines(recovery, { where: ports.where, nowMs });
  throw new PluginError([`${recovery.metadata.name} is ${lineOf(recovery)}`, ...steps].join('\n'));
}

type Look =
  | { readonly type: 'observed'; readonly recovery: RecoveryObject; readonly line: string }
  /** The operator has not observed the latest spec change yet. */
  | { readonly type: 'pending' }
  | { readonly type: 'unavailable'; readonly line: string };

/** Gets the recovery. An API error is returned as a result, so that polling continues. */
async function lookQuietly(
  { metadata: { name, generation = 1 } }: RecoveryObject,
  { api, namespace }: PluginPorts,
): Promise<Look> {
  try {
    const found = await api.get<RecoveryObject>(ATOMIC_CLUSTER_RECOVERY, { namespace, name });
    if (found === undefined) throw new PluginError(`${name} has been deleted`);
    const isHeard = (found.status?.observedGeneration ?? 0) >= generation;
    if (!isHeard) return { type: 'pending' };
    return { type: 'observed', recovery: found, line: lineOf(found) };
  } catch (error) {
    const end = endOf(error);
    if (error instanceof PluginError || end === undefined) throw error;
    return {
      type: 'unavailable',
      line: `cannot read the recovery, which continues regardless: ${end.message}`,
    };
  }
}

/** Returns a function that prints a timestamped line unless it repeats the previous one. */
function changeTeller({ ports, terminal }: Tools): (line: string) => void {
  let last = '';
  return (line) => {
    // The Detected message contains the time without a leader, so it changes on every poll.
    const news = line.startsWith('Detected') ? 'Detected' : line;
    if (news === last) return;
    last = news;
    terminal.print(`${ports.clock.wallTime().toISOString().slice(0, 19)}Z ${line}`);
  };
}
