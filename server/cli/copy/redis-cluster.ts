import { infoOf, listOf, numberOf, textOf, type Connection } from './connection.ts';
import type { Address } from './endpoint.ts';

const SLOTS = 16_384;

/** A cluster as one of its nodes sees it. */
export type ClusterView = {
  readonly ownId: string;
  /** By node ID. The host is empty if the node does not know it. */
  readonly primaries: ReadonlyMap<string, Address>;
  /** The ID of each slot's primary. */
  readonly owners: readonly string[];
};

/** @throws Error unless each slot has a working primary, and this node is moving none. */
export async function clusterViewOf(node: Connection): Promise<ClusterView> {
  const state = infoOf(await node.call('CLUSTER', 'INFO'));
  if (state.get('cluster_state') !== 'ok' || state.get('cluster_slots_ok') !== String(SLOTS))
    throw new Error(`${node.name} reports slots without a working primary; repair the cluster`);
  const lines = textOf(await node.call('CLUSTER', 'NODES'));
  if (/\[\d+-[<>]-/.test(lines))
    throw new Error(`the slots of ${node.name} are moving; finish the resharding`);
  const primaries = new Map<string, Address>();
  // A primary without slots can have keys from an unfinished move.
  const working = lines.matchAll(/^(\w+) (\S*):(\d+)@\S* (?:myself,)?master(?:,nofailover)? /gm);
  for (const [, id = '', host = '', port] of working)
    primaries.set(id, { host, port: Number(port) });
  const owners = Array<string>(SLOTS).fill('');
  for (const range of listOf(await node.call('CLUSTER', 'SLOTS'))) {
    const [first, last, primary] = listOf(range);
    // This is the address that the cluster prefers for clients.
    const [host, port, id] = listOf(primary);
    primaries.set(textOf(id), { host: host === null ? '' : textOf(host), port: numberOf(port) });
    owners.fill(textOf(id), numberOf(first), numberOf(last) + 1);
  }
  return { ownId: /^(\w+) \S+ myself/m.exec(lines)?.[1] ?? '', primaries, owners };
}
