import { LogIndex } from '../../../proto/model/ids.ts';
import type { CounterNode } from '../servers/counter-node.ts';
import type { GroupObserver } from '../observers/group-observer.ts';
import type { Lineages } from '../observers/lineages.ts';
import type { SimulatedServer } from '../servers/simulated-server.ts';

/** Returns why a healed group has not converged, or undefined if it has. */
export function disagreement(
  servers: readonly SimulatedServer[],
  lineages: Lineages,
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
    const problem = memberProblem(member, { observer, leader: leader.node() });
    if (problem !== undefined) return `${peer} ${problem}`;
  }
  return undefined;
}

/** Returns how a member differs from its leader, or undefined if it matches. */
function memberProblem(
  server: SimulatedServer | undefined,
  {
    observer,
    leader,
  }: { readonly observer: GroupObserver; readonly leader: CounterNode | undefined },
): string | undefined {
  const node = server?.node();
  const last = observer.committed.lastIndex();
  if (node === undefined) return 'is not running';
  if (node.pending() > 0) return `has ${node.pending()} pending operations`;
  const { knownAppliedIndex, state } = node.node.status();
  if (knownAppliedIndex !== LogIndex(last)) {
    return `(${state}) applied ${knownAppliedIndex} of ${last}`;
  }
  return node.machine.state.hash() === leader?.machine.state.hash() ? undefined : 'differs';
}
