import { pauseFor } from '../../client/cli/terminal.ts';
import type { SimulationRandom } from '../simulation/random.ts';
import type { ServerProcess } from '../support/cluster-process.ts';
import type { Scene } from './scene.ts';

const PAUSE_MIN_MS = 100;
const PAUSE_MAX_MS = 10_000;
const LONG_PAUSE_MS = 60_000;
/** How long the next one of a rolling restart waits for this one. */
const ROLL_PATIENCE_MS = 3_000;
/** Leaders are worth more than chance would give them. */
const AIM_AT_LEADER = 0.4;

/** A server to do something to: often the leader. */
export function chooseVictim(
  scene: Scene,
  random: SimulationRandom,
  among: readonly ServerProcess[],
): ServerProcess | undefined {
  const leader = scene.leader();
  const aims = random.chance(AIM_AT_LEADER);
  return aims && leader !== undefined && among.includes(leader) ? leader : random.pick(among);
}

/** kill -9 of one server. */
export async function killOne(
  scene: Scene,
  random: SimulationRandom,
  downMs: number,
): Promise<void> {
  const victim = chooseVictim(scene, random, scene.victims.running());
  if (victim !== undefined) await kill(scene, [victim], downMs);
}

/** kill -9 of more than half of the servers at once. */
export async function killMost(
  scene: Scene,
  random: SimulationRandom,
  downMs: number,
): Promise<void> {
  const running = scene.victims.running();
  const most = Math.floor(scene.cluster.servers.length / 2) + 1;
  await kill(scene, random.shuffle(running).slice(0, most), downMs);
}

/** kill -9 of all at once. */
export async function killAll(
  scene: Scene,
  _random: SimulationRandom,
  downMs: number,
): Promise<void> {
  await kill(scene, scene.victims.running(), downMs);
}

/** kill -9 of these at once. Each is started again after the time, once `prepare` has seen to what it needs. */
export async function kill(
  scene: Scene,
  chosen: readonly ServerProcess[],
  downMs: number,
  prepare?: (server: ServerProcess) => void,
): Promise<void> {
  const { victims, tally, journal, stop } = scene;
  journal(`kill -9 of ${namesOf(chosen)} for ${downMs.toFixed(0)} ms`);
  await Promise.all(chosen.map((server) => victims.end(server, 'SIGKILL')));
  tally.add('kills', chosen.length);
  await pauseFor(downMs, stop);
  for (const server of chosen) {
    prepare?.(server);
    victims.start(server);
  }
}

/** One server stands still for 0.1 to 10 s: short times are as frequent as long ones. */
export async function pauseOne(scene: Scene, random: SimulationRandom): Promise<void> {
  const { victims, tally, stop } = scene;
  const victim = chooseVictim(scene, random, victims.awake());
  if (victim === undefined) return;
  const span = Math.log(PAUSE_MAX_MS / PAUSE_MIN_MS);
  const forMs = PAUSE_MIN_MS * Math.exp(random.fraction() * span);
  scene.journal(`pause of ${namesOf([victim])} for ${forMs.toFixed(0)} ms`);
  const { child } = victim;
  const resume = victims.pause(victim);
  await pauseFor(forMs, stop);
  resume();
  // Who was killed meanwhile never went on.
  if (victim.child === child && !stop.aborted) tally.add('pauses');
}

/** One server stands still for a minute, and is killed by nobody. */
export async function pauseLong(scene: Scene, random: SimulationRandom): Promise<void> {
  const { victims, tally, stop } = scene;
  const victim = chooseVictim(scene, random, victims.awake());
  if (victim === undefined) return;
  scene.journal(`pause of ${namesOf([victim])} for a minute`);
  victims.hold(victim);
  const resume = victims.pause(victim);
  await pauseFor(LONG_PAUSE_MS, stop);
  resume();
  victims.release(victim);
  if (!stop.aborted) tally.add('pauses of 60 s');
}

/** The wall clock of a server is an hour wrong for some time: nothing that matters may go by it. */
export async function jumpClock(
  scene: Scene,
  random: SimulationRandom,
  forMs: number,
): Promise<void> {
  const { cluster, victims, tally, journal, stop } = scene;
  const victim = chooseVictim(scene, random, victims.awake());
  if (victim === undefined) return;
  const { child } = victim;
  // The signal ends a process that has not begun to listen for it.
  if ((await cluster.http(victim, '/readyz'))?.ok !== true || victim.child !== child) return;
  journal(`the clock of ${namesOf([victim])} jumps, and back in ${forMs.toFixed(0)} ms`);
  child.kill('SIGUSR2');
  await pauseFor(forMs, stop);
  child.kill('SIGUSR2');
  tally.add('jumps of the clock', 2);
}

/** SIGTERM and a start for each server, one after the other. */
export async function roll(scene: Scene, random: SimulationRandom): Promise<void> {
  const { victims, tally, journal, stop } = scene;
  for (const server of random.shuffle(scene.cluster.servers)) {
    if (!victims.awake().includes(server) || stop.aborted) continue;
    journal(`SIGTERM to ${namesOf([server])}`);
    await victims.end(server, 'SIGTERM');
    tally.add('restarts by SIGTERM');
    victims.start(server);
    await victims.settle(server, ROLL_PATIENCE_MS);
  }
}

export function namesOf(servers: readonly ServerProcess[]): string {
  return servers.map(({ number }) => `server ${String(number)}`).join(', ') || 'nobody';
}
