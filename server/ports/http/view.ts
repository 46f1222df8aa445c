import type { Health } from '../../../common/model/health.ts';
import type { GetActivityResponse } from '../../../proto/gen/atomic/v1/monitoring.ts';
import type { GetStatusResponse } from '../../../proto/gen/raft/v1/cli.ts';
import type { KeyspaceSummary } from '../../atomic/state/keyspaces.ts';
import type { CallsView } from './calls-view.ts';

/** One server's view of a group: the response of /status.json, which the status page renders. */
export type ClusterView = {
  readonly group: string;
  /** All groups of this server. */
  readonly groups: readonly string[];
  readonly server: {
    readonly peer: string;
    readonly version: string;
    readonly pid: number;
    readonly ready: boolean;
    /** Why the server is not ready; empty if it is ready. */
    readonly reason: string;
  };
  readonly health: Health;
  readonly calls: CallsView;
  /** The leader of the highest term that a reachable member reports. */
  readonly leader: string | null;
  readonly term: number;
  readonly configurationIndex: number;
  /** True while a membership change is in progress. */
  readonly changing: boolean;
  /** This server and the members of the newest configuration that any of them reports, sorted by peer ID. */
  readonly members: readonly MemberView[];
  /** The keyspaces that have data or a limit in this server's state, sorted by name. */
  readonly keyspaces: readonly KeyspaceSummary[];
};

export type MemberView = {
  readonly peer: string;
  readonly self: boolean;
  readonly role: 'voter' | 'outgoing' | 'learner' | 'outsider';
  readonly reachable: boolean;
  /** Why the member is unreachable. */
  readonly error?: string;
  readonly status?: MemberStatusView;
  readonly activity?: GetActivityResponse;
  /** Milliseconds since the member last responded to the leader. */
  readonly lastContactMs?: number;
  readonly installingSnapshot?: boolean;
};

/** The part of a GetStatus response that the page shows. `state` is in lower case. */
export type MemberStatusView = Pick<
  GetStatusResponse,
  | 'state'
  | 'term'
  | 'readonly'
  | 'joined'
  | 'committedIndex'
  | 'firstIndex'
  | 'lastIndex'
  | 'diskIndex'
  | 'snapshotIndex'
  | 'problems'
  | 'unavailableVoters'
> & { readonly leader: string | null; readonly appliedIndex: number };
