import { isDeepStrictEqual } from 'node:util';
import { infoOf, isKvrocks, numberOf, slotOf, type Connection, type Info } from './connection.ts';
import type { Address, Endpoint } from './endpoint.ts';
import { keyPages } from './key-pages.ts';
import { clusterViewOf, type ClusterView } from './redis-cluster.ts';
import { readValues, timeOf } from './redis-values.ts';
import type { Entry, Store, Survey, Value } from './store.ts';

/** It depends on the version. A low estimate rejects no copy that would fit. */
const KEY_OVERHEAD_BYTES = 32;

/**
 * Redis or Valkey: one primary, or those of a cluster. It follows no redirection, unlike a cluster
 * client, because a scan can miss a key that moves.
 */
export class RedisStore implements Store {
  readonly nodes: readonly Connection[];
  protected readonly endpoint: Endpoint;
  protected readonly cluster: ClusterView | undefined;
  /** By node ID, which is empty for a standalone server. */
  readonly #primaries: ReadonlyMap<string, Connection>;

  constructor(
    endpoint: Endpoint,
    cluster: ClusterView | undefined,
    connect: (address: Address) => Connection,
  ) {
    const addresses = cluster?.primaries ?? new Map([['', endpoint]]);
    this.#primaries = new Map(
      [...addresses].map(([id, { host, port }]) => [
        id,
        connect({ host: host || endpoint.host, port }),
      ]),
    );
    this.nodes = [...this.#primaries.values()];
    this.endpoint = endpoint;
    this.cluster = cluster;
  }

  nodeOf(key: string): Connection {
    const node = this.#primaries.get(this.cluster?.owners[slotOf(key)] ?? '');
    if (node !== undefined) return node;
    throw new Error(`a slot of the ${this.endpoint.role} has no primary; repair the cluster`);
  }

  async survey(): Promise<Survey> {
    const times: number[] = [];
    const warnings: string[] = [];
    let topology = '';
    let freeBytes = 0;
    for (const [id, node] of this.#primaries) {
      const info = infoOf(await node.call('INFO'));
      const problem = problemOf(info) ?? (await this.#clusterProblemOf(id, node));
      if (problem !== undefined) throw new Error(`${node.name} ${problem}`);
      times.push(timeOf(await node.call('TIME')));
      const number = (field: string): number => Number(info.get(field) ?? 0);
      const usedBytes = number('used_memory') - number('mem_not_counted_for_evict');
      freeBytes += Math.max(0, (number('maxmemory') || Infinity) - usedBytes);
      topology += `${info.get('run_id') ?? ''} `;
      if (this.endpoint.role === 'source' && number('evicted_keys') > 0) {
        topology += `${number('evicted_keys')} `;
        warnings.push(
          `${node.name} has evicted keys to free memory; check that it still has all your counters`,
        );
      }
      if (this.endpoint.role === 'target' && info.get('maxmemory_policy') !== 'noeviction')
        warnings.push(`${node.name} may evict keys; set its maxmemory-policy to noeviction`);
    }
    return { topology, times, freeBytes, warnings };
  }

  async databases(node: Connection): Promise<number[]> {
    const fields = [...infoOf(await node.call('INFO', 'keyspace')).keys()];
    const listed = fields
      .filter((name) => /^db\d+$/.test(name))
      .map((name) => Number(name.slice(2)));
    if (listed.length > 0) return listed;
    // A hosted service may leave this section empty, which would hide its other databases.
    const [size] = await node.send(0, [['DBSIZE']]);
    if (numberOf(size) === 0) return [];
    throw new Error(`${node.name} does not list its databases; name one in --from, such as /0`);
  }

  scan(node: Connection, database: number, pattern: string): AsyncIterable<readonly string[]> {
    return keyPages(node, database, pattern);
  }

  read(node: Connection, database: number, keys: readonly string[]): Promise<Map<string, Entry>> {
    return readValues((requests) => node.send(database, requests), keys);
  }

  nameOf(key: string): string {
    return key;
  }

  sizeOf(key: string, { bytes }: Value): number {
    return KEY_OVERHEAD_BYTES + key.length + bytes.length;
  }

  async #clusterProblemOf(id: string, node: Connection): Promise<string | undefined> {
    if (this.cluster === undefined) return undefined;
    const { ownId, owners } = await clusterViewOf(node);
    if (ownId !== id) return 'is not the node that the cluster has announced; avoid proxies';
    if (isDeepStrictEqual(owners, this.cluster.owners)) return undefined;
    return 'reports that slots have moved; wait until the cluster is stable';
  }
}

function problemOf(info: Info): string | undefined {
  if (info.has('sentinel_masters')) return "is a Sentinel; give the primary's address";
  if (info.get('role') === 'slave')
    return "is a replica, which may be stale; give the primary's address";
  if (info.get('role') !== 'master' || !(info.has('run_id') || isKvrocks(info)))
    return "may be a proxy, which can hide keys; give the primary's address";
  if (info.get('loading') === '1') return 'is loading its data; wait until it has finished';
  if ((info.get('master_failover_state') ?? 'no-failover') !== 'no-failover')
    return 'is failing over; wait until it has finished';
  return undefined;
}
