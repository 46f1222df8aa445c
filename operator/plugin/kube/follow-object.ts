import { pause } from '../../../common/scheduling/pause.ts';
import type { KubernetesObject, ResourceType } from '../../controller/kubernetes-object.ts';
import { timestamp } from '../../controller/kubernetes-time.ts';
import type { CommandContext, PluginDependencies } from '../io/dependencies.ts';
import { describeFailure, PluginError } from '../io/failure.ts';
import { OPERATOR_CHECK } from './staleness.ts';
import { durationText } from '../render/text.ts';

const POLL_INTERVAL_MS = 500;
/** How long to wait for the operator to observe a change. It normally takes a few seconds. */
const OPERATOR_TIMEOUT_MS = 60_000;

type Reconciled = KubernetesObject & {
  readonly status?: { readonly observedGeneration?: number | undefined };
};

/** Work that the operator does for an object, and how to report its progress. */
export type Followed<T> = {
  readonly type: ResourceType;
  /** What messages call the work, such as `backup`. */
  readonly noun: string;
  /** @throws PluginError if the work cannot finish without intervention. */
  readonly isDone: (object: T) => boolean;
  /** Describes the progress as `STATE: MESSAGE`. */
  readonly lineOf: (object: T) => string;
  /** Consecutive lines with the same key are printed once. Default: the line itself. */
  readonly keyOf?: (line: string) => string;
  /** The command that shows the progress later. */
  readonly statusCommand: string;
  readonly timeoutMs: number;
};

type PollResult<T> =
  | { readonly type: 'observed'; readonly object: T; readonly line: string }
  /** The operator has not observed the latest spec change yet. */
  | { readonly type: 'pending' }
  | { readonly type: 'unavailable'; readonly line: string };

/**
 * Polls an object that was just written until the work is done, and prints each change on the way.
 * Interrupting the command does not stop the work.
 * @throws PluginError on timeout or interruption, or if the object is deleted.
 */
export async function followObject<T extends Reconciled>(
  written: T,
  followed: Followed<T>,
  { deps, terminal }: CommandContext,
): Promise<T> {
  const { name } = written.metadata;
  const { isDone, keyOf = (line: string) => line, statusCommand } = followed;
  const stop = terminal.stopSignal();
  const startMs = deps.clock.now();
  let lastKey = '';
  while (!stop.aborted) {
    const poll = await pollObject(written, followed, deps);
    if (poll.type === 'observed' && isDone(poll.object)) return poll.object;
    if (poll.type !== 'pending' && keyOf(poll.line) !== lastKey) {
      lastKey = keyOf(poll.line);
      terminal.print(`${timestamp(deps.clock.wallTime())} ${poll.line}`);
    }
    const why = timeoutReason(poll, deps.clock.now() - startMs, followed);
    if (why !== undefined) throw new PluginError(`${name} ${why}`);
    await pause(deps.clock, POLL_INTERVAL_MS, stop);
  }
  throw new PluginError(`${name} continues in the background; check it with ${statusCommand}`);
}

function timeoutReason<T>(
  poll: PollResult<T>,
  elapsedMs: number,
  { noun, timeoutMs }: Followed<T>,
): string | undefined {
  const elapsed = durationText(elapsedMs);
  if (poll.type === 'pending' && elapsedMs >= Math.min(OPERATOR_TIMEOUT_MS, timeoutMs)) {
    return (
      `has not been reconciled for ${elapsed}; your change is saved and takes effect when the ` +
      `operator runs; check it with ${OPERATOR_CHECK}`
    );
  }
  if (elapsedMs < timeoutMs) return undefined;
  const state = poll.type === 'observed' ? `is ${poll.line}` : 'cannot be read';
  return `${state}; timed out after ${elapsed}, but the ${noun} continues`;
}

/** Gets the object. An API error is returned as a result, so that polling continues. */
async function pollObject<T extends Reconciled>(
  { metadata: { name, uid, generation = 1 } }: T,
  { type, noun, lineOf }: Followed<T>,
  { api, namespace }: PluginDependencies,
): Promise<PollResult<T>> {
  try {
    const found = await api.get<T>(type, { namespace, name });
    if (found === undefined || found.metadata.uid !== uid) {
      throw new PluginError(`${name} has been deleted`);
    }
    const isObserved = (found.status?.observedGeneration ?? 0) >= generation;
    if (!isObserved) return { type: 'pending' };
    return { type: 'observed', object: found, line: lineOf(found) };
  } catch (error) {
    const end = describeFailure(error);
    if (error instanceof PluginError || end === undefined) throw error;
    return {
      type: 'unavailable',
      line: `cannot read the ${noun}, which continues regardless: ${end.message}`,
    };
  }
}
