import { healthOf, type Health } from '../../../common/model/health.ts';
import type { PeerId } from '../../../common/model/ids.ts';
import { rootOf } from '../../../common/model/lineage-path.ts';
import { parsePeerId } from '../../../common/model/peer-id.ts';
import { callsView } from './calls-view.ts';
import type { ClusterView, MemberStatusView, MemberView } from './view.ts';
import type { GetActivityResponse } from '../../../proto/gen/atomic/v1/monitoring.ts';
import type { GetStatusResponse } from '../../../proto/gen/raft/v1/cli.ts';

/** The status that a member reported, or the error from querying it. */
export type MemberResponse =
  | { readonly status: GetStatusResponse; readonly activity: GetActivityResponse | undefined }
  | { readonly error: string };

type Responses = ReadonlyMap<string, MemberResponse>;

/** This server's own status and the responses of the members. */
export type ClusterFacts = {
  readonly group: string;
  readonly groups: readonly string[];
  readonly server: ClusterView['server'];
  readonly own: GetStatusResponse;
  readonly keyspaces: ClusterView['keyspaces'];
  /** By peer ID, including this server's. */
  readonly responses: Responses;
  /** Unix time in milliseconds, taken before the members were queried. */
  readonly nowMs: number;
};

/** Returns the members that the view needs, and that have no entry in `responses` yet. */
export function peersToQuery(own: GetStatusResponse, responses: Responses): readonly PeerId[] {
  const source = bestInformed(own, responses);
  return [...new Set([...membersOf(source), source.leaderId])]
    .map((text) => parsePeerId(text))
    .flatMap((parsed) => (parsed.ok && !responses.has(parsed.peer) ? [parsed.peer] : []));
}

/** Builds the view of a group for the status page. */
export function clusterView(facts: ClusterFacts): ClusterView {
  const { group, own, server } = facts;
  const source = bestInformed(own, facts.responses);
  const peers = new Set([...membersOf(source), own.peerId]);
  const members = [...peers].sort().map((peer) => memberView(facts, source, peer));
  const { leader, term } = leadership(members);
  const judged = members.map((member) => ({ ...member, isVoter: member.role === 'voter' }));
  const health = healthOf({ group, leader, term, members: judged });
  const isOutside = source.peers.length > 0 && roleOf(source, own.peerId) === 'outsider';
  const catchingUp = source.followers
    .map(({ peerId }) => peerId)
    .filter((peer) => roleOf(source, peer) === 'outsider');
  return {
    group,
    groups: facts.groups,
    // A server that has missed its removal blames the other voters.
    server: isOutside && !server.ready ? { ...server, reason: `not a member of ${group}` } : server,
    health: isOutside ? outsiderHealth(health, catchingUp.includes(own.peerId)) : health,
    calls: callsView(members, facts.nowMs),
    leader,
    term,
    configurationIndex: source.configurationIndex,
    changing: catchingUp.length > 0 || source.outgoingPeers.length > 0,
    members,
    keyspaces: facts.keyspaces,
  };
}

/**
 * Returns the status with the newest configuration, which is the leader's if it has responded. A
 * follower usually does not learn of its own removal, so its own configuration can be old for ever.
 */
function bestInformed(own: GetStatusResponse, responses: Responses): GetStatusResponse {
  // A server of another group may have taken over a member's address.
  const statuses = [...responses.values()]
    .flatMap((response) => ('status' in response ? [response.status] : []))
    .filter(({ lineage }) => rootOf(lineage) === rootOf(own.lineage));
  const term = Math.max(...statuses.map((status) => status.term));
  return (
    statuses.find((status) => status.term === term && status.leaderId === status.peerId) ??
    statuses.reduce((a, b) => (b.configurationIndex > a.configurationIndex ? b : a), own)
  );
}

function outsiderHealth(ofGroup: Health, isCatchingUp: boolean): Health {
  const level = ofGroup.level === 'bad' ? 'bad' : 'warn';
  const others = `The group is "${ofGroup.title}": ${ofGroup.text}`;
  if (isCatchingUp) {
    const text = `This server becomes a member once it has copied the data. ${others}`;
    return { level, title: 'Being added', text };
  }
  const text = `This server was removed, or was never fully added. Stop it, or add it again. ${others}`;
  return { level, title: 'Not a member', text };
}

function membersOf({ peers, outgoingPeers, learners }: GetStatusResponse): readonly string[] {
  return [...peers, ...outgoingPeers, ...learners];
}

function memberView(facts: ClusterFacts, source: GetStatusResponse, peer: string): MemberView {
  const response = facts.responses.get(peer) ?? { error: 'not queried' };
  const seen = source.followers.find(({ peerId }) => peerId === peer);
  const role = roleOf(source, peer);
  return {
    peer,
    self: peer === facts.own.peerId,
    role,
    reachable: 'status' in response,
    ...('status' in response
      ? { status: statusView(response.status, role) }
      : { error: response.error }),
    ...('activity' in response && response.activity !== undefined
      ? { activity: response.activity }
      : {}),
    ...(seen === undefined || seen.lastContactMs < 0 ? {} : { lastContactMs: seen.lastContactMs }),
    ...(seen === undefined ? {} : { installingSnapshot: seen.installingSnapshot }),
  };
}

function roleOf(source: GetStatusResponse, peer: string): MemberView['role'] {
  if (source.peers.includes(peer)) return 'voter';
  if (source.outgoingPeers.includes(peer)) return 'outgoing';
  return source.learners.includes(peer) ? 'learner' : 'outsider';
}

function statusView(status: GetStatusResponse, role: MemberView['role']): MemberStatusView {
  return {
    state: status.state.toLowerCase(),
    leader: status.leaderId === '' ? null : status.leaderId,
    term: status.term,
    readonly: status.readonly,
    joined: status.joined,
    committedIndex: status.committedIndex,
    appliedIndex: status.knownAppliedIndex,
    firstIndex: status.firstIndex,
    lastIndex: status.lastIndex,
    diskIndex: status.diskIndex,
    snapshotIndex: status.snapshotIndex,
    // It is no fault that a removed server hears from no leader.
    problems: status.problems.filter(
      ({ kind }) => role !== 'outsider' || kind !== 'LeaderUnreachable',
    ),
    unavailableVoters: status.unavailableVoters,
  };
}

/** Returns the highest reported term and its leader. Members in lower terms are out of date. */
function leadership(members: readonly MemberView[]): {
  readonly leader: string | null;
  readonly term: number;
} {
  const term = Math.max(0, ...members.map(({ status }) => status?.term ?? 0));
  const current = members.filter(({ status }) => status?.term === term);
  const named = current.flatMap(({ status }) => status?.leader ?? [])[0] ?? null;
  // Followers still name a leader that has stepped down, until their election timeout.
  const hasResigned = current.some(({ peer, status }) => peer === named && status?.leader !== peer);
  const leader = hasResigned ? null : named;
  return { leader, term };
}
