import { conditionOf } from '../../api/condition.ts';
import type { Plan } from '../../cluster/plan/action.ts';
import { eventMessageOf } from '../../cluster/execute/action-event.ts';
import type { CommandContext } from '../io/dependencies.ts';
import { adviceFor, OPERATOR_PODS } from '../render/advice.ts';
import {
  backupAdvice,
  unhealthyConditions,
  recoveryAdvice,
} from '../observe/unhealthy-conditions.ts';
import { findCluster } from '../kube/clusters.ts';
import { eventsOf, type ClusterEvent } from '../kube/events.ts';
import { observeCluster, type ClusterObservation } from '../observe/observe-cluster.ts';
import { missingEvidence } from '../observe/missing-evidence.ts';
import { PermissionTracker, missingPermissionText } from '../kube/permissions.ts';
import {
  durationText,
  tableText,
  sectionLines,
  type Column,
  type Section,
} from '../render/text.ts';

export type ExplainFlags = { readonly output: 'text' | 'json' };

/** Why a cluster does not match its spec. This is the output of `explain -o json`. */
type Explanation = {
  readonly namespace: string;
  readonly name: string;
  readonly status: string;
  /** The operation and conditions that block progress, as the operator reports them. */
  readonly blockers: readonly Blocker[];
  /** The planner's next step for the state observed here; undefined if it repeats a blocker. */
  readonly next: string | undefined;
  /** What the operator must observe before it continues. */
  readonly missing: readonly string[];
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
  const observation = await observeCluster(cluster, deps, { volumes: true });
  const permissions = new PermissionTracker();
  const events = await eventsOf(cluster, deps, permissions);
  const found = explanationOf(
    observation,
    events,
    [...observation.missingPermissions, ...permissions.missing].map(missingPermissionText),
  );
  if (output === 'json') terminal.print(JSON.stringify(found, undefined, 2));
  else terminal.print(explanationText(found, deps.clock.wallTime().getTime()));
}

function explanationOf(
  observation: ClusterObservation,
  events: readonly ClusterEvent[],
  missingPermissions: readonly string[],
): Explanation {
  const { cluster, observed, plan, isComplete } = observation;
  const { namespace, name } = observed;
  const ready = conditionOf(cluster.status, 'Ready');
  const reported = {
    namespace,
    name,
    status: ready?.reason ?? 'Unknown',
    blockers: blockersOf(observation),
  };
  const advice = [
    ...operatorAdvice(observation),
    ...recoveryAdvice(cluster),
    ...backupAdvice(cluster),
  ];
  // A plan computed from incomplete objects would be misleading.
  if (!isComplete)
    return { ...reported, next: undefined, missing: [], advice, events, missingPermissions };
  const missing = missingEvidence(observed);
  const next = nextOf(name, plan);
  const isKnown = reported.blockers.some(({ message }) => message === next);
  const more = adviceFor(observed, stalledReason(observation));
  return {
    ...reported,
    next: isKnown ? undefined : next,
    missing,
    advice: [...advice, ...more],
    events,
    missingPermissions,
  };
}

function stalledReason({ cluster, plan }: ClusterObservation): string | undefined {
  const stalled = conditionOf(cluster.status, 'Stalled');
  return stalled?.status === 'True' ? stalled.reason : plan.stalled?.reason;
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
    ...conditions.filter(
      ({ type, status: is }) => SUSPENDING_CONDITIONS.has(type) && is === 'True',
    ),
    ...unhealthyConditions(cluster),
  ].map(({ type, reason, message, lastTransitionTime }) => ({
    subject: `${type} (${reason})`,
    message,
    since: lastTransitionTime,
  }));
  return [...first, ...others];
}

/** Conditions which show that an administrator has suspended the operator or the cluster. */
const SUSPENDING_CONDITIONS: ReadonlySet<string> = new Set(['Paused', 'Hibernated']);

function nextOf(name: string, { action, operation, stalled }: Plan): string | undefined {
  if (action !== undefined) return eventMessageOf(name, action, operation);
  return stalled?.message ?? operation?.message;
}

function operatorAdvice({ cluster: { metadata, status } }: ClusterObservation): readonly string[] {
  if (status?.conditions === undefined)
    return [`check that the operator is running: ${OPERATOR_PODS}`];
  const { observedGeneration = 0 } = status;
  if (observedGeneration === metadata.generation) return [];
  return [
    `the operator has not observed the latest spec; check that it is running: ${OPERATOR_PODS}`,
  ];
}

const EVENTS: readonly Column<ClusterEvent & { readonly age: string }>[] = [
  { name: 'AGE', cell: ({ age }) => age },
  { name: 'TYPE', cell: ({ type }) => type },
  { name: 'REASON', cell: ({ reason }) => reason },
  { name: 'OBJECT', cell: ({ object }) => object },
  { name: 'MESSAGE', cell: ({ note, count }) => (count > 1 ? `${note} (${count} times)` : note) },
];

function explanationText(found: Explanation, nowMs: number): string {
  const { namespace, name, status, blockers, next, missing, advice, events, missingPermissions } =
    found;
  const isSettled = blockers.length === 0 && next === undefined;
  const settled = 'the cluster matches its spec';
  const aged = events.map((one) => ({ ...one, age: durationText(nowMs - one.atMs) }));
  const sections: readonly Section[] = [
    ['Blocked by:', blockers.map((blocker) => blockerText(blocker, nowMs))],
    ['Expected next step of the operator:', next === undefined ? [] : [next]],
    ['Waiting for:', isSettled ? [] : missing],
    ['Suggested actions:', advice],
    ['Events:', events.length === 0 ? [] : tableText(EVENTS, aged)],
    ['Missing permissions:', missingPermissions],
  ];
  return [
    `${namespace}/${name}: ${status}${isSettled ? `, ${settled}` : ''}`,
    ...sectionLines(sections),
  ].join('\n');
}

function blockerText({ subject, message, since }: Blocker, nowMs: number): string {
  const age = since === undefined ? '' : `, for ${durationText(nowMs - Date.parse(since))}`;
  return `${subject}${age}: ${message}`;
}
