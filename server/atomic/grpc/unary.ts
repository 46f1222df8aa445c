import { COMPARE_EXCHANGE, EXCHANGE, type WriteKind } from '../../../proto/model/operation-kind.ts';
import type { ReadConsistency } from '../../raft/index.ts';
import { DONE } from '../state/results.ts';
import { INT64_BYTES } from '../state/int64.ts';
import type { AtomicServiceCore } from '../service/service-core.ts';
import type { Failure } from './failure.ts';
import type { WriteId } from '../state/write-id.ts';
import type { BatchRequest } from '../service/batching.ts';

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
      this.#core.read({ ids: column(id), consistency, deadline, ...callbacks(resolve) });
    });
  }

  exchange(id: bigint, value: bigint, options: CallOptions): Promise<UnaryResult> {
    return this.#write({ kind: EXCHANGE, id, expectedValue: 0n, newValue: value }, options);
  }

  compareExchange(
    request: { readonly id: bigint; readonly expectedValue: bigint; readonly newValue: bigint },
    options: CallOptions,
  ): Promise<UnaryResult> {
    return this.#write({ kind: COMPARE_EXCHANGE, ...request }, options);
  }

  #write(
    write: {
      readonly kind: WriteKind;
      readonly id: bigint;
      readonly expectedValue: bigint;
      readonly newValue: bigint;
    },
    { deadline, writeId }: CallOptions,
  ): Promise<UnaryResult> {
    const columns = {
      kinds: Uint8Array.of(write.kind),
      ids: column(write.id),
      expectedValues: column(write.expectedValue),
      newValues: column(write.newValue),
      writeId,
    };
    return new Promise((resolve) => {
      this.#core.write({ columns, deadline, ...callbacks(resolve) });
    });
  }
}

function callbacks(resolve: (result: UnaryResult) => void): Omit<BatchRequest, 'deadline'> {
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

const INT64 = new DataView(new ArrayBuffer(INT64_BYTES));
const INT64_CONTENT = new Uint8Array(INT64.buffer);

function column(value: bigint): Uint8Array {
  INT64.setBigInt64(0, value, true);
  return INT64_CONTENT.slice();
}
