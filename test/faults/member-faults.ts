import { rmSync } from 'node:fs';
import { MembershipError } from '../../client/errors/membership-error.ts';
import type { SimulationRandom } from '../simulation/random.ts';
import type { ServerProcess } from '../support/cluster-process.ts';
import { namesOf } from './process-faults.ts';
import type { Scene } from './scene.ts';
import type { Fault } from './tally.ts';

/** Who is to be added has to listen. */
const START_PATIENCE_MS = 10_000;

/** Hands the leadership to any server. */
export async function transfer(scene: Scene, random: SimulationRandom): Promise<void> {
  const to = random.pick(scene.cluster.servers);
  if (to === undefined) return;
  scene.journal(`the leadership is sent to ${namesOf([to])}`);
  await ask(scene, 'transfers of the leadership', () => scene.admin.transferLeader(to.peer));
}

/** Makes other servers the voters: one more, one less, or one in the place of another. */
export async function changeMembers(scene: Scene, random: SimulationRandom): Promise<void> {
  await alone(scene, async () => {
    const { servers } = scene.cluster;
    const size = random.integer(servers.length - 2, servers.length);
    const chosen = random.shuffle(servers).slice(0, size);
    scene.journal(`the members are to be ${namesOf(chosen)}`);
    await ask(scene, 'changes of members', () => scene.admin.changePeers(peersOf(chosen)));
  });
}

/** Removes a member, destroys its disk and takes it in again. */
export async function replace(scene: Scene, random: SimulationRandom): Promise<void> {
  const { admin, victims, journal } = scene;
  await alone(scene, async () => {
    const server = random.pick(victims.running());
    if (server === undefined) return;
    journal(`${namesOf([server])} is to be replaced`);
    const removed = await ask(scene, 'changes of members', () => admin.removePeer(server.peer));
    // What is not certainly removed counts, and needs its disk.
    if (!removed || !victims.running().includes(server)) return;
    await victims.end(server, 'SIGKILL');
    rmSync(server.dataPath, { recursive: true });
    scene.tally.add('removed members that lost their disk');
    victims.start(server);
    journal(`${namesOf([server])} has an empty disk`);
    await victims.settle(server, START_PATIENCE_MS, '/healthz');
    // If this fails, the server comes back when everything is put in order.
    await ask(scene, 'changes of members', () => admin.addPeer(server.peer));
  });
}

export function peersOf(servers: readonly ServerProcess[]): string {
  return servers.map(({ peer }) => peer).join(',');
}

/** One change at a time: a second one would only be refused. */
async function alone(scene: Scene, change: () => Promise<void>): Promise<void> {
  if (scene.changing.now) return;
  scene.changing.now = true;
  await change().finally(() => {
    scene.changing.now = false;
  });
}

/** Asks for something that may well fail meanwhile; counts it if it was done. */
async function ask(scene: Scene, what: Fault, call: () => Promise<unknown>): Promise<boolean> {
  try {
    await call();
    scene.tally.add(what);
    return true;
  } catch (error) {
    if (!(error instanceof MembershipError)) throw error;
    scene.journal(`${what}: ${error.message}`);
    return false;
  }
}
