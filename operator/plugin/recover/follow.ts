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
/** An operator that runs looks every few seconds. */
const HEARD_WITHIN_MS = 60_000;

export type Tools = { readonly ports: PluginPorts; readonly terminal: Terminal };

type Destination = {
  readonly states: readonly RecoveryState[];
  /** From here on nothing leads there any more. */
  readonly tooLate?: readonly RecoveryState[];
  readonly timeoutMs: number;
};

/**
 * Waits until a recovery is where it should be, and tells every change before that. Whoever stops
 * looking stops nothing else. @throws PluginError when it does not get there, or not in time.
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
    if (look.type === 'heard') {
      if (states.includes(stateOf(look.recovery))) return look.recovery;
      requireWay(look.recovery, tooLate, ports);
    }
    if (look.type !== 'unheard') tell(look.line);
    const why = endOfPatience(look, ports.clock.now() - startMs, timeoutMs);
    if (why !== undefined) throw new PluginError(`${said.metadata.name} ${why}`);
    await delay(ports.clock, LOOK_AGAIN_MS, stop);
  }
  const again = commandText('status', said.spec?.clusterName ?? '', ports);
  throw new PluginError(`${said.metadata.name} goes on without you; look again with ${again}`);
}

function endOfPatience(look: Look, elapsedMs: number, timeoutMs: number): string | undefined {
  const elapsed = durationText(elapsedMs);
  if (look.type === 'unheard' && elapsedMs >= Math.min(HEARD_WITHIN_MS, timeoutMs)) {
    return `was not looked at by the operator for ${elapsed}; what was said stands, and counts once it runs: ${OPERATOR_PODS}`;
  }
  if (elapsedMs < timeoutMs) return undefined;
  const where = look.type === 'heard' ? `is ${look.line}` : 'cannot be seen';
  return `${where}; it goes on, but ${elapsed} are over`;
}

/** Where it has come to, and what a person can do there. */
export function tellEnd(recovery: RecoveryObject, { ports, terminal }: Tools): void {
  const { where, clock } = ports;
  const steps = stepLines(recovery, { where, nowMs: clock.wallTime().getTime() });
  const isReadOnly = stateOf(recovery) === 'ReadOnly';
  const line = isReadOnly
    ? 'ReadOnly: reads are served again, writes wait for you'
    : lineOf(recovery);
  terminal.print([line, ...steps].join('\n'));
}

/** @throws PluginError when it cannot get where it should by itself. */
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
  | { readonly type: 'heard'; readonly recovery: RecoveryObject; readonly line: string }
  /** The operator has not looked at it since a person has said something. */
  | { readonly type: 'unheard' }
  | { readonly type: 'away'; readonly line: string };

/** An API server that is away for a moment ends nothing. */
async function lookQuietly(
  { metadata: { name, generation = 1 } }: RecoveryObject,
  { api, namespace }: PluginPorts,
): Promise<Look> {
  try {
    const found = await api.get<RecoveryObject>(ATOMIC_CLUSTER_RECOVERY, { namespace, name });
    if (found === undefined) throw new PluginError(`${name} is gone: somebody deleted it`);
    const isHeard = (found.status?.observedGeneration ?? 0) >= generation;
    if (!isHeard) return { type: 'unheard' };
    return { type: 'heard', recovery: found, line: lineOf(found) };
  } catch (error) {
    const end = endOf(error);
    if (error instanceof PluginError || end === undefined) throw error;
    return { type: 'away', line: `cannot be seen, but goes on: ${end.message}` };
  }
}

/** Lines with the time, those alone that are new. */
function changeTeller({ ports, terminal }: Tools): (line: string) => void {
  let last = '';
  return (line) => {
    // How long there has been no leader is new each time.
    const news = line.startsWith('Detected') ? 'Detected' : line;
    if (news === last) return;
    last = news;
    terminal.print(`${ports.clock.wallTime().toISOString().slice(0, 19)}Z ${line}`);
  };
}
