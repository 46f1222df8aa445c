import type { Observed } from '../../observation/observed.ts';
import type { CommandContext } from '../io/dependencies.ts';
import { findCluster } from '../kube/clusters.ts';
import { PluginError } from '../io/failure.ts';
import { observeCluster, type Goal, type ClusterObservation } from '../observe/observe-cluster.ts';
import { canI, missingPermissionText } from '../kube/permissions.ts';
import { tableText, type Column } from '../render/text.ts';
import { whatIf, type WhatIfStep, type WhatIf } from '../what-if/what-if.ts';

export type PlanFlags = Goal & { readonly output: 'text' | 'json' };

/** `kubectl atomic plan`: prints the steps that the operator would take. Read-only. */
export async function showPlan(
  name: string,
  flags: PlanFlags,
  { deps, terminal }: CommandContext,
): Promise<void> {
  const { output, replicas, version } = flags;
  const cluster = await findCluster(name, deps);
  const observation = await observeCluster(cluster, deps, {
    volumes: true,
    goal: { replicas, version },
  });
  requireComplete(observation);
  const { observed } = observation;
  const notes = notesOf(observation);
  if (observed.spec.hibernate) {
    const wake = `kubectl atomic wake ${name}`;
    throw new PluginError(
      `cannot plan for ${name}: the cluster is hibernating; start it with ${wake}`,
    );
  }
  const found = whatIf({ ...observed, spec: { ...observed.spec, paused: false } });
  if (output === 'json') {
    const { steps, blockedBy } = found;
    terminal.print(JSON.stringify({ steps, blockedBy: blockedBy ?? null, notes }, undefined, 2));
  } else terminal.print(planText(observed, found, notes));
}

function requireComplete({ isComplete, missingPermissions, observed }: ClusterObservation): void {
  if (isComplete) return;
  const commands = missingPermissions.map(canI).join('; ');
  throw new PluginError(
    `cannot plan for ${observed.name}: permission to read its StatefulSet, pods and volumes ` +
      `is required; ask for the permissions that these commands report as missing: ${commands}`,
  );
}

/** Returns the caveats that are printed below the plan. */
function notesOf({
  observed,
  pages,
  missingPermissions,
  cluster,
}: ClusterObservation): readonly string[] {
  const { spec } = observed;
  // The plan cannot repeat the operator's dry runs, so it does not know what Kubernetes rejects.
  const rejection = cluster.status?.conditions?.find(
    ({ type, status, reason }) => type === 'Stalled' && status === 'True' && reason === 'Rejected',
  );
  return [
    ...(rejection === undefined
      ? []
      : [`some steps cannot run until this is resolved: ${rejection.message}`]),
    ...(spec.paused ? ['spec.paused is set: no step runs until the cluster is resumed'] : []),
    ...(spec.updateStrategy.type === 'OnDelete'
      ? ['updateStrategy is OnDelete: a pod gets the new template only when you delete it']
      : []),
    ...(pages.read.size === 0
      ? ['no status page could be read: member states come from the AtomicCluster status']
      : []),
    ...missingPermissions.map(missingPermissionText),
    ...(cluster.status?.conditions === undefined
      ? ['the operator has not reconciled this cluster yet']
      : []),
  ];
}

type Row = WhatIfStep & { readonly number: number | undefined };

const COLUMNS: readonly Column<Row>[] = [
  { name: 'STEP', cell: ({ number }) => number ?? 'wait', right: true },
  { name: 'OPERATION', cell: ({ operation }) => operation },
  { name: 'ACTION', cell: ({ action }) => action?.replace(/^./, (first) => first.toUpperCase()) },
  { name: 'DESCRIPTION', cell: ({ message }) => message },
  { name: 'LEADER', cell: ({ leader }) => leader },
  { name: 'VOTERS', cell: ({ voters }) => voters, right: true },
  { name: 'TOLERANCE', cell: toleranceText, right: true },
];

/** Formats the fault tolerance during the step and, if it differs, after the step. */
function toleranceText({ tolerance, toleranceDuringStep }: WhatIfStep): string | undefined {
  if (tolerance === undefined) return undefined;
  if (toleranceDuringStep === undefined || toleranceDuringStep === tolerance)
    return String(tolerance);
  const during = toleranceDuringStep < 0 ? 'outage' : String(toleranceDuringStep);
  return `${during}, then ${tolerance}`;
}

function planText(
  { namespace, name, spec, status }: Observed,
  { steps, blockedBy }: WhatIf,
  notes: readonly string[],
): string {
  const version = spec.version ?? status.version;
  const of = version === undefined ? '' : ` of version ${version}`;
  const members = spec.replicas === 1 ? '1 member' : `${spec.replicas} members`;
  const head = `${namespace}/${name}: to ${members}${of}`;
  let actionCount = 0;
  const rows = steps.map((step) => ({
    ...step,
    number: step.type === 'act' ? ++actionCount : undefined,
  }));
  const end = endText(actionCount, steps.at(-1)?.message, blockedBy);
  const table = rows.length === 0 ? [] : ['', ...tableText(COLUMNS, rows)];
  return [head, ...table, '', end, ...notes.map((note) => `note: ${note}`)].join('\n');
}

function endText(
  actionCount: number,
  last: string | undefined,
  blockedBy: string | undefined,
): string {
  if (blockedBy !== undefined) {
    const stop = `after ${stepsText(actionCount)} the operator would be blocked until this is resolved`;
    return blockedBy === last ? stop : `${stop}: ${blockedBy}`;
  }
  const all =
    actionCount === 0
      ? 'no steps needed'
      : `${stepsText(actionCount)}, assuming nothing else changes`;
  return `${all}; nothing was changed`;
}

function stepsText(count: number): string {
  return count === 1 ? '1 step' : `${count} steps`;
}
