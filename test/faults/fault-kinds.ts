import type { SimulationRandom } from '../simulation/random.ts';
import * as clients from './client-faults.ts';
import * as disks from './disk-faults.ts';
import * as members from './member-faults.ts';
import * as network from './network-faults.ts';
import * as processes from './process-faults.ts';
import type { FaultContext } from './fault-context.ts';

type Inject = (
  context: FaultContext,
  random: SimulationRandom,
  durationMs: number,
) => Promise<void>;

/** Faults that work on any machine, with their relative frequencies. */
const PORTABLE_FAULTS = {
  killOne: { inject: processes.killOne, weight: 8 },
  killMost: { inject: processes.killMost, weight: 2 },
  killAll: { inject: processes.killAll, weight: 1 },
  pause: { inject: processes.pauseOne, weight: 5 },
  clock: { inject: processes.jumpClock, weight: 2 },
  slowDisk: { inject: disks.slowDisks, weight: 2 },
  roll: { inject: processes.roll, weight: 1 },
  transfer: { inject: members.transfer, weight: 1 },
  membership: { inject: members.changeMembers, weight: 3 },
  replacement: { inject: members.replace, weight: 2 },
  storm: { inject: clients.storm, weight: 2 },
  connectionFlood: { inject: clients.connectionFlood, weight: 1 },
  slowReader: { inject: clients.slowReader, weight: 1 },
} satisfies Record<string, { inject: Inject; weight: number }>;

/** Faults that require each server to have its own network namespace and disk. */
const ISOLATED_FAULTS = {
  partition: { inject: network.partition, weight: 3 },
  oneWayCut: { inject: network.oneWayCut, weight: 2 },
  ring: { inject: network.ring, weight: 1 },
  flapping: { inject: network.flapping, weight: 1 },
  clients: { inject: network.cutClients, weight: 1 },
  loss: { inject: network.loss, weight: 1 },
  resets: { inject: network.resets, weight: 1 },
  slowLink: { inject: network.slowLink, weight: 1 },
  fullDisk: { inject: disks.fullDisk, weight: 1 },
  failingDisk: { inject: disks.failingDisk, weight: 1 },
  stallingDisk: { inject: disks.stallingDisk, weight: 1 },
  powerCut: { inject: disks.powerCut, weight: 1 },
} satisfies Record<string, { inject: Inject; weight: number }>;

const FAULTS = {
  ...PORTABLE_FAULTS,
  ...ISOLATED_FAULTS,
  /** Never chosen randomly; it is scheduled in fixed windows. */
  longPause: { inject: processes.pauseLong, weight: 0 },
};

export type FaultKind = keyof typeof FAULTS;

/** Duration range of a fault, long enough for the group to notice it. */
const DURATION_MIN_MS = 200;
const DURATION_MAX_MS = 6_000;
/**
 * Duration factor for the portable faults: restarts add their own downtime, and request storms are
 * CPU-intensive.
 */
const SHORT = 0.4;

/** Returns the fault kinds to choose from, each repeated according to its weight. */
export function drawnKinds(isPrivate: boolean): readonly FaultKind[] {
  const kinds = Object.keys(isPrivate ? FAULTS : PORTABLE_FAULTS) as FaultKind[];
  return kinds.flatMap((kind) => Array.from({ length: FAULTS[kind].weight }, () => kind));
}

/** Injects a fault and resolves when it has ended. */
export async function inject(
  context: FaultContext,
  kind: FaultKind,
  random: SimulationRandom,
): Promise<void> {
  const durationMs = random.between(DURATION_MIN_MS, DURATION_MAX_MS);
  await FAULTS[kind].inject(
    context,
    random,
    kind in PORTABLE_FAULTS ? SHORT * durationMs : durationMs,
  );
}
