import { conditionOf } from '../../api/condition.ts';
import type { Plan } from '../../cluster/plan/action.ts';
import { eventMessageOf } from '../../cluster/execute/action-event.ts';
import { adviceFor, OPERATOR_PODS } from '../render/advice.ts';
import { conditionsAmiss, recoveryAdvice } from '../observe/unhealthy-conditions.ts';
import { findCluster } from '../kube/clusters.ts';
import { eventsOf, type Told } from '../kube/events.ts';
import { lookAt, type Look } from '../observe/observe-cluster.ts';
import { missingEvidence } from '../observe/missing-evidence.ts';
import type { PluginPorts } from '../dependencies.ts';
import { Rights, unseenText } from '../kube/permissions.ts';
import { durationText, tableText, type Column } from '../render/text.ts';
import type { Terminal } from '../io/terminal.ts';

export type ExplainFlags = { readonly output: 'text' | 'json' };

/** Why a cluster does not match its spec. This is the output of `explain -o json`. */
type Explanation = {
  readonly namespace: string;
  readonly name: string;
  readonly status: string;
  /** The operation and conditions that block progress, as the operator reports them. */
  readonly gates: readonly Gate[];
  /** The planner's next step for the state observed here; undefined if it repeats a blocker. */
  readonly next: string | undefined;
  /** What the operator must observe before it continues. */
  readonly missing: readonly string[];
  /** Suggested actions for the administrator. */
  readonly advice: readonly string[];
  readonly events: readonly Told[];
  readonly unseen: readonly string[];
};

type Gate = { readonly what: string; readonly message: string; readonly since: string | undefined };

/** `kubectl atomic explain`: prints what blocks a cluster, since when, and what to do about it. */
export async function explain(
  name: string,
  { output }: ExplainFlags,
  { ports, terminal }: { readonly ports: PluginPorts; readonly terminal: Terminal },
): Promise<void> {
  const cluster = await findCluster(name, ports);
  const look = await lookAt(cluster, ports, { volumes: true });
  const rights = new Rights();
  const events = await eventsOf(cluster, ports, rights);
  const found = explanationOf(
    look,
    events,
    [...look.missingRights, ...rights.missing].map(unseenText),
  );
  if (output === 'json') terminal.print(JSON.stringify(found, undefined, 2));
  else terminal.print(explanationText(found, ports.clock.wallTime().getTime()));
}

function explanationOf(
  look: Look,
  events: readonly Told[],
  unseen: readonly string[],
): Explanation {
  const { cluster, observed, plan, isWhole } = look;
  const { namespace, name } = observed;
  const ready = conditionOf(cluster.status, 'Ready');
  const told = { namespace, name, status: ready?.reason ?? 'Unknown', gates: gatesOf(look) };
  const advice = [...operatorAdvice(look), ...recoveryAdvice(cluster)];
  // A plan computed from incomplete objects would be misleading.
  if (!isWhole) return { ...told, next: undefined, missing: [], advice, events, unseen };
  const missing = missingEvidence(observed);
  const next = nextOf(name, plan);
  const isKnown = told.gates.some(({ message }) => message === next);
  const more = adviceFor(observed, stalledReason(look));
  return {
    ...told,
    next: isKnown ? undefined : next,
    missing,
    advice: [...advice, ...more],
    events,
    unseen,
  };
}

function stalledReason({ cluster, plan }: Look): string | undefined {
  const stalled = conditionOf(cluster.status, 'Stalled');
  return stalled?.status === 'True' ? stalled.reason : plan.stalled?.reason;
}

/** Returns the current operation, followed by the suspending and the unhealthy conditions. */
function gatesOf({ cluster }: Look): readonly Gate[] {
  const { operation, conditions = [] } = cluster.status ?? {};
  const waits = conditions.some(
    ({ type, reason }) => type === 'Reconciling' && reason === 'Waiting',
  );
  const first: readonly Gate[] =
    operation === undefined
      ? []
      : [
          {
            what: `${operation.type}${waits ? ' waiting' : ''}`,
            message: operation.message,
            since: operation.startedAt,
          },
        ];
  const others = [
    ...conditions.filter(({ type, status: is }) => HOLDING.has(type) && is === 'True'),
    ...conditionsAmiss(cluster),
  ].map(({ type, reason, message, lastTransitionTime }) => ({
    what: `${type} (${reason})`,
    message,
    since: lastTransitionTime,
  }));
  return [...first, ...others];
}

/** Conditions which show that an administrator has suspended the operator or the cluster. */
const HOLDING: ReadonlySet<string> = new Set(['Paused', 'Hibernated']);

function nextOf(name: string, { action, operation, stalled }: Plan): string | undefined {
  if (action !== undefined) return eventMessageOf(name, action, operation);
  return stalled?.message ?? operation?.message;
}

function operatorAdvice({ cluster: { metadata, status } }: Look): readonly string[] {
  if (status === undefined) return [`check that the operator is running: ${OPERATOR_PODS}`];
  const { observedGeneration = 0 } = status;
  if (observedGeneration === metadata.generation) return [];
  return [
    `the operator has not observed the latest spec; check that it is running: ${OPERATOR_PODS}`,
  ];
}

const EVENTS: readonly Column<Told & { readonly age: string }>[] = [
  { name: 'AGE', cell: ({ age }) => age },
  { name: 'TYPE', cell: ({ type }) => type },
  { name: 'REASON', cell: ({ reason }) => reason },
  { name: 'OBJECT', cell: ({ object }) => object },
  { name: 'MESSAGE', cell: ({ note, count }) => (count > 1 ? `${note} (${count} times)` : note) },
];

function explanationText(found: Explanation, nowMs: number): string {
  const { namespace, name, status, gates, next, missing, advice, events, unseen } = found;
  const isCalm = gates.length === 0 && next === undefined;
  const calm = 'the cluster matches its spec';
  const aged = events.map((one) => ({ ...one, age: durationText(nowMs - one.atMs) }));
  const sections: readonly (readonly [string, readonly string[]])[] = [
    ['Blocked by:', gates.map((gate) => gateText(gate, nowMs))],
    ['Expected next step of the operator:', next === undefined ? [] : [next]],
    ['Waiting for:', isCalm ? [] : missing],
    ['Suggested actions:', advice],
    ['Events:', events.length === 0 ? [] : tableText(EVENTS, aged)],
    ['Missing permissions:', unseen],
  ];
  return [
    `${namespace}/${name}: ${status}${isCalm ? `, ${calm}` : ''}`,
    ...sections
      .filter(([, lines]) => lines.length > 0)
      .flatMap(([title, lines]) => ['', title, ...lines.map((line) => `  ${line}`)]),
  ].join('\n');
}

function gateText({ what, message, since }: Gate, nowMs: number): string {
  const age = since === undefined ? '' : `, for ${durationText(nowMs - Date.parse(since))}`;
  return `${what}${age}: ${message}`;
}
