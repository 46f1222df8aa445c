import { isRead } from '../../../proto/counters/operations/table.ts';
import { resultAt, type Result, type ResultColumns } from '../../../proto/counters/results.ts';
import type { RowOperation } from '../../../proto/counters/operation.ts';
import type { Failure } from '../../../proto/counters/failure.ts';
import type { OperationsPlan } from './commands/command.ts';
import { error, utf8Bytes, type Reply } from './protocol/reply.ts';

/** A connection plans no further command in one step once it has built this many bytes of replies. */
export const READY_BYTES_MAX = 64 * 1_024;

/** Consecutive commands of one connection whose operations are executed together, in order. */
export class CommandBatch {
  readonly operations: RowOperation[] = [];
  readonly #plans: (Reply | OperationsPlan)[] = [];
  #readyBytes = 0;
  #changesClient = false;

  /** False after large replies, or after a command whose result decides how the next is planned. */
  get isOpen(): boolean {
    return !this.#changesClient && this.#readyBytes < READY_BYTES_MAX;
  }

  get commands(): number {
    return this.#plans.length;
  }

  /** If true, the reads also go through the log, which keeps them in order with the writes. */
  get hasWrites(): boolean {
    return !this.operations.every(isRead);
  }

  add(plan: Reply | OperationsPlan): void {
    this.#plans.push(plan);
    if (typeof plan === 'string') {
      this.#readyBytes += plan.length;
      return;
    }
    this.#changesClient ||= plan.changesClient === true;
    for (const operation of plan.operations) this.operations.push(operation);
  }

  /** Returns the replies of all commands, given results that start at `firstAt`. */
  replies(columns: ResultColumns, firstAt: number): Reply {
    let at = firstAt;
    let replies = '';
    for (const plan of this.#plans) {
      if (typeof plan === 'string') replies += plan;
      else replies += plan.reply(plan.operations.map((): Result => resultAt(columns, at++)));
    }
    return replies;
  }

  /** Returns the replies of all commands after their operations have failed. */
  failureReplies(failure: Failure): Reply {
    const reply = failureReply(failure);
    return this.#plans.map((plan) => (typeof plan === 'string' ? plan : reply)).join('');
  }
}

/**
 * The code is always ERR. Clients resend after codes such as TRYAGAIN and LOADING, and go-redis
 * then resends a whole pipeline, including the commands that have succeeded.
 */
export function failureReply({ outcome, message }: Failure): Reply {
  const summary = outcome === 'unknown' ? 'outcome unknown' : 'not applied';
  return error(`ERR ${summary}: ${utf8Bytes(message)}`);
}
