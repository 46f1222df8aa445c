import type { RowOperation } from '../../../proto/counters/operation.ts';
import { compactKey } from './commands/arguments.ts';
import {
  CommandError,
  LimitError,
  OOM_MESSAGE,
  isMemoryFull,
  keyPositions,
  linked,
  type Client,
  type Command,
  type LeaderPlan,
  type OperationsPlan,
} from './commands/command.ts';
import { labelOf } from './commands/table.ts';
import type { StepPlan } from './procedures/step.ts';
import { array, error, nilArray, simple, type Protocol, type Reply } from './protocol/reply.ts';
import { ARGUMENT_OVERHEAD_BYTES, type Request } from './protocol/request-parser.ts';

/** A command counts as one operation for each of its keys, and as at least one. */
const OPERATIONS_MAX = 1_024;
const BYTES_MAX = 1 << 20;
/** A copy costs more than the rest of a command, and a limiter's transaction has two or three. */
const UNCOPIED_COMMANDS_MAX = 3;

type QueuedPlan = Reply | OperationsPlan | LeaderPlan;

type StepContext = {
  readonly client: Client;
  /** The protocol before the transaction, and that of each queued command. */
  readonly protocol: Protocol;
  readonly protocols: readonly Protocol[];
  readonly watched: readonly string[];
  /** Applies what HELLO and CLIENT SETNAME have changed. */
  readonly applySettings: () => void;
};

/**
 * The commands between MULTI and EXEC. They become consecutive operations of one log entry, so no
 * other operation comes between them. A limit of the server, such as the memory budget, discards all
 * of them. As in Valkey, any other failure of one command does not undo the others.
 *
 * With watched keys, or with a command such as EVAL, the leader evaluates them as one step instead.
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
    const positions = keyPositions(command, request);
    const compact: [string, ...string[]] = [...request];
    // A long key that every command repeats must not exceed the limit.
    for (const at of positions) compact[at] = compactKey(compact[at] ?? '');
    this.#operations += command.countOperations?.(request) ?? Math.max(1, positions.length);
    for (const { length } of compact) this.#bytes += length + ARGUMENT_OVERHEAD_BYTES;
    if (this.#operations > OPERATIONS_MAX || this.#bytes > BYTES_MAX) {
      throw new LimitError(
        `ERR a transaction may have at most ${OPERATIONS_MAX} operations and ${BYTES_MAX} bytes; ` +
          'split it, or use a pipeline without MULTI',
      );
    }
    // An argument is a slice that keeps its whole chunk of input in memory, unless it is copied.
    const isCopied = this.#queued.length >= UNCOPIED_COMMANDS_MAX;
    this.#queued.push({ command, request: isCopied ? structuredClone(compact) : compact });
    return simple('QUEUED');
  }

  /** Makes EXEC fail, because a command could not be queued. */
  abort(): void {
    this.#isAborted = true;
    this.#queued = [];
  }

  /** Returns the plan of EXEC. `watched` has each watched key, followed by its version. */
  plan(client: Client, watched: readonly string[]): Reply | OperationsPlan | StepPlan {
    if (this.#isAborted)
      return error('EXECABORT Transaction discarded because of previous errors.');
    const before = settingsOf(client);
    const protocols: Protocol[] = [];
    let plans: QueuedPlan[];
    try {
      plans = this.#queued.map(({ command, request }) => {
        protocols.push(client.protocol);
        return planQueued(command, request, client);
      });
    } catch (thrown) {
      if (!(thrown instanceof LimitError)) throw thrown;
      Object.assign(client, before);
      return discarded(thrown.message);
    }
    if (watched.length === 0 && plans.every(isReply)) return array(plans);
    const after = settingsOf(client);
    const changesClient = after.protocol !== before.protocol || after.name !== before.name;
    const applySettings = (): void => {
      if (changesClient) Object.assign(client, after);
    };
    const plan =
      watched.length === 0 && plans.every(needsNoLeader)
        ? planOperations(plans, applySettings)
        : this.#planStep(plans, {
            client,
            protocol: before.protocol,
            protocols,
            watched,
            applySettings,
          });
    Object.assign(client, before);
    return { ...plan, changesClient };
  }

  #planStep(
    plans: readonly QueuedPlan[],
    { client, protocol, protocols, watched, applySettings }: StepContext,
  ): StepPlan {
    const isSent = (_: unknown, at: number): boolean => typeof plans[at] !== 'string';
    const requests = this.#queued.filter(isSent).map(({ request }) => request);
    const digests = plans.flatMap((plan) => (needsNoLeader(plan) ? [] : (plan.digests ?? [])));
    return {
      step: {
        protocols: protocols.filter(isSent),
        requests,
        watched,
        digests: [...new Set(digests)],
      },
      reply: ({ status, unsupported, replies }) => {
        if (unsupported !== '') client.sentUnsupported(unsupported);
        if (status === 'changed') return nilArray(protocol);
        if (status !== 'done') return discarded(replies[0] ?? '');
        applySettings();
        let at = 0;
        return array(
          plans.map((plan) => {
            const reply = isReply(plan) ? plan : (replies[at++] ?? '');
            if (!needsNoLeader(plan)) plan.onReply?.(reply);
            return reply;
          }),
        );
      },
    };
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

function isReply(plan: QueuedPlan): plan is Reply {
  return typeof plan === 'string';
}

function needsNoLeader(plan: QueuedPlan): plan is Reply | OperationsPlan {
  return isReply(plan) || 'operations' in plan;
}

function planOperations(
  plans: readonly (Reply | OperationsPlan)[],
  applySettings: () => void,
): OperationsPlan {
  const operations: RowOperation[] = [];
  for (const plan of plans) if (!isReply(plan)) operations.push(...plan.operations);
  return {
    operations: linked(operations),
    reply: (results) => {
      if (results.some(isMemoryFull)) return discarded(OOM_MESSAGE);
      applySettings();
      let at = 0;
      return array(
        plans.map((plan) =>
          isReply(plan) ? plan : plan.reply(results.slice(at, (at += plan.operations.length))),
        ),
      );
    },
  };
}

/** @throws LimitError if only this server would reject the command. */
function planQueued(command: Command, request: Request, client: Client): QueuedPlan {
  try {
    const plan = command.plan(request, client);
    if (typeof plan === 'string' || !('query' in plan || 'credentials' in plan)) return plan;
    const name = 'query' in plan ? 'SCAN' : 'AUTH';
    throw new LimitError(`ERR ${name} is not supported inside MULTI; send it on its own`);
  } catch (thrown) {
    if (!(thrown instanceof CommandError)) throw thrown;
    if (!(thrown instanceof LimitError)) return error(thrown.message);
    client.sentUnsupported(labelOf(request[0].toLowerCase()));
    throw thrown;
  }
}
