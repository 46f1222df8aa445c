import { atomicClusterSpecSchema } from '../../../operator/api/cluster/cluster-spec.ts';
import type {
  ClaimView,
  Fact,
  GroupView,
  MemberReport,
  Observed,
  PodView,
  StatefulSetView,
  VoterView,
} from '../../../operator/observation/observed.ts';

/** The default revision and template hash of the objects built in this file. */
export const REVISION = 'rev-1';
export const TEMPLATE = 'hash-1';

export function spec(input: object = {}): Observed['spec'] {
  return atomicClusterSpecSchema.parse(input);
}

/** Returns the incarnation of a member's disk. */
export const diskOf = (ordinal: number): string => `disk-${String(ordinal)}`;

export function report(ordinal: number, more: Partial<MemberReport> = {}): MemberReport {
  return {
    incarnation: diskOf(ordinal),
    clusterId: 'cluster',
    lineage: 'lineage',
    joined: true,
    lastIndex: 100,
    committedIndex: 100,
    configurationIndex: 10,
    voters: [0, 1, 2],
    version: '1.0.0',
    ...more,
  };
}

/** Returns the report of a server with an empty disk. */
export function emptyReport(ordinal: number): MemberReport {
  const nothing = { clusterId: '', lineage: '', joined: false, lastIndex: 0, committedIndex: 0 };
  return report(ordinal, { ...nothing, configurationIndex: 0, voters: [] });
}

export function pod(ordinal: number, more: Partial<PodView> = {}): PodView {
  return {
    ordinal,
    uid: `pod-${String(ordinal)}`,
    revision: REVISION,
    ready: true,
    deleting: false,
    node: `node-${String(ordinal)}`,
    problem: undefined,
    report: report(ordinal),
    corruption: undefined,
    ...more,
  };
}

/** A pod whose image cannot be pulled. */
export function brokenPod(ordinal: number, more: Partial<PodView> = {}): PodView {
  return pod(ordinal, { ready: false, report: undefined, problem: 'ImagePullBackOff', ...more });
}

export function claim(ordinal: number, more: Partial<ClaimView> = {}): ClaimView {
  return {
    ordinal,
    uid: `claim-${String(ordinal)}`,
    bound: true,
    deleting: false,
    clusterId: 'cluster',
    quarantinedAt: undefined,
    lost: false,
    requestedBytes: 2 ** 30,
    capacityBytes: 2 ** 30,
    growth: undefined,
    ...more,
  };
}

export function voter(ordinal: number, more: Partial<VoterView> = {}): VoterView {
  return { ordinal, incarnation: diskOf(ordinal), matchIndex: 100, participating: true, ...more };
}

/** Returns a stable group with member 0 as leader. */
export function group(
  voters: readonly (number | VoterView)[],
  more: Partial<GroupView> = {},
): GroupView {
  return {
    clusterId: 'cluster',
    lineage: 'lineage',
    term: 3,
    leader: 0,
    commitIndex: 100,
    configurationIndex: 10,
    stable: true,
    fence: 1,
    learners: [],
    voters: voters.map((one) => (typeof one === 'number' ? voter(one) : one)),
    ...more,
  };
}

export function statefulSet(
  replicas: number,
  more: Partial<StatefulSetView> = {},
): StatefulSetView {
  return {
    uid: 'set',
    replicas,
    templateHash: TEMPLATE,
    updateRevision: REVISION,
    deleting: false,
    claimSize: '1Gi',
    ...more,
  };
}

/** Returns facts that have held for an hour, or for the given duration. */
export function facts(...names: readonly (string | readonly [string, Fact])[]): Observed['facts'] {
  return new Map(
    names.map((one) =>
      typeof one === 'string' ? ([one, { heldMs: 3_600_000, observations: 100 }] as const) : one,
    ),
  );
}

/** Returns a healthy, settled cluster of `members`, with the overrides in `more`. Without a group, no pod is ready. */
export function observed(members = 3, more: Partial<Observed> = {}): Observed {
  const ordinals = Array.from({ length: members }, (_, ordinal) => ordinal);
  const hasLeader = !('group' in more) || more.group !== undefined;
  return {
    namespace: 'demo',
    name: 'c',
    generation: 1,
    deleting: false,
    spec: spec(),
    status: { clusterID: 'cluster', lineage: { id: 'lineage', sequence: 0 } },
    adoptClusterId: undefined,
    templateHash: TEMPLATE,
    statefulSet: statefulSet(members),
    pods: ordinals.map((ordinal) =>
      pod(ordinal, { ready: hasLeader, report: report(ordinal, { voters: ordinals }) }),
    ),
    claims: ordinals.map((ordinal) => claim(ordinal)),
    group: group(ordinals),
    fence: 1,
    expansionRejection: undefined,
    monitored: undefined,
    facts: facts(),
    now: '2030-01-01T00:00:00.000Z',
    ...more,
  };
}

/** Returns a new cluster, of which only the AtomicCluster object exists. */
export function nothingYet(more: Partial<Observed> = {}): Observed {
  const none = { status: {}, statefulSet: undefined, pods: [], claims: [], group: undefined };
  return observed(0, { ...none, fence: undefined, ...more });
}
