import type { ModeOptions } from '../modes/mode.ts';
import { AtomicraftServers } from '../systems/atomicraft-servers.ts';
import type { Servers } from '../systems/target.ts';
import type { CommitBuild } from '../../support/releases/commit-build.ts';
import type { Row, SlotOutcome, SystemId } from './workloads.ts';

export const CALLERS = 64;
/** Offsets from the first gRPC port of our servers. */
const BASELINE_PORTS = 10;
export const OTHER_SYSTEM_PORTS = 200;

export type Load = Row & {
  readonly run: (durationMs: number) => Promise<SlotOutcome>;
  /** Default: `run`. */
  readonly warmUp?: (durationMs: number) => Promise<unknown>;
};

/** The running servers of one system, and the loads that a part can apply to them. */
export type Contender = {
  readonly system: SystemId;
  readonly servers: Pick<Servers, 'pids' | 'healthy'>;
  readonly loads: readonly Load[];
};

/** What a contender needs to start. */
export type Context = ModeOptions & {
  /** Stops the contender. */
  readonly running: AsyncDisposableStack;
  readonly peersProgram: string;
};

/** Starts a group of this commit, or of the baseline if one is given. */
export async function startGroup(
  { running, servers: size, firstPort }: Context,
  { resp, baseline }: { readonly resp: boolean; readonly baseline: CommitBuild | undefined },
): Promise<{ system: 'own' | 'baseline'; servers: AtomicraftServers }> {
  const build = baseline && { program: baseline.server, firstPort: firstPort + BASELINE_PORTS };
  const servers = running.use(await AtomicraftServers.start({ size, firstPort, resp, ...build }));
  return { system: baseline === undefined ? 'own' : 'baseline', servers };
}
