import {
  CommandError,
  type Client,
  type Command,
  type OperationsPlan,
  type Plan,
} from './commands/command.ts';
import { array, error, simple, type Reply } from './protocol/reply.ts';
import { ARGUMENT_OVERHEAD_BYTES, type Request } from './protocol/request-parser.ts';

/** A command counts as one operation for each of its keys, and as at least one. */
const OPERATIONS_MAX = 1_024;
const BYTES_MAX = 1 << 20;

/**
 * The commands between MULTI and EXEC. They become consecutive operations of one log entry, so no
 * other operation comes between them. As in Redis, one that fails does not undo the others.
 */
export class Transaction {
  #queued: { readonly command: Command; readonly request: Request }[] = [];
  #operations = 0;
  #bytes = 0;
  #isAborted = false;

  /** The memory of the queued commands. */
  get bytes(): number {
    return this.#isAborted ? 0 : this.#bytes;
  }

  /** @throws CommandError if the transaction becomes too large. */
  queue(command: Command, request: Request): Reply {
    if (this.#isAborted) return simple('QUEUED');
    this.#operations += command.keyCount?.(request) ?? 1;
    for (const { length } of request) this.#bytes += length + ARGUMENT_OVERHEAD_BYTES;
    if (this.#operations > OPERATIONS_MAX || this.#bytes > BYTES_MAX) {
      throw new CommandError(
        `ERR a transaction may have at most ${OPERATIONS_MAX} operations and ${BYTES_MAX} bytes; ` +
          'split it, or use a pipeline without MULTI',
      );
    }
    // An argument is a slice that keeps its whole chunk of input in memory, unless it is copied.
    this.#queued.push({ command, request: structuredClone(request) });
    return simple('QUEUED');
  }

  /** Makes EXEC fail, because a command could not be queued. */
  abort(): void {
    this.#isAborted = true;
    this.#queued = [];
  }

  /** Returns the plan of EXEC. */
  plan(client: Client): Plan {
    if (this.#isAborted)
      return error('EXECABORT Transaction discarded because of previous errors.');
    const plans = this.#queued.map(({ command, request }) => planQueued(command, request, client));
    const combined: OperationsPlan = {
      operations: plans.flatMap(({ operations }) => operations),
      reply: (results) => {
        let at = 0;
        return array(
          plans.map((plan) => plan.reply(results.slice(at, (at += plan.operations.length)))),
        );
      },
    };
    return combined.operations.length === 0 ? combined.reply([]) : combined;
  }
}

function planQueued(command: Command, request: Request, client: Client): OperationsPlan {
  let plan: Plan;
  try {
    plan = command.plan(request, client);
  } catch (thrown) {
    if (!(thrown instanceof CommandError)) throw thrown;
    plan = error(thrown.message);
  }
  if (typeof plan !== 'string' && 'operations' in plan) return plan;
  const reply =
    typeof plan === 'string'
      ? plan
      : error('ERR SCAN is not supported inside MULTI; send it on its own');
  return { operations: [], reply: () => reply };
}
