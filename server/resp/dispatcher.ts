import type { ResultColumns } from '../../proto/counters/results.ts';
import { formatOfRows } from '../../proto/counters/row-reader.ts';
import { encodeRows } from '../../proto/counters/row-writer.ts';
import type { RowOperation, Rows } from '../../proto/counters/rows.ts';
import type { ForwardingRouter } from '../atomic/forwarding/router.ts';
import type { Call, ListCall } from '../atomic/service/counter-service.ts';
import type { Clock } from '../raft/index.ts';
import { Lane, type Submission } from './lane.ts';

export type DispatcherOptions = {
  readonly router: Pick<ForwardingRouter, 'write' | 'read' | 'list' | 'fence'>;
  /** Whether every member can read the operations of format version 3. */
  readonly hasVersion3: () => boolean;
  readonly clock: Clock;
};

/** Passes the batches of all connections to the counter service. */
export class Dispatcher {
  readonly #options: DispatcherOptions;
  readonly #lanes: Readonly<Record<'write' | 'read' | 'fence', Lane>>;
  #hasVersion3 = false;

  constructor(options: DispatcherOptions) {
    const { router, clock } = options;
    this.#options = options;
    const lane = (send: (rows: Rows, call: Call<ResultColumns>) => void) => new Lane(clock, send);
    this.#lanes = {
      write: lane((rows, { deadline, succeeded, failed }) => {
        router.write({
          deadline,
          succeeded,
          failed,
          isPinned: true,
          batch: { rows },
          needsActivation: true,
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
          needsActivation: true,
        });
      }),
      fence: lane((_rows, call) => {
        router.fence(call);
      }),
    };
  }

  /**
   * Whether the group may reject these operations because of its format version. A rejection applies
   * to a whole call, so they must not share one with other commands.
   */
  mayBeUnsupported(operations: readonly RowOperation[]): boolean {
    this.#hasVersion3 ||= this.#options.hasVersion3();
    return !this.#hasVersion3 && formatOfRows(encodeRows(operations)) === 3;
  }

  /** Never completes synchronously. A fence has no operations; see `ForwardingRouter.fence`. */
  submit(kind: 'write' | 'read' | 'fence', submission: Submission): void {
    this.#lanes[kind].submit(submission);
  }

  /** Never completes synchronously. */
  list(call: ListCall): void {
    this.#options.clock.afterPendingInput(() => {
      this.#options.router.list(call);
    });
  }
}
