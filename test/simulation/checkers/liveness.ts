// Checks that a group with one working majority keeps committing, whatever happens to the other
// members, although no fault ends. Modelled on the liveness mode of TigerBeetle's simulator.
import { stallTimeoutMs } from '../../../server/raft/core/state.ts';
import type { NodeStatus } from '../../../server/raft/node/node-status.ts';
import { injectLastingFaults, type LastingFaults } from '../faults/lasting-faults.ts';
import type { Details } from '../faults/fault-targets.ts';
import type { SimulatedServer } from '../servers/simulated-server.ts';
import { check } from './violation.ts';

/** The group must commit this many times. Before each, the leader may crash. */
const ROUNDS = 3;
const CRASH_CHANCE = 0.5;
/** The bound allows for this many elections, each with its timeout and its syncs. */
const ELECTIONS = 8;
/** A vote takes two syncs at the candidate and two at the voter, and each may wait for two others. */
const SYNCS_PER_ELECTION = 8;
/** A server syncs its directories and files this often when it starts, or installs a snapshot. */
const SYNCS_PER_START = 20;
/** A leader outside the majority may need this many of its slow syncs and round trips for a commit. */
const DELAYS_PER_COMMIT = 10;

type Dependencies = Details & {
  /** Runs the group for one election timeout. Resolves with false after a violation. */
  readonly advance: () => Promise<boolean>;
  readonly start: (server: SimulatedServer) => void;
};

/** Starts with a healed group, in which a client keeps writing. The faults are still in place afterwards. */
export async function checkLiveness(deps: Dependencies): Promise<void> {
  const { targets, random } = deps;
  const status = leaderStatus(targets.servers);
  if (status === undefined) return;
  const faults = injectLastingFaults(status, deps);
  for (let round = 0; round < ROUNDS; round++) {
    if (random.chance(CRASH_CHANCE)) crashLeader(deps, faults);
    if (!(await awaitCommit(deps, faults))) return;
  }
}

/** A member of the majority starts again at once. Any other may stay down. */
function crashLeader({ targets, random, start }: Dependencies, { majority }: LastingFaults): void {
  const peer = leaderStatus(targets.servers)?.peer;
  const leader = targets.servers.find((server) => server.peer === peer);
  if (leader === undefined) return;
  targets.trace.event(leader.peer, () => 'crashes while the faults last');
  targets.stop(leader);
  if (majority.includes(leader) || random.chance(0.5)) start(leader);
}

/** Waits until one leader has appended an entry and committed it. Its first entry does not count. */
async function awaitCommit(deps: Dependencies, faults: LastingFaults): Promise<boolean> {
  const { servers, scheduler } = deps.targets;
  const startedAt = scheduler.now();
  let boundMs = majorityBoundMs(faults);
  let first: NodeStatus | undefined;
  for (;;) {
    const status = leaderStatus(servers);
    if (status !== undefined && status.term !== first?.term) first = status;
    if (status !== undefined && status.committedIndex > (first?.lastIndex ?? Infinity)) return true;
    if (status !== undefined && !faults.majority.some(({ peer }) => peer === status.peer)) {
      boundMs = majorityBoundMs(faults) + DELAYS_PER_COMMIT * faults.otherDelayMs;
    }
    check(scheduler.now() - startedAt < boundMs, 'lasting faults', () => {
      const leader =
        status === undefined ? 'no leader' : `${status.peer} leads term ${status.term}`;
      return `nothing was committed for ${Math.round(boundMs)} ms (${leader}); ${faults.text}`;
    });
    if (!(await deps.advance())) return false;
  }
}

function majorityBoundMs({ majority, majoritySyncMs }: LastingFaults): number {
  // Some seeds give each process its own election timeout, and leases add the clock drift.
  const timeouts = majority.map((server) => server.node()?.node.status().electionTimeoutMs ?? 0);
  const electionTimeoutMs = Math.max(...timeouts, 1_000);
  const electionMs = 2 * electionTimeoutMs + SYNCS_PER_ELECTION * majoritySyncMs;
  const stallMs = stallTimeoutMs({ timing: { electionTimeoutMs, clockDriftMaxMs: 0 } });
  return ELECTIONS * electionMs + SYNCS_PER_START * majoritySyncMs + 4 * stallMs;
}

function leaderStatus(servers: readonly SimulatedServer[]): NodeStatus | undefined {
  return servers
    .flatMap((server) => server.node()?.node.status() ?? [])
    .filter(({ state }) => state === 'leader' || state === 'transferring')
    .toSorted((a, b) => b.term - a.term)[0];
}
