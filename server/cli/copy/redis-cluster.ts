import {
  infoOf,
  listOf,
  numberOf,
  textOf,
  unlessRejected,
  type Connection,
  type Info,
} from './connection.ts';
import type { Address } from './endpoint.ts';

const SLOTS = 16_384;
/** The states in which Valkey still lists a migration that has ended. */
const ENDED_STATES: ReadonlySet<string> = new Set(['success', 'failed', 'cancelled']);
/** The second form is that of Kvrocks. */
const UNKNOWN_SUBCOMMAND = /unknown (sub)?command|ERR CLUSTER command,/i;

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
  if (/\[\d+(-\d+)?-[<>]-/.test(lines) || (await migratesAtomically(node, state)))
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

/** CLUSTER NODES does not show the atomic slot migrations of Redis 8.4 and Valkey 9. */
async function migratesAtomically(node: Connection, state: Info): Promise<boolean> {
  const redisTasks = state.get('cluster_slot_migration_active_tasks');
  if (redisTasks !== undefined) return redisTasks !== '0';
  const listing = node.call('CLUSTER', 'GETSLOTMIGRATIONS');
  const migrations = listOf((await unlessRejected(UNKNOWN_SUBCOMMAND, listing)) ?? []);
  return migrations.map(listOf).some((fields) => {
    const at = fields.findIndex((field, index) => index % 2 === 0 && textOf(field) === 'state');
    return !ENDED_STATES.has(textOf(fields[at + 1]));
  });
}
