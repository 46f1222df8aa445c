import type { DiskCopy, SimulatedServer } from '../servers/simulated-server.ts';
import type { Fault } from './fault-plan.ts';
import type { Details, FaultTargets } from './fault-targets.ts';

const POLL_MS = 100;
const POLLS_MAX = 100;
const DOWN_MS_MAX = 1_500;

/**
 * Copies a member's disk, and later stops the member and puts the copy back. The copy is put back
 * only if Raft tolerates the loss, so all safety checkers still apply.
 */
export function injectStaleCopy(fault: Fault, target: SimulatedServer, details: Details): false {
  if (target.tracker.isEmpty() || target.diskIsFaulty) return false;
  if (target.rottenFile !== undefined) return false;
  const copy = target.copyDisk();
  const { targets } = details;
  void replaceLater(target, { copy, afterMs: fault.durationMs }, details).then((isReplaced) => {
    if (isReplaced) targets.count(fault.kind);
  });
  return false;
}

async function replaceLater(
  target: SimulatedServer,
  { copy, afterMs }: { readonly copy: DiskCopy; readonly afterMs: number },
  { targets, random }: Details,
): Promise<boolean> {
  const { scheduler, timers, trace } = targets;
  await scheduler.sleep(afterMs);
  for (let poll = 0; poll < POLLS_MAX; poll++) {
    if (timers.areOver() || target.disk !== copy.source) return false;
    if (isTolerated(target, copy, targets)) {
      trace.event(target.peer, () => `gets its disk of index ${copy.durable.durableIndex()} back`);
      targets.stop(target);
      target.putBack(copy);
      targets.restartAfter(target, random.between(0, DOWN_MS_MAX));
      return true;
    }
    await scheduler.sleep(POLL_MS);
  }
  return false;
}

/**
 * Returns true if no quorum relies on what the member would forget: the copy has the current
 * configuration, and every other voter has a committed entry that is at least as recent as the
 * member's last entry and vote.
 */
function isTolerated(
  target: SimulatedServer,
  copy: DiskCopy,
  { operator, servers }: FaultTargets,
): boolean {
  if (!operator.mayLose(target)) return false;
  const { observer, durable } = target.tracker;
  const { committed, configurations, logs } = observer;
  const last = committed.at(committed.lastIndex())?.entry.id;
  if (last === undefined || last.term < durable.term() || last.index < durable.lastLog().index) {
    return false;
  }
  const configuration = committed.at(logs.configurationIndexAt(last) ?? 0)?.entry.id;
  if (configuration === undefined || !copy.durable.holdsDurably(configuration)) return false;
  const { voters } = configurations.latest();
  return servers
    .filter((server) => server !== target && voters.has(server.peer))
    .every(({ tracker }) => tracker.durable.holdsDurably(last));
}
