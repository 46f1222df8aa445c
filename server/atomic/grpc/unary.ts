import type { Operation } from '../../../proto/counters/operation.ts';
import { DONE, type ResultColumns } from '../../../proto/counters/results.ts';
import { encodeRows } from '../../../proto/counters/row-writer.ts';
import type { ReadConsistency } from '../../raft/index.ts';
import type { AtomicServiceCore } from '../service/service-core.ts';
import type { Failure } from './failure.ts';
import type { WriteId } from '../state/write-id.ts';
import type { Call } from '../service/counter-service.ts';

/** Result of a single operation. */
export type UnaryResult =
  | { readonly ok: true; readonly done: boolean; readonly oldValue: bigint }
  | { readonly ok: false; readonly failure: Failure };

/** The deadline (milliseconds on the core's clock) and, for an exactly-once write, its ID. */
export type CallOptions = { readonly deadline: number; readonly writeId?: WriteId | undefined };

/** Runs single operations on the batching core, each as a batch of one. */
export class UnaryOperations {
  readonly #core: AtomicServiceCore;

  constructor(core: AtomicServiceCore) {
    this.#core = core;
  }

  get(
    id: bigint,
    options: CallOptions & { readonly consistency: ReadConsistency },
  ): Promise<UnaryResult> {
    const { deadline, consistency } = options;
    return new Promise((resolve) => {
      const rows = encodeRows([{ type: 'get', key: id }]);
      this.#core.read({ rows, consistency, deadline, ...callbacks(resolve) });
    });
  }

  exchange(id: bigint, value: bigint, options: CallOptions): Promise<UnaryResult> {
    return this.#write({ type: 'exchange', key: id, value }, options);
  }

  compareExchange(
    request: { readonly id: bigint; readonly expectedValue: bigint; readonly newValue: bigint },
    options: CallOptions,
  ): Promise<UnaryResult> {
    const { id: key, expectedValue, newValue } = request;
    return this.#write({ type: 'compareExchange', key, expectedValue, newValue }, options);
  }

  #write(operation: Operation, { deadline, writeId }: CallOptions): Promise<UnaryResult> {
    const batch = { rows: encodeRows([operation]), writeId };
    return new Promise((resolve) => {
      this.#core.write({ batch, deadline, ...callbacks(resolve) });
    });
  }
}

function callbacks(resolve: (result: UnaryResult) => void): Omit<Call<ResultColumns>, 'deadline'> {
  return {
    succeeded: ({ statuses, values }) => {
      const view = new DataView(values.buffer, values.byteOffset, values.byteLength);
      resolve({ ok: true, done: statuses[0] === DONE, oldValue: view.getBigInt64(0, true) });
    },
    failed: (failure) => {
      resolve({ ok: false, failure });
    },
  };
}
