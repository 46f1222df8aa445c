import type { Result } from '../../../proto/counters/results.ts';
import {
  CommandError,
  LimitError,
  OOM_MESSAGE,
  isMemoryFull,
  linked,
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
 * other operation comes between them. A limit of the server, such as the memory budget, discards all
 * of them. As in Valkey, any other failure of one command does not undo the others.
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
    const before = settingsOf(client);
    try {
      const plans = this.#queued.map(({ command, request }) =>
        planQueued(command, request, client),
      );
      const after = settingsOf(client);
      const changesClient = after.protocol !== before.protocol || after.name !== before.name;
      const operations = linked(plans.flatMap((plan) => plan.operations));
      if (operations.length === 0) return repliesOf(plans, []);
      Object.assign(client, before);
      const reply: OperationsPlan['reply'] = (results) => {
        if (results.some(isMemoryFull)) return discarded(OOM_MESSAGE);
        if (changesClient) Object.assign(client, after);
        return repliesOf(plans, results);
      };
      return { operations, reply, changesClient };
    } catch (thrown) {
      if (!(thrown instanceof LimitError)) throw thrown;
      Object.assign(client, before);
      return discarded(thrown.message);
    }
  }
}

/** Returns the reply of an EXEC that has executed nothing. */
export function discarded(cause: string): Reply {
  return error(`EXECABORT Transaction discarded because of: ${cause}`);
}

/** Returns what planning HELLO or CLIENT SETNAME changes, which a discarded transaction must not. */
function settingsOf({ protocol, name }: Client): Pick<Client, 'protocol' | 'name'> {
  return { protocol, name };
}

function repliesOf(plans: readonly OperationsPlan[], results: readonly Result[]): Reply {
  let at = 0;
  return array(plans.map((plan) => plan.reply(results.slice(at, (at += plan.operations.length)))));
}

/** @throws LimitError if only this server would reject the command. */
function planQueued(command: Command, request: Request, client: Client): OperationsPlan {
  let plan: Plan;
  try {
    plan = command.plan(request, client);
  } catch (thrown) {
    if (thrown instanceof LimitError || !(thrown instanceof CommandError)) throw thrown;
    plan = error(thrown.message);
  }
  if (typeof plan === 'string') return { operations: [], reply: () => plan };
  if ('operations' in plan) return plan;
  throw new LimitError('ERR SCAN is not supported inside MULTI; send it on its own');
}
