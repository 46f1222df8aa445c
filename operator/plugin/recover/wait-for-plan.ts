import type { AtomicClusterObject } from '../../observation/kubernetes-objects.ts';
import type { RecoveryObject } from '../../recovery/recovery-object.ts';
import type { CommandContext } from '../io/dependencies.ts';
import { stateOf } from './find-recovery.ts';
import { follow } from './follow.ts';

const POD_START_MS = 60_000;

/**
 * Waits until a recovery has a plan, or needs a decision from the administrator. Waits up to a
 * minute for starting pods, because the operator can read their disks as soon as they run.
 * @throws PluginError as {@link follow} does.
 */
export async function waitForPlan(
  requested: RecoveryObject,
  { cluster, timeoutMs }: { readonly cluster: AtomicClusterObject; readonly timeoutMs: number },
  context: CommandContext,
): Promise<RecoveryObject> {
  const { clock } = context.deps;
  const deadlineMs = clock.now() + timeoutMs;
  const states = ['Planned', 'Incomplete', 'Completed'] as const;
  const found = await follow(requested, { states, timeoutMs }, context);

  const starting = startingVoters(found, cluster);
  const since = found.status?.since;
  if (starting.length === 0 || since === undefined) return found;
  // The operator's clock may be ahead of this machine's.
  const ageMs = Math.max(0, clock.wallTime().getTime() - Date.parse(since));
  const untilMs = Math.min(clock.now() + POD_START_MS - ageMs, deadlineMs);
  if (untilMs <= clock.now()) return found;

  context.terminal.warn(`waiting up to a minute for ${starting.join(', ')} to start`);
  const keepWaiting = (recovery: RecoveryObject): boolean =>
    stateOf(recovery) === 'Incomplete' && clock.now() < untilMs;
  return follow(found, { states, keepWaiting, timeoutMs: deadlineMs - clock.now() }, context);
}

/** Returns the names of the voters that prevent a plan because their pods have not started. */
function startingVoters(recovery: RecoveryObject, cluster: AtomicClusterObject): readonly string[] {
  if (stateOf(recovery) !== 'Incomplete') return [];
  const { members = [] } = cluster.status ?? {};
  const { replicas = [] } = recovery.status ?? {};
  const { acceptMissing = [] } = recovery.spec ?? {};
  return replicas
    .filter(({ name, state }) => state === 'Starting' && !acceptMissing.includes(name))
    .map(({ name }) => name)
    .filter((name) => members.some((member) => member.name === name && member.votes));
}
