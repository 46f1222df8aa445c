import { quorumOf } from '../../api/cluster/voters.ts';
import { conditionOf } from '../../api/conditions/condition.ts';
import type { AtomicClusterObject } from '../../observation/kubernetes-objects.ts';
import type { CommandContext, PluginDependencies } from '../io/dependencies.ts';
import { findCluster, listClusters } from '../kube/clusters.ts';
import { PluginError } from '../io/failure.ts';
import { omitUndefined } from '../io/omit-undefined.ts';
import { observeCluster } from '../observe/observe-cluster.ts';
import { operatorOutage, staleWarning } from '../kube/staleness.ts';
import { PermissionTracker } from '../kube/permissions.ts';
import { statusSummary } from '../observe/status-summary.ts';
import { eventLines, listText, staleLines, summaryText, type SummaryRow } from './summary-text.ts';
import { showView, type View, type ViewFlags } from '../render/view.ts';

export type StatusFlags = ViewFlags & { readonly allNamespaces?: boolean };

/** `kubectl atomic status`: prints one cluster in detail, or several as a list. */
export async function showStatus(
  name: string | undefined,
  flags: StatusFlags,
  { deps, terminal }: CommandContext,
): Promise<void> {
  await showView(() => viewOf(name, flags, deps), flags, { deps, terminal });
}

async function viewOf(
  name: string | undefined,
  { allNamespaces = false, watch = false }: StatusFlags,
  deps: PluginDependencies,
): Promise<View> {
  if (name !== undefined) return summaryView(await findCluster(name, deps), watch, deps);
  const clusters = await listClusters(deps, allNamespaces ? undefined : deps.namespace);
  const [only, ...others] = clusters;
  if (only !== undefined && others.length === 0) return summaryView(only, watch, deps);
  if (only === undefined) throw new PluginError(notFoundText(allNamespaces, deps.namespace));
  const rows = clusters.map(summaryRow);
  const stale = staleWarning(await operatorOutage(deps, new PermissionTracker()));
  const text = [...staleLines(stale), listText(rows)].join('\n');
  const lines = [...staleLines(stale), ...listText(rows).split('\n').slice(1)];
  return { json: { items: rows, stale }, text, lines };
}

function notFoundText(allNamespaces: boolean, namespace: string): string {
  return allNamespaces
    ? 'no AtomicCluster found in any namespace'
    : `no AtomicCluster found in namespace ${namespace}; use -n for another namespace, or -A for all`;
}

async function summaryView(
  cluster: AtomicClusterObject,
  isWatch: boolean,
  deps: PluginDependencies,
): Promise<View> {
  // A watch would list all events of the namespace every second.
  const withEvents = !isWatch && conditionOf(cluster.status, 'Ready')?.status !== 'True';
  const summary = statusSummary(await observeCluster(cluster, deps, { withEvents }));
  const text = summaryText(summary, deps.clock.wallTime());
  return { json: summary, text, lines: eventLines(summary) };
}

function summaryRow({ metadata, status = {} }: AtomicClusterObject): SummaryRow {
  const { leader, term, voters, faultTolerance, version, operation } = status;
  const quorum = voters === undefined ? undefined : quorumOf(voters);
  const ready = conditionOf(status, 'Ready');
  return {
    namespace: metadata.namespace ?? '',
    name: metadata.name,
    status: ready?.reason ?? 'Unknown',
    participating: status.readyReplicas ?? 0,
    ...omitUndefined({ leader, term, voters, quorum, faultTolerance, version, operation }),
  };
}
