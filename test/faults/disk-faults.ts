import { once } from 'node:events';
import { pauseFor } from '../../server/cli/terminal.ts';
import type { SimulationRandom } from '../simulation/random.ts';
import { restoreDisk, slowDisk } from '../support/disk/slow-disk.ts';
import type { SmallDisk } from '../support/disk/small-disk.ts';
import type { ServerProcess } from '../support/processes/cluster-process.ts';
import { chooseTarget, kill, namesOf } from './process-faults.ts';
import type { FaultContext } from './fault-context.ts';
import type { Fault } from './tally.ts';

/**
 * Time for a server to exit after a failed write. A server that had nothing to write is then
 * killed.
 */
const EXIT_TIMEOUT_MS = 5_000;

const SLOW_SYNC_MS = { min: 100, max: 1_000 };
const SLOW_DISK_FACTOR = 5;

type DiskFault = {
  readonly what: Fault;
  /** The fault counts only if the server exits. */
  readonly isFatal: boolean;
  readonly begin: (disk: SmallDisk) => void;
  readonly end: (disk: SmallDisk) => void;
};

/** Fills a server's disk, then kills the server, frees the space and restarts it. */
export function fullDisk(context: FaultContext, random: SimulationRandom): Promise<void> {
  return breakDisk(context, random, {
    what: 'full disks',
    isFatal: false,
    begin: (disk) => {
      disk.fill();
    },
    end: (disk) => {
      disk.free();
    },
  });
}

/** Makes all writes and syncs on a disk fail until it is remounted. */
export function failingDisk(context: FaultContext, random: SimulationRandom): Promise<void> {
  return breakDisk(context, random, {
    what: 'failing disks',
    isFatal: true,
    begin: (disk) => {
      disk.fail();
    },
    end: (disk) => {
      disk.repair();
    },
  });
}

/** Blocks writes to a disk for `forMs`, after which they succeed. */
export async function stallingDisk(
  context: FaultContext,
  random: SimulationRandom,
  forMs: number,
): Promise<void> {
  const { processes, tally, journal, stop } = context;
  const { server, disk } = chooseDisk(context, random);
  if (server === undefined || disk === undefined) return;
  journal(`the disk of ${namesOf([server])} stalls for ${forMs.toFixed(0)} ms`);
  // Hold the server, because a fault that removed its data now would also block.
  processes.hold(server);
  await disk.stall(() => pauseFor(forMs, stop));
  processes.release(server);
  tally.add('stalling disks');
}

/** Delays each sync of one server, or of all. It lasts long enough for other faults to cause an election. */
export async function slowDisks(
  context: FaultContext,
  random: SimulationRandom,
  forMs: number,
): Promise<void> {
  const { cluster, tally, journal, stop } = context;
  const one = chooseTarget(context, random, cluster.servers);
  const chosen = one === undefined || random.chance(0.3) ? cluster.servers : [one];
  const syncMs = random.integer(SLOW_SYNC_MS.min, SLOW_SYNC_MS.max);
  journal(`each sync of ${namesOf(chosen)} takes ${String(syncMs)} ms`);
  for (const server of chosen) slowDisk(server, syncMs);
  tally.add('slow disks');
  await pauseFor(SLOW_DISK_FACTOR * forMs, stop);
  for (const server of chosen) restoreDisk(server);
}

/** Simulates a power loss on all servers at once. Only synced data survives. */
export async function powerCut(
  context: FaultContext,
  _random: SimulationRandom,
  forMs: number,
): Promise<void> {
  const { disks, processes, tally, journal } = context;
  const chosen = processes.running();
  if (chosen.length === 0) return;
  journal(`power loss on ${namesOf(chosen)}`);
  for (const server of chosen) processes.hold(server);
  for (const { number } of chosen) disks[number]?.fail();
  tally.add('power cuts');
  await kill(context, chosen, forMs, ({ number }) => disks[number]?.repair());
}

function chooseDisk(
  context: FaultContext,
  random: SimulationRandom,
): { readonly server?: ServerProcess | undefined; readonly disk?: SmallDisk | undefined } {
  const server = chooseTarget(context, random, context.processes.awake());
  return { server, disk: server && context.disks[server.number] };
}

async function breakDisk(
  context: FaultContext,
  random: SimulationRandom,
  { what, isFatal, begin, end }: DiskFault,
): Promise<void> {
  const { processes, tally, journal, stop } = context;
  const { server, disk } = chooseDisk(context, random);
  if (server === undefined || disk === undefined) return;
  journal(`${what}: ${namesOf([server])}`);
  const ended = once(server.child, 'exit');
  processes.hold(server);
  begin(disk);
  await Promise.race([ended, pauseFor(EXIT_TIMEOUT_MS, stop)]);
  if (!isFatal || server.child.exitCode !== null) tally.add(what);
  await processes.end(server, 'SIGKILL');
  end(disk);
  processes.start(server);
}
