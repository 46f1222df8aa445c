import {
  connect,
  type AtomicClient,
  type CallOptions,
  type ConnectOptions,
  type GetOptions,
} from './atomic-client.ts';
import { AtomicError } from './errors/atomic-error.ts';
import type { CompareExchangeResult } from './pipeline/operation.ts';

export type ShardedOptions = Omit<ConnectOptions, 'group' | 'lineage'> & {
  /** The groups of these servers. Their number and order decide where a counter is: they never change. */
  readonly groups: readonly string[];
};

/**
 * Counters shared out over several groups, so that several leaders do the work. To its user they are the
 * counters of one `AtomicClient`: each id belongs to one group, and each call goes there.
 *
 * @throws AtomicError `invalidArgument` when an option makes no sense.
 */
export class ShardedClient implements AsyncDisposable {
  readonly #shards: readonly AtomicClient[];

  constructor({ groups, ...options }: ShardedOptions) {
    if (groups.length === 0 || new Set(groups).size < groups.length) {
      throw new AtomicError('invalidArgument', 'groups: expected one or more different names');
    }
    this.#shards = groups.map((group) => connect({ ...options, group }));
  }

  /** The value of `id`; 0 if it was never written. */
  get(id: bigint, options?: GetOptions): Promise<bigint> {
    return this.#shardOf(id).get(id, options);
  }

  /** Stores `value` and resolves with the value before. */
  exchange(id: bigint, value: bigint, options?: CallOptions): Promise<bigint> {
    return this.#shardOf(id).exchange(id, value, options);
  }

  /** Stores `newValue` if the present value is `expectedValue`. */
  compareExchange(
    id: bigint,
    values: { readonly expectedValue: bigint; readonly newValue: bigint },
    options?: CallOptions,
  ): Promise<CompareExchangeResult> {
    return this.#shardOf(id).compareExchange(id, values, options);
  }

  /** Closes all connections; calls under way reject with `closed`. */
  async close(): Promise<void> {
    await Promise.all(this.#shards.map((shard) => shard.close()));
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  /** The id as an unsigned number, modulo the number of groups. */
  #shardOf(id: bigint): AtomicClient {
    const shard = this.#shards[Number(BigInt.asUintN(64, id) % BigInt(this.#shards.length))];
    if (shard === undefined) throw new Error('there are no groups');
    return shard;
  }
}
