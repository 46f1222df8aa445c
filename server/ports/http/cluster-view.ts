import { healthOf } from '../../../common/model/health.ts';
import type { NodeStatus, PeerId } from '../../raft/index.ts';
import { callsView } from './calls-view.ts';
import type { ClusterView, MemberStatusView, MemberView } from './view.ts';
import type { GetActivityResponse } from '../../../proto/gen/atomic/v1/monitoring.ts';

/** The status that a member reported, or the error from querying it. */
export type MemberResponse =
  | { readonly status: MemberStatusView; readonly activity: GetActivityResponse | undefined }
  | { readonly error: string };

/** This server's own status and the responses of the members. */
export type ClusterFacts = {
  readonly group: string;
  readonly groups: readonly string[];
  readonly server: ClusterView['server'];
  readonly own: NodeStatus;
  readonly keyspaces: ClusterView['keyspaces'];
  readonly responses: ReadonlyMap<PeerId, MemberResponse>;
};

/** Returns all members except this server, which are queried to build the cluster view. */
export function otherMembers(status: NodeStatus): readonly PeerId[] {
  return [...membersOf(status)].filter((peer) => peer !== status.peer);
}

/** Builds the view of a group for the status page. */
export function clusterView(facts: ClusterFacts): ClusterView {
  const { own, responses } = facts;
  const peers = new Set([...membersOf(own), own.peer]);
  const members = [...peers].sort().map((peer) => memberView(facts, peer));
  const claims = [...responses.values()].flatMap((response) =>
    'status' in response ? [response.status] : [],
  );
  const { leader, term } = leadership(claims);
  const judged = members.map((member) => ({ ...member, isVoter: member.role === 'voter' }));
  return {
    group: facts.group,
    groups: facts.groups,
    server: facts.server,
    health: healthOf({ group: facts.group, leader, term, members: judged }),
    calls: callsView(members),
    leader,
    term,
    configurationIndex: own.configuration.index,
    changing: own.changeStage !== 'none' || own.configuration.configuration.outgoing !== undefined,
    members,
    keyspaces: facts.keyspaces,
  };
}

function membersOf(status: NodeStatus): ReadonlySet<PeerId> {
  const { voters, outgoing = [], learners } = status.configuration.configuration;
  return new Set([...voters, ...outgoing, ...learners]);
}

function memberView(facts: ClusterFacts, peer: PeerId): MemberView {
  const { own } = facts;
  const response = facts.responses.get(peer) ?? { error: 'not queried' };
  const seen = own.stableFollowers.get(peer) ?? own.unstableFollowers.get(peer);
  return {
    peer,
    self: peer === own.peer,
    role: roleOf(own, peer),
    reachable: 'status' in response,
    ...('status' in response ? { status: response.status } : { error: response.error }),
    ...('activity' in response && response.activity !== undefined
      ? { activity: response.activity }
      : {}),
    ...(seen?.lastContactMs === undefined ? {} : { lastContactMs: Math.round(seen.lastContactMs) }),
    ...(seen === undefined ? {} : { installingSnapshot: seen.installingSnapshot }),
  };
}

function roleOf(status: NodeStatus, peer: PeerId): MemberView['role'] {
  const { voters, outgoing, learners } = status.configuration.configuration;
  if (voters.has(peer)) return 'voter';
  if (outgoing?.has(peer) === true) return 'outgoing';
  return learners.has(peer) ? 'learner' : 'outsider';
}

/** Returns the highest reported term and its leader. Members in lower terms are out of date. */
function leadership(claims: readonly MemberStatusView[]): {
  readonly leader: string | null;
  readonly term: number;
} {
  const term = Math.max(0, ...claims.map((claim) => claim.term));
  const current = claims.filter((claim) => claim.term === term);
  const leader = current.find((claim) => claim.leader !== null)?.leader ?? null;
  return { leader, term };
}
