import { conditionOf, isHibernating } from '../../api/conditions/condition.ts';
import type { CommandContext } from '../io/dependencies.ts';
import { adviceFor } from './advice.ts';
import {
  backupAdvice,
  unhealthyConditions,
  recoveryAdvice,
} from '../observe/unhealthy-conditions.ts';
import { findCluster } from '../kube/clusters.ts';
import { eventsOf, type ClusterEvent } from '../kube/events.ts';
import { observeCluster, type ClusterObservation } from '../observe/observe-cluster.ts';
import { memberSummaries } from '../observe/member-summary.ts';
import { regainedLeaderAdvice } from '../observe/regained-leader.ts';
import { staleLines } from './summary-text.ts';
import { PermissionTracker, missingPermissionText } from '../kube/permissions.ts';
import {
  durationText,
  tableText,
  sectionLines,
  type Column,
  type Section,
} from '../render/text.ts';
import { shortPeerIds } from '../../../common/model/peer-id.ts';

export type ExplainFlags = { readonly output: 'text' | 'json' };

/** Why a cluster does not match its spec. This is the output of `explain -o json`. */
type Explanation = {
  readonly namespace: string;
  readonly name: string;
  readonly status: string;
  readonly message: string | undefined;
  /** A warning if the operator's status may be stale. */
  readonly stale: string | undefined;
  /** The operation and conditions that block progress, as the operator reports them. */
  readonly blockers: readonly Blocker[];
  /** The unhealthy members, each with the cause. */
  readonly members: readonly string[];
  /** Suggested actions for the administrator. */
  readonly advice: readonly string[];
  readonly events: readonly ClusterEvent[];
  readonly missingPermissions: readonly string[];
};

type Blocker = {
  readonly subject: string;
  readonly message: string;
  readonly since: string | undefined;
};

/** `kubectl atomic explain`: prints what blocks a cluster, since when, and what to do about it. */
export async function explain(
  name: string,
  { output }: ExplainFlags,
  { deps, terminal }: CommandContext,
): Promise<void> {
  const cluster = await findCluster(name, deps);
  const observation = await observeCluster(cluster, deps);
  const permissions = new PermissionTracker();
  const events = await eventsOf(cluster, deps, permissions);
  const found = explanationOf(
    observation,
    events,
    [...observation.missingPermissions, ...permissions.missing].map(missingPermissionText),
  );
  if (output === 'json') terminal.print(JSON.stringify(found, undefined, 2));
  else terminal.print(shortPeerIds(explanationText(found, deps.clock.wallTime().getTime())));
}

function explanationOf(
  observation: ClusterObservation,
  events: readonly ClusterEvent[],
  missingPermissions: readonly string[],
): Explanation {
  const { cluster, namespace, name, stale } = observation;
  const ready = conditionOf(cluster.status, 'Ready');
  return {
    namespace,
    name,
    status: ready?.reason ?? 'Unknown',
    message: ready?.message,
    stale,
    blockers: blockersOf(observation),
    members: unhealthyMembers(observation),
    advice: suggestedActions(observation),
    events,
    missingPermissions,
  };
}

function suggestedActions(observation: ClusterObservation): readonly string[] {
  const regained = regainedLeaderAdvice(observation);
  if (regained !== undefined) return [regained];
  const { cluster } = observation;
  return [...recoveryAdvice(cluster), ...backupAdvice(cluster), ...adviceFor(observation)];
}

function unhealthyMembers(observation: ClusterObservation): readonly string[] {
  if (isHibernating(observation.cluster)) return [];
  return memberSummaries(observation).flatMap(({ pod, state, message, error }) => {
    // The operator's diagnosis is more detailed, but a stale one may no longer apply.
    const recorded = message && `when the operator last checked: ${message}`;
    const cause = observation.stale === undefined ? (message ?? error) : (error ?? recorded);
    const isHealthy = state === 'Participating' && message === undefined;
    return isHealthy || cause === undefined ? [] : `${pod}: ${cause}`;
  });
}

/** Returns the current operation, followed by the suspending and the unhealthy conditions. */
function blockersOf({ cluster }: ClusterObservation): readonly Blocker[] {
  const { operation, conditions = [] } = cluster.status ?? {};
  const waits = conditions.some(
    ({ type, reason }) => type === 'Reconciling' && reason === 'Waiting',
  );
  const first: readonly Blocker[] =
    operation === undefined
      ? []
      : [
          {
            subject: `${operation.type}${waits ? ' waiting' : ''}`,
            message: operation.message,
            since: operation.startedAt,
          },
        ];
  const others = [
    ...conditions.filter(({ type, reason }) => SUSPENDING_CONDITIONS.has(`${type}/${reason}`)),
    ...unhealthyConditions(cluster),
  ].map(({ type, reason, message, lastTransitionTime }) => ({
    subject: `${type} (${reason})`,
    message,
    // Reconciling may have been False since long before the pause.
    since: reason === 'Paused' ? undefined : lastTransitionTime,
  }));
  return [...first, ...others];
}

/** Conditions which show that an administrator has suspended the operator or the cluster. */
const SUSPENDING_CONDITIONS: ReadonlySet<string> = new Set([
  'Reconciling/Paused',
  'Available/Hibernated',
]);

const EVENTS: readonly Column<ClusterEvent & { readonly age: string }>[] = [
  { name: 'AGE', cell: ({ age }) => age },
  { name: 'TYPE', cell: ({ type }) => type },
  { name: 'REASON', cell: ({ reason }) => reason },
  { name: 'OBJECT', cell: ({ object }) => object },
  { name: 'MESSAGE', cell: ({ note, count }) => (count > 1 ? `${note} (${count} times)` : note) },
];

function explanationText(found: Explanation, nowMs: number): string {
  const { namespace, name, status, message, stale } = found;
  const { blockers, members, advice, events, missingPermissions } = found;
  // Nothing blocks a running cluster, but a failed backup, for example, still needs attention.
  const isBlocked = blockers.length > 0 && status !== 'Running';
  const detail = isBlocked || message === undefined ? '' : `, ${message}`;
  const aged = events.map((one) => ({ ...one, age: durationText(nowMs - one.atMs) }));
  const sections: readonly Section[] = [
    [
      isBlocked ? 'Blocked by:' : 'Needs attention:',
      blockers.map((blocker) => blockerText(blocker, nowMs)),
    ],
    ['Unhealthy members:', members],
    ['Suggested actions:', advice],
    ['Events:', events.length === 0 ? [] : tableText(EVENTS, aged)],
    ['Missing permissions:', missingPermissions],
  ];
  return [
    `${namespace}/${name}: ${status}${detail}`,
    ...staleLines(stale),
    ...sectionLines(sections),
  ].join('\n');
}

function blockerText({ subject, message, since }: Blocker, nowMs: number): string {
  const age = since === undefined ? '' : `, for ${durationText(nowMs - Date.parse(since))}`;
  return `${subject}${age}: ${message}`;
}
