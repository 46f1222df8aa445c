import { connect, type AtomicClient } from '../../../client/index.ts';
import type { ModeOptions } from '../modes/mode.ts';
import { AtomicraftServers } from '../systems/atomicraft-servers.ts';
import { urlOf, type Credentials } from '../systems/credentials.ts';
import type { Servers, SlotLength } from '../systems/target.ts';
import type { CommitBuild } from '../../support/releases/commit-build.ts';
import type { Row, SlotOutcome, SystemId } from './workloads.ts';

export const CALLERS = 64;
const CLIENT_TIMEOUT_MS = 10_000;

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
  readonly credentials: Credentials;
};

/** Starts a group of this commit, or of the baseline if one is given. */
export async function startGroup(
  { running, credentials: { flags } }: Context,
  { resp, baseline }: { readonly resp: boolean; readonly baseline: CommitBuild | undefined },
): Promise<{ system: 'own' | 'baseline'; servers: AtomicraftServers }> {
  const build = baseline && { program: baseline.server };
  const servers = running.use(await AtomicraftServers.start({ resp, flags, ...build }));
  return { system: baseline === undefined ? 'own' : 'baseline', servers };
}

/** Connects the client of this commit, or of the baseline if one is given. */
export function clientOf(
  { running, credentials }: Context,
  { cluster }: AtomicraftServers,
  baseline: CommitBuild | undefined,
): AtomicClient {
  const options = { url: urlOf(cluster.servers, credentials), timeoutMs: CLIENT_TIMEOUT_MS };
  return running.use((baseline?.client.connect ?? connect)(options));
}
