import { NEXT_RELEASE } from '../model/next-release.ts';
import type { GroupObserver } from '../observers/group-observer.ts';
import type { ReportedTolerance } from '../mutants/bug.ts';
import { missingTolerance } from './fault-tolerance.ts';
import type { Lineages } from '../observers/lineages.ts';
import type { SimulatedServer } from '../servers/simulated-server.ts';

/** Returns why a healed group has not converged, or undefined if it has. */
export function disagreement(
  servers: readonly SimulatedServer[],
  lineages: Lineages,
  toleranceOf: ReportedTolerance,
): string | undefined {
  const leaders = servers.filter((server) => server.node()?.node.isLeader() === true);
  const [leader] = leaders;
  if (leader === undefined || leaders.length > 1) return `${leaders.length} leaders`;
  const { observer } = leader.tracker;
  if (observer !== lineages.newest()) return `${leader.peer} leads a superseded lineage`;
  const { voters, learners, outgoing } = observer.configurations.latest();
  if (outgoing !== undefined) return 'joint consensus has not ended';
  for (const peer of [...voters, ...learners]) {
    const member = servers.find((server) => server.peer === peer);
    const problem = memberProblem(member, observer);
    if (problem !== undefined) return `${peer} ${problem}`;
  }
  const status = leader.node()?.node.status();
  if (status === undefined) return undefined;
  const { formatVersion } = status.configuration;
  if (formatVersion < NEXT_RELEASE.newest)
    return `the configuration has format version ${formatVersion}`;
  return missingTolerance(status, toleranceOf);
}

/** Returns how a member lags, if it does. `StateMachineSafety` compares the states. */
function memberProblem(
  server: SimulatedServer | undefined,
  { committed, counters }: GroupObserver,
): string | undefined {
  const node = server?.node();
  if (node === undefined) return 'is not running';
  if (server?.hasCorruptMemory() === true) return 'still runs with corrupt memory';
  if (node.pending() > 0) return `has ${node.pending()} pending operations`;
  // The leader of an idle group still writes ticks, so a member may always lag behind the latest.
  let last = committed.lastIndex();
  while (counters.isTick(last)) last--;
  const { knownAppliedIndex, state, problems } = node.node.status();
  const problem = problems.find(({ active }) => active);
  if (problem !== undefined) return `reports ${problem.kind}: ${problem.message}`;
  return knownAppliedIndex < last
    ? `(${state}) applied ${knownAppliedIndex} of ${last}`
    : undefined;
}
