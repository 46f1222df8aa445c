import type { ModeOptions } from '../modes/mode.ts';
import { AtomicraftServers } from '../systems/atomicraft-servers.ts';
import type { Servers, SlotLength } from '../systems/target.ts';
import type { CommitBuild } from '../../support/releases/commit-build.ts';
import type { Row, SlotOutcome, SystemId } from './workloads.ts';

export const CALLERS = 64;
export const CLIENT_TIMEOUT_MS = 10_000;

export type Load = Row & {
  readonly run: (length: SlotLength) => Promise<SlotOutcome>;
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
  { running }: Context,
  { resp, baseline }: { readonly resp: boolean; readonly baseline: CommitBuild | undefined },
): Promise<{ system: 'own' | 'baseline'; servers: AtomicraftServers }> {
  const build = baseline && { program: baseline.server };
  const servers = running.use(await AtomicraftServers.start({ resp, ...build }));
  return { system: baseline === undefined ? 'own' : 'baseline', servers };
}
