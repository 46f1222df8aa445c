import { once } from 'node:events';
import { pauseFor } from '../../client/cli/terminal.ts';
import type { SimulationRandom } from '../simulation/random.ts';
import type { SmallDisk } from '../support/small-disk.ts';
import type { ServerProcess } from '../support/cluster-process.ts';
import { chooseVictim, kill, namesOf } from './process-faults.ts';
import type { Scene } from './scene.ts';
import type { Fault } from './tally.ts';

/** A server that cannot write ends by itself; one that had nothing to write is ended. */
const PATIENCE_MS = 5_000;

type Breakage = {
  readonly what: Fault;
  readonly begin: (disk: SmallDisk) => void;
  readonly end: (disk: SmallDisk) => void;
};

/** No space is left on the disk of a server; it is back when there is some. */
export function fullDisk(scene: Scene, random: SimulationRandom): Promise<void> {
  return breakDisk(scene, random, {
    what: 'full disks',
    begin: (disk) => {
      disk.fill();
    },
    end: (disk) => {
      disk.free();
    },
  });
}

/** A disk fails: whatever writes or syncs is refused until it is mounted anew. */
export function failingDisk(scene: Scene, random: SimulationRandom): Promise<void> {
  return breakDisk(scene, random, {
    what: 'failing disks',
    begin: (disk) => {
      disk.fail();
    },
    end: (disk) => {
      disk.repair();
    },
  });
}

/** Writes to a disk take as long as this, and then succeed. */
export async function stallingDisk(
  scene: Scene,
  random: SimulationRandom,
  forMs: number,
): Promise<void> {
  const { victims, tally, journal, stop } = scene;
  const { server, disk } = chooseDisk(scene, random);
  if (server === undefined || disk === undefined) return;
  journal(`the disk of ${namesOf([server])} stalls for ${forMs.toFixed(0)} ms`);
  // Who removed its data now would stall as well.
  victims.hold(server);
  await disk.stall(() => pauseFor(forMs, stop));
  victims.release(server);
  tally.add('stalling disks');
}

/** The power of all is cut at once: each has what it had synced, and nothing else. */
export async function powerCut(
  scene: Scene,
  _random: SimulationRandom,
  forMs: number,
): Promise<void> {
  const { disks, victims, tally, journal } = scene;
  const chosen = victims.running();
  if (chosen.length === 0) return;
  journal(`no power for ${namesOf(chosen)}`);
  for (const server of chosen) victims.hold(server);
  for (const { number } of chosen) disks[number]?.fail();
  tally.add('power cuts');
  await kill(scene, chosen, forMs, ({ number }) => disks[number]?.repair());
}

function chooseDisk(
  scene: Scene,
  random: SimulationRandom,
): { readonly server?: ServerProcess | undefined; readonly disk?: SmallDisk | undefined } {
  const server = chooseVictim(scene, random, scene.victims.awake());
  return { server, disk: server && scene.disks[server.number] };
}

async function breakDisk(
  scene: Scene,
  random: SimulationRandom,
  { what, begin, end }: Breakage,
): Promise<void> {
  const { victims, tally, journal, stop } = scene;
  const { server, disk } = chooseDisk(scene, random);
  if (server === undefined || disk === undefined) return;
  journal(`${what}: that of ${namesOf([server])}`);
  const ended = once(server.child, 'exit');
  victims.hold(server);
  begin(disk);
  await Promise.race([ended, pauseFor(PATIENCE_MS, stop)]);
  if (server.child.exitCode !== null) tally.add(what);
  await victims.end(server, 'SIGKILL');
  end(disk);
  victims.start(server);
}
