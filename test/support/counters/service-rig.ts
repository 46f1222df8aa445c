import { resultAt, type Result, type ResultColumns } from '../../../common/counters/results.ts';
import { encodeRows } from '../../../common/counters/row-writer.ts';
import type { RowOperation } from '../../../common/counters/operation.ts';
import type { Failure } from '../../../common/counters/failure.ts';
import type { Call, ReadCall, WriteCall } from '../../../common/counters/service.ts';
import {
  AtomicServiceCore,
  type AtomicServiceOptions,
} from '../../../server/atomic/service/service-core.ts';
import { AtomicStateMachine } from '../../../server/atomic/state-machine.ts';
import type { WriteBatch } from '../../../common/counters/write-batch.ts';
import { FakeAtomicNode } from './atomic-node.ts';
import { ManualClock } from '../manual-clock.ts';
import { DEFAULT_KEYSPACE } from '../../../common/model/keyspace.ts';

type InKeyspace = { readonly keyspace?: string };
type WriteOptions = Omit<WriteBatch, 'rows'> & Pick<WriteCall, 'isOnlyCopy'> & InKeyspace;

/** A leader's service on an in-memory node, with a clock that only the test advances. */
export class ServiceRig {
  readonly machine: AtomicStateMachine;
  readonly node: FakeAtomicNode;
  readonly clock = new ManualClock();
  readonly core: AtomicServiceCore;

  constructor(options: Partial<AtomicServiceOptions> = {}) {
    this.machine = options.stateMachine ?? new AtomicStateMachine();
    this.node = new FakeAtomicNode(this.machine);
    const { machine: stateMachine, node, clock } = this;
    // With this wall clock, fencing numbers start at 1.
    const wallTimeMs = () => 0;
    this.core = new AtomicServiceCore({ node, stateMachine, clock, wallTimeMs, ...options });
  }

  /** Returns a rig whose leader has committed the seed and the settings. */
  static async configured(options: Partial<AtomicServiceOptions> = {}): Promise<ServiceRig> {
    const rig = new ServiceRig(options);
    while (rig.machine.state.settings === undefined) await rig.clock.advance(50);
    return rig;
  }

  /** Starts a call and resolves with its result or its failure. */
  call<Value>(start: (call: Call<Value>) => void): Promise<Value | Failure> {
    return new Promise((resolve) => {
      start({ deadline: this.core.deadlineAfter(0), succeeded: resolve, failed: resolve });
    });
  }

  write(
    operations: readonly RowOperation[],
    { keyspace = DEFAULT_KEYSPACE, isOnlyCopy, ...options }: WriteOptions = {},
  ): Promise<readonly Result[] | Failure> {
    const batch = { ...options, rows: encodeRows(operations) };
    return this.#results((call) => {
      this.core.write(keyspace, { ...call, batch, isOnlyCopy });
    });
  }

  get(
    key: string,
    { keyspace = DEFAULT_KEYSPACE, ...options }: Partial<ReadCall> & InKeyspace = {},
  ): Promise<readonly Result[] | Failure> {
    const rows = encodeRows([{ type: 'get', key }]);
    return this.#results((call) => {
      this.core.read(keyspace, { ...call, rows, consistency: 'linearizable', ...options });
    });
  }

  async #results(start: (call: Call<ResultColumns>) => void): Promise<Result[] | Failure> {
    const result = await this.call(start);
    if ('reason' in result) return result;
    return Array.from(result.statuses, (_, at) => resultAt(result, at));
  }
}
