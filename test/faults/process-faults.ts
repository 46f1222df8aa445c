import { pauseFor } from '../../server/cli/terminal.ts';
import type { SimulationRandom } from '../simulation/random.ts';
import type { ServerProcess } from '../support/processes/cluster-process.ts';
import type { FaultContext } from './fault-context.ts';

const PAUSE_MIN_MS = 100;
const PAUSE_MAX_MS = 10_000;
const LONG_PAUSE_MS = 60_000;
/** Maximum time that a rolling restart waits for each server to become ready. */
const ROLL_TIMEOUT_MS = 3_000;
/** Probability of targeting the leader instead of a random server. */
const AIM_AT_LEADER = 0.4;

/** Chooses the server for a fault, with a bias towards the leader. */
export function chooseTarget(
  context: FaultContext,
  random: SimulationRandom,
  among: readonly ServerProcess[],
): ServerProcess | undefined {
  const leader = context.leader();
  const aims = random.chance(AIM_AT_LEADER);
  return aims && leader !== undefined && among.includes(leader) ? leader : random.pick(among);
}

/** Kills one server with SIGKILL. */
export async function killOne(
  context: FaultContext,
  random: SimulationRandom,
  downMs: number,
): Promise<void> {
  const target = chooseTarget(context, random, context.processes.running());
  if (target !== undefined) await kill(context, [target], downMs);
}

/** Kills a majority of the servers at once with SIGKILL. */
export async function killMost(
  context: FaultContext,
  random: SimulationRandom,
  downMs: number,
): Promise<void> {
  const running = context.processes.running();
  const most = Math.floor(context.cluster.servers.length / 2) + 1;
  await kill(context, random.shuffle(running).slice(0, most), downMs);
}

/** Kills all servers at once with SIGKILL. */
export async function killAll(
  context: FaultContext,
  _random: SimulationRandom,
  downMs: number,
): Promise<void> {
  await kill(context, context.processes.running(), downMs);
}

/**
 * Kills the servers at once with SIGKILL. After `downMs`, calls `prepare` for each and restarts it.
 */
export async function kill(
  context: FaultContext,
  chosen: readonly ServerProcess[],
  downMs: number,
  prepare?: (server: ServerProcess) => void,
): Promise<void> {
  const { processes, tally, journal, stop } = context;
  journal(`kill -9 of ${namesOf(chosen)} for ${downMs.toFixed(0)} ms`);
  await Promise.all(chosen.map((server) => processes.end(server, 'SIGKILL')));
  tally.add('kills', chosen.length);
  await pauseFor(downMs, stop);
  for (const server of chosen) {
    prepare?.(server);
    processes.start(server);
  }
}

/** Pauses one server for 0.1 to 10 s, with a log-uniform distribution. */
export async function pauseOne(context: FaultContext, random: SimulationRandom): Promise<void> {
  const { processes, tally, stop } = context;
  const target = chooseTarget(context, random, processes.awake());
  if (target === undefined) return;
  const span = Math.log(PAUSE_MAX_MS / PAUSE_MIN_MS);
  const forMs = PAUSE_MIN_MS * Math.exp(random.fraction() * span);
  context.journal(`pause of ${namesOf([target])} for ${forMs.toFixed(0)} ms`);
  const { child } = target;
  const resume = processes.pause(target);
  await pauseFor(forMs, stop);
  resume();
  // Do not count the pause if the process was killed before it resumed.
  if (target.child === child && !stop.aborted) tally.add('pauses');
}

/** Pauses one server for a minute and protects it from other process faults. */
export async function pauseLong(context: FaultContext, random: SimulationRandom): Promise<void> {
  const { processes, tally, stop } = context;
  const target = chooseTarget(context, random, processes.awake());
  if (target === undefined) return;
  context.journal(`pause of ${namesOf([target])} for a minute`);
  processes.hold(target);
  const resume = processes.pause(target);
  await pauseFor(LONG_PAUSE_MS, stop);
  resume();
  processes.release(target);
  if (!stop.aborted) tally.add('pauses of 60 s');
}

/**
 * Shifts a server's wall clock by an hour for `forMs`. Correctness must not depend on the wall
 * clock.
 */
export async function jumpClock(
  context: FaultContext,
  random: SimulationRandom,
  forMs: number,
): Promise<void> {
  const { cluster, processes, tally, journal, stop } = context;
  const target = chooseTarget(context, random, processes.awake());
  if (target === undefined) return;
  const { child } = target;
  // SIGUSR2 terminates a process that has not installed its handler yet.
  if ((await cluster.probe(target, '/readyz'))?.ok !== true || target.child !== child) return;
  journal(`the clock of ${namesOf([target])} jumps, and back in ${forMs.toFixed(0)} ms`);
  child.kill('SIGUSR2');
  await pauseFor(forMs, stop);
  child.kill('SIGUSR2');
  tally.add('clock jumps', 2);
}

/** Restarts the servers one at a time with SIGTERM. */
export async function roll(context: FaultContext, random: SimulationRandom): Promise<void> {
  const { processes, tally, journal, stop } = context;
  for (const server of random.shuffle(context.cluster.servers)) {
    if (!processes.awake().includes(server) || stop.aborted) continue;
    journal(`SIGTERM to ${namesOf([server])}`);
    await processes.end(server, 'SIGTERM');
    tally.add('restarts by SIGTERM');
    processes.start(server);
    await processes.settle(server, ROLL_TIMEOUT_MS);
  }
}

export function namesOf(servers: readonly ServerProcess[]): string {
  return servers.map(({ number }) => `server ${String(number)}`).join(', ') || 'no servers';
}
