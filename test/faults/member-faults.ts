import { rmSync } from 'node:fs';
import { MembershipError } from '../../client/errors/membership-error.ts';
import type { SimulationRandom } from '../simulation/random.ts';
import type { ServerProcess } from '../support/processes/cluster-process.ts';
import { namesOf } from './process-faults.ts';
import type { FaultContext } from './fault-context.ts';
import type { Fault } from './tally.ts';

/** Time to wait for a server to listen before it is added. */
const START_TIMEOUT_MS = 10_000;

/** Transfers leadership to a random server. */
export async function transfer(context: FaultContext, random: SimulationRandom): Promise<void> {
  const to = random.pick(context.cluster.servers);
  if (to === undefined) return;
  context.journal(`transferring leadership to ${namesOf([to])}`);
  await attempt(context, 'leadership transfers', () => context.admin.transferLeader(to.peer));
}

/** Changes the voters to a random subset of the servers. */
export async function changeMembers(
  context: FaultContext,
  random: SimulationRandom,
): Promise<void> {
  await exclusively(context, async () => {
    const { servers } = context.cluster;
    const size = random.integer(servers.length - 2, servers.length);
    const chosen = random.shuffle(servers).slice(0, size);
    context.journal(`changing the members to ${namesOf(chosen)}`);
    await attempt(context, 'membership changes', () => context.admin.changePeers(peersOf(chosen)));
  });
}

/** Removes a member, erases its disk and adds it again. */
export async function replace(context: FaultContext, random: SimulationRandom): Promise<void> {
  const { admin, processes, journal } = context;
  await exclusively(context, async () => {
    const server = random.pick(processes.running());
    if (server === undefined) return;
    journal(`replacing ${namesOf([server])}`);
    const removed = await attempt(context, 'membership changes', () =>
      admin.removePeer(server.peer),
    );
    // Unless the removal is confirmed, the server may still be a voter and must keep its disk.
    if (!removed || !processes.running().includes(server)) return;
    await processes.end(server, 'SIGKILL');
    rmSync(server.dataPath, { recursive: true });
    context.tally.add('removed members that lost their disk');
    processes.start(server);
    journal(`${namesOf([server])} has an empty disk`);
    await processes.settle(server, START_TIMEOUT_MS, '/healthz');
    // If this fails, the server is added again at the end of the window.
    await attempt(context, 'membership changes', () => admin.addPeer(server.peer));
  });
}

export function peersOf(servers: readonly ServerProcess[]): string {
  return servers.map(({ peer }) => peer).join(',');
}

/** Runs a membership change unless one is in progress, in which case the leader would reject it. */
async function exclusively(context: FaultContext, change: () => Promise<void>): Promise<void> {
  if (context.changing.now) return;
  context.changing.now = true;
  await change().finally(() => {
    context.changing.now = false;
  });
}

/**
 * Runs an admin call that other faults may cause to fail. Counts it and returns true on success.
 */
async function attempt(
  context: FaultContext,
  what: Fault,
  call: () => Promise<unknown>,
): Promise<boolean> {
  try {
    await call();
    context.tally.add(what);
    return true;
  } catch (error) {
    if (!(error instanceof MembershipError)) throw error;
    context.journal(`${what}: ${error.message}`);
    return false;
  }
}
