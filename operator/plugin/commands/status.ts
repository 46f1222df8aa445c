import { conditionOf } from '../../api/condition.ts';
import type { AtomicClusterObject } from '../../observation/kubernetes-objects.ts';
import { findCluster, listClusters } from '../kube/clusters.ts';
import { PluginError } from '../io/failure.ts';
import { known } from '../known.ts';
import { lookAt } from '../observe/observe-cluster.ts';
import { pictureOf, type Picture } from '../observe/status-summary.ts';
import { eventLines, listText, pictureText, type SummaryRow } from '../render/summary-text.ts';
import type { PluginPorts } from '../dependencies.ts';
import type { Terminal } from '../io/terminal.ts';
import { showView, type View } from '../render/view.ts';

export type StatusFlags = {
  readonly allNamespaces?: boolean;
  readonly watch?: boolean;
  readonly output: 'text' | 'json';
};

/** `kubectl atomic status`: prints one cluster in detail, or several as a list. */
export async function showStatus(
  name: string | undefined,
  flags: StatusFlags,
  { ports, terminal }: { readonly ports: PluginPorts; readonly terminal: Terminal },
): Promise<void> {
  await showView(() => viewOf(name, flags, ports), flags, { ports, terminal });
}

async function viewOf(
  name: string | undefined,
  { allNamespaces = false }: StatusFlags,
  ports: PluginPorts,
): Promise<View> {
  if (name !== undefined) return pictureView(await findCluster(name, ports), ports);
  const clusters = await listClusters(ports, allNamespaces ? undefined : ports.namespace);
  const [only, ...others] = clusters;
  if (only !== undefined && others.length === 0) return pictureView(only, ports);
  if (only === undefined) throw new PluginError(nothingText(allNamespaces, ports.namespace));
  const rows = clusters.map(summaryOf);
  const text = listText(rows);
  return { json: { items: rows }, text, lines: text.split('\n').slice(1) };
}

function nothingText(everywhere: boolean, namespace: string): string {
  return everywhere
    ? 'no AtomicCluster found in any namespace'
    : `no AtomicCluster found in namespace ${namespace}; use -n for another namespace, or -A for all`;
}

async function pictureView(cluster: AtomicClusterObject, ports: PluginPorts): Promise<View> {
  const picture: Picture = pictureOf(await lookAt(cluster, ports));
  const text = pictureText(picture, ports.clock.wallTime());
  return { json: picture, text, lines: eventLines(picture) };
}

function summaryOf({ metadata, status = {} }: AtomicClusterObject): SummaryRow {
  const { leader, term, voters, quorum, faultTolerance, version, operation } = status;
  const ready = conditionOf(status, 'Ready');
  return {
    namespace: metadata.namespace ?? '',
    name: metadata.name,
    status: ready?.reason ?? 'Unknown',
    participating: status.readyReplicas ?? 0,
    ...known({ leader, term, voters, quorum, faultTolerance, version, operation }),
  };
}
