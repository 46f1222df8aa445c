import type { PeerId } from '../../../common/model/ids.ts';
import type { NodeStatus } from '../../../server/raft/node/node-status.ts';
import type { ReportedTolerance } from '../mutants/bug.ts';
import type { SimulationRandom } from '../random.ts';
import type { Trace } from '../runtime/trace.ts';
import type { SimulatedServer } from '../servers/simulated-server.ts';
import { check } from './violation.ts';

/** How long a report must stay unchanged. Longer than a member needs to detect any fault. */
const STABLE_TIMEOUTS = 12;
const SETTLING_TIMEOUTS_MAX = 36;
const PROGRESS_TIMEOUTS_MAX = 40;
/** More than one, because the first write may have been committed before the members stopped. */
const WRITES_MIN = 3;

type Dependencies = {
  readonly servers: readonly SimulatedServer[];
  readonly trace: Trace;
  readonly random: SimulationRandom;
  readonly toleranceOf: ReportedTolerance;
  /** Runs the group for one election timeout. Resolves with false after a violation. */
  readonly advance: () => Promise<boolean>;
  /** Returns false while the membership may change. */
  readonly isSettled: () => boolean;
  /** Returns the number of writes that a running client has completed. */
  readonly written: () => number;
  /** Stops a server until the faults are healed. */
  readonly stop: (server: SimulatedServer) => void;
};

type Report = { readonly status: NodeStatus; readonly tolerance: number };

/**
 * Checks the definition of the fault tolerance while faults are in place: once the leader has
 * reported N for a while, writes continue after any N voters stop. Resolves with the number of
 * voters that it stopped, or 0 if the check was inconclusive.
 */
export async function checkTolerance(deps: Dependencies): Promise<number> {
  const report = await stableReport(deps);
  if (report === undefined || report.tolerance === 0) return 0;
  const { servers, random, trace } = deps;
  const { status, tolerance } = report;
  const { voters } = status.configuration.configuration;
  const members = servers.filter(({ peer }) => voters.has(peer));
  const stopped = random.shuffle(members).slice(0, tolerance);
  const wereFull = fullDisks(members);
  for (const server of stopped) {
    trace.event(server.peer, () => `is stopped at a fault tolerance of ${tolerance}`);
    deps.stop(server);
  }
  const goal = deps.written() + WRITES_MIN;
  for (let waited = 0; deps.written() < goal; waited++) {
    // A disk that fills up after the report is one more fault.
    if (fullDisks(members).some((peer) => !wereFull.includes(peer))) return 0;
    check(
      waited < PROGRESS_TIMEOUTS_MAX,
      'fault tolerance',
      () =>
        `${status.peer} reported ${tolerance}, but writes stop without ` +
        stopped.map(({ peer }) => peer).join(' '),
    );
    if (!(await deps.advance())) break;
  }
  return tolerance;
}

/** Returns why a healed group does not report its full fault tolerance, if it does not. */
export function missingTolerance(
  status: NodeStatus,
  toleranceOf: ReportedTolerance,
): string | undefined {
  const full = Math.floor((status.configuration.configuration.voters.size - 1) / 2);
  const reported = toleranceOf(status);
  if (reported === full) return undefined;
  return `${status.peer} reports a fault tolerance of ${String(reported)} instead of ${full}`;
}

async function stableReport(deps: Dependencies): Promise<Report | undefined> {
  let [previous, unchanged] = ['', 0];
  for (let waited = 0; waited < SETTLING_TIMEOUTS_MAX; waited++) {
    if (!(await deps.advance())) return undefined;
    const report = currentReport(deps);
    const text = report === undefined ? '' : textOf(report);
    unchanged = text === previous ? unchanged + 1 : 0;
    previous = text;
    if (unchanged >= STABLE_TIMEOUTS) return report;
  }
  return undefined;
}

function currentReport({ servers, toleranceOf, isSettled }: Dependencies): Report | undefined {
  const [status] = servers
    .filter((server) => server.gate()?.isPaused() === false)
    .flatMap((server) => server.node()?.node.status() ?? [])
    .filter(({ state }) => state === 'leader' || state === 'transferring')
    .toSorted((a, b) => b.term - a.term);
  const tolerance = status && toleranceOf(status);
  if (status === undefined || tolerance === undefined || !isSettled()) return undefined;
  return { status, tolerance };
}

function textOf({ status, tolerance }: Report): string {
  return `${status.peer} ${status.term} ${status.configuration.index} ${tolerance}`;
}

function fullDisks(members: readonly SimulatedServer[]): readonly PeerId[] {
  return members
    .filter((server) => server.node()?.node.status().diskFull === true)
    .map(({ peer }) => peer);
}
