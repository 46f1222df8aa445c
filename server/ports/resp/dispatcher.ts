import { NAME_BYTES_MAX } from '../../../proto/counters/operation.ts';
import type { ResultColumns } from '../../../proto/counters/results.ts';
import type { Rows } from '../../../proto/counters/rows.ts';
import type { ForwardingRouter } from '../../atomic/forwarding/router.ts';
import { exhausted } from '../../../proto/counters/failure.ts';
import type { Call, ListCall } from '../../../proto/counters/service.ts';
import type { Clock } from '../../raft/index.ts';
import { Lane, type Submission } from './lane.ts';

const CALL_OPERATIONS_MAX = 2_048;
/** An upper bound of the size of an encoded operation. */
const OPERATION_BYTES_MAX = NAME_BYTES_MAX + 96;
/** With more waiting operations, connections should submit small batches. */
const OVERLOAD_OPERATIONS = 8_192;
/** The memory of a waiting operation. Beyond their budget, only large batches are rejected. */
const WAITING_OPERATION_BYTES = 256;
const WAITING_BYTES_DEFAULT = 64 * (1 << 20);
const LARGE_BATCH_OPERATIONS = 32;

const BUSY = exhausted('EBUSY', 'too many operations are waiting; try again later');

export type DispatcherOptions = {
  readonly router: Pick<ForwardingRouter, 'write' | 'read' | 'list' | 'fence'>;
  /** The size above which the leader rejects a call. */
  readonly callBytesMax: number;
  /** The memory for operations that wait for their turn. Default: 64 MiB. */
  readonly waitingBytesMax?: number;
  readonly clock: Clock;
};

/** Passes the batches of all connections to the counter service. */
export class Dispatcher {
  /** The number of operations at which a connection should end its batch. */
  readonly batchSizeMax: number;
  readonly #options: DispatcherOptions;
  readonly #lanes: Readonly<Record<'write' | 'read' | 'fence', Lane>>;

  constructor(options: DispatcherOptions) {
    const { router, clock, callBytesMax } = options;
    this.#options = options;
    const size = Math.min(CALL_OPERATIONS_MAX, Math.floor(callBytesMax / OPERATION_BYTES_MAX));
    this.batchSizeMax = Math.floor(size / 2);
    const lane = (send: (rows: Rows, call: Call<ResultColumns>) => void) =>
      new Lane(clock, size, send);
    this.#lanes = {
      write: lane((rows, { deadline, succeeded, failed }) => {
        router.write({
          deadline,
          succeeded,
          failed,
          isPinned: true,
          batch: { rows },
        });
      }),
      read: lane((rows, { deadline, succeeded, failed }) => {
        router.read({
          deadline,
          succeeded,
          failed,
          isPinned: true,
          rows,
          consistency: 'linearizable',
        });
      }),
      fence: lane((_rows, call) => {
        router.fence({ ...call, isPinned: true });
      }),
    };
  }

  get isOverloaded(): boolean {
    return this.#operationsWaiting() > OVERLOAD_OPERATIONS;
  }

  /** Never completes synchronously. A fence has no operations; see `ForwardingRouter.fence`. */
  submit(kind: 'write' | 'read' | 'fence', submission: Submission): void {
    const { waitingBytesMax = WAITING_BYTES_DEFAULT } = this.#options;
    const isLarge = submission.operations.length > LARGE_BATCH_OPERATIONS;
    if (isLarge && this.#operationsWaiting() * WAITING_OPERATION_BYTES > waitingBytesMax) {
      this.#options.clock.afterPendingInput(() => {
        submission.failed(BUSY);
      });
    } else {
      this.#lanes[kind].submit(submission);
    }
  }

  /** Never completes synchronously. */
  list(call: ListCall): void {
    this.#options.clock.afterPendingInput(() => {
      this.#options.router.list({ ...call, isPinned: true });
    });
  }

  #operationsWaiting(): number {
    return this.#lanes.write.operationsWaiting + this.#lanes.read.operationsWaiting;
  }
}
