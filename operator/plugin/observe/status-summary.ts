import type { AtomicClusterStatus, MemberState } from '../../api/atomic-cluster.ts';
import { conditionOf } from '../../api/condition.ts';
import type { PodView } from '../../observation/observed.ts';
import { claimName, ordinalOf } from '../../resources/names.ts';
import { known } from '../known.ts';
import type { Look } from './observe-cluster.ts';
import { conditionsAmiss, recoveryAdvice } from './unhealthy-conditions.ts';
import type { PageMember } from '../kube/status-page.ts';
import { podTrouble } from './pod-error.ts';
import { unseenText } from '../kube/permissions.ts';

/** One member in the status output. Unknown values are omitted. */
export type MemberPicture = {
  readonly pod: string;
  readonly node?: string;
  readonly role: MemberState['role'];
  readonly state: MemberState['state'];
  readonly votes: boolean;
  readonly version?: string;
  readonly appliedIndex?: number;
  /** Number of entries that the leader has committed and this member has not applied. */
  readonly lag?: number;
  /** Milliseconds since the member last responded to the leader. */
  readonly lastContactMs?: number;
  /** Why the member is not running or not responding. */
  readonly trouble?: string;
};

/** The state of one cluster. This is the output of `status -o json`. */
export type Picture = {
  readonly namespace: string;
  readonly name: string;
  /** The reason of the Ready condition. */
  readonly status: string;
  readonly message: string;
  readonly leader?: string;
  readonly term?: number;
  readonly voters?: number;
  readonly quorum?: number;
  readonly faultTolerance?: number;
  readonly committedIndex?: number;
  readonly version?: string;
  readonly operation?: NonNullable<AtomicClusterStatus['operation']>;
  readonly members: readonly MemberPicture[];
  /** Unhealthy conditions and other problems that need attention, one line each. */
  readonly amiss: readonly string[];
  /** Information that is omitted for lack of a permission, with the command that checks it. */
  readonly unseen: readonly string[];
};

export function pictureOf(look: Look): Picture {
  const { cluster, observed, status: group } = look;
  const noted = cluster.status ?? {};
  const ready = conditionOf(noted, 'Ready');
  const committedIndex = committedOf(look, group.leader);
  const { leader, term, voters, quorum, faultTolerance } = group;
  return {
    namespace: observed.namespace,
    name: observed.name,
    status: ready?.reason ?? 'Unknown',
    message:
      ready?.message ??
      'the operator has not reconciled this cluster yet; check that it is running',
    ...known({ leader, term, voters, quorum, faultTolerance, committedIndex }),
    ...known({ version: noted.version, operation: noted.operation }),
    members: (group.members ?? []).map((member) => memberPicture(look, member, committedIndex)),
    amiss: amissOf(look),
    unseen: look.missingRights.map(unseenText),
  };
}

function memberPicture(
  look: Look,
  member: MemberState,
  committedIndex: number | undefined,
): MemberPicture {
  const { observed } = look;
  const ordinal = ordinalOf(observed.name, member.name);
  const pod = observed.pods.find((one) => one.ordinal === ordinal);
  const { name, role, state, votes, node, version } = member;
  const live = ordinal === undefined ? undefined : liveMember(look, ordinal);
  const appliedIndex = live?.status?.appliedIndex;
  const lag =
    committedIndex === undefined || appliedIndex === undefined
      ? undefined
      : Math.max(0, committedIndex - appliedIndex);
  return {
    pod: name,
    ...known({ node }),
    role,
    state,
    votes,
    ...known({ version, appliedIndex, lag }),
    ...known({ lastContactMs: live?.lastContactMs, trouble: troubleOf(look, ordinal, pod) }),
  };
}

/** Returns a member's own status page entry, with the last contact time from the leader's page. */
function liveMember({ pages, observed }: Look, ordinal: number): PageMember | undefined {
  const own = pages.read.get(ordinal)?.members.find(({ self }) => self);
  const leader = observed.group?.leader;
  const host = `${observed.name}-${String(ordinal)}.`;
  const ofLeader = leader === undefined ? undefined : pages.read.get(leader);
  const heard = ofLeader?.members.find(({ peer }) => peer.startsWith(host));
  if (own === undefined) return heard;
  const { lastContactMs } = heard ?? {};
  return { ...own, ...known({ lastContactMs }) };
}

function committedOf({ pages, observed }: Look, leader: string | undefined): number | undefined {
  const ordinal = leader === undefined ? undefined : ordinalOf(observed.name, leader);
  const page = ordinal === undefined ? undefined : pages.read.get(ordinal);
  return page?.members.find(({ self }) => self)?.status?.committedIndex;
}

function troubleOf(
  { pages, isWhole }: Look,
  ordinal: number | undefined,
  pod: PodView | undefined,
): string | undefined {
  if (!isWhole || ordinal === undefined) return undefined;
  const silence = pages.silent.get(ordinal);
  const isHeard = silence === undefined;
  return podTrouble(pod) ?? (isHeard ? undefined : `cannot read its status page: ${silence}`);
}

function amissOf({ cluster, observed }: Look): readonly string[] {
  const { metadata, status } = cluster;
  const isBehind =
    status?.observedGeneration !== undefined && status.observedGeneration !== metadata.generation;
  const aside = observed.claims.filter(({ quarantinedAt }) => quarantinedAt !== undefined);
  const { name, spec } = observed;
  return [
    ...(isBehind
      ? ['the operator has not observed the latest spec yet; check that it is running']
      : []),
    ...conditionsAmiss(cluster).map(
      ({ type, reason, message }) => `${type} (${reason}): ${message}`,
    ),
    ...recoveryAdvice(cluster),
    ...aside.map(
      ({ ordinal, quarantinedAt = '' }) =>
        `volume ${claimName(name, ordinal)} has been quarantined since ` +
        `${quarantinedAt.slice(0, 19)}Z and is kept for ` +
        `${spec.storage.retention.quarantineTTL}`,
    ),
  ];
}
