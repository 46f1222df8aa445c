import { arityError } from './commands/arguments.ts';
import {
  CommandError,
  LimitError,
  UnsupportedError,
  type Client,
  type OperationsPlan,
  type ScanPlan,
  type ServerFacts,
} from './commands/command.ts';
import { findCommand, labelOf } from './commands/table.ts';
import { stepPlanOf, type StepPlan } from './procedures/step.ts';
import { ProtocolError } from './protocol/protocol-error.ts';
import { OK, error, simple, type Reply } from './protocol/reply.ts';
import { REQUEST_LIMITS, type Request, type RequestLimits } from './protocol/request-parser.ts';
import { Transaction, discarded } from './transaction.ts';
import { WatchedKeys } from './watched-keys.ts';

/** How a connection executes a request. */
export type RequestPlan = Reply | OperationsPlan | ScanPlan | StepPlan;

/** What an interpreter reports to its connection. */
export type InterpreterEvents = {
  /** Returns whether the connection may try again. */
  readonly wrongPassword?: () => boolean;
  /** See `Client.sentUnsupported`. */
  readonly unsupported?: (label: string, clientName: string | undefined) => void;
};

/** A caller without the password must not be able to occupy much memory. */
const UNAUTHENTICATED_LIMITS: RequestLimits = { argumentsMax: 10, bytesMax: 16_384 };

/** A connection is closed after this many. */
const WRONG_PASSWORDS_MAX = 5;

const ALLOWED_WITHOUT_PASSWORD: ReadonlySet<string> = new Set(['auth', 'hello', 'quit', 'reset']);

/**
 * Converts the requests of one connection to plans, in order, and keeps the connection's state. A
 * request can be planned before earlier ones have completed, unless one of them has `changesClient`.
 */
export class Interpreter {
  readonly #watched = new WatchedKeys();
  #client: Client;
  #transaction: Transaction | undefined;
  #hasQuit = false;

  constructor(id: number, server: ServerFacts, events: InterpreterEvents = {}) {
    let wrongPasswords = 0;
    const sentWrongPassword = (): void => {
      const mayRetry = events.wrongPassword?.() ?? true;
      if (!mayRetry || ++wrongPasswords >= WRONG_PASSWORDS_MAX) this.#hasQuit = true;
    };
    const sentUnsupported = (label: string): void => events.unsupported?.(label, this.#client.name);
    this.#client = newClient({ id, server, sentWrongPassword, sentUnsupported });
    server.received.connections++;
  }

  /** The limits of the next request. */
  get limits(): RequestLimits {
    return this.#client.isAuthenticated ? REQUEST_LIMITS : UNAUTHENTICATED_LIMITS;
  }

  get isAuthenticated(): boolean {
    return this.#client.isAuthenticated;
  }

  /** The memory of the open transaction and of the watched keys. */
  get heldBytes(): number {
    return (this.#transaction?.bytes ?? 0) + this.#watched.bytes;
  }

  get isInTransaction(): boolean {
    return this.#transaction !== undefined;
  }

  /** Whether the connection must be closed after the last plan's reply. */
  get hasQuit(): boolean {
    return this.#hasQuit;
  }

  /**
   * Returns the plan of a request, which is an error reply if the request is rejected.
   *
   * @throws ProtocolError if the caller uses HTTP.
   */
  plan(request: Request): RequestPlan {
    this.#client.server.received.commands++;
    const name = request[0].toLowerCase();
    // A web page can send a request to a local port, whose body would be read as inline commands.
    if (name === 'post' || name === 'host:')
      throw new ProtocolError('this port does not serve HTTP');
    try {
      if (!this.#client.isAuthenticated && !ALLOWED_WITHOUT_PASSWORD.has(name)) {
        throw new CommandError('NOAUTH Authentication required.');
      }
      return this.#plan(name, request);
    } catch (thrown) {
      if (!(thrown instanceof CommandError)) throw thrown;
      if (thrown instanceof LimitError || thrown instanceof UnsupportedError) {
        this.#client.sentUnsupported(labelOf(name));
      }
      this.#transaction?.abort();
      return error(thrown.message);
    }
  }

  /** Returns a plan that has the leader evaluate the last request, whose plan has operations. */
  asStep(request: Request): StepPlan | undefined {
    return request[0].toLowerCase() === 'exec' ? undefined : stepPlanOf(request, {}, this.#client);
  }

  #plan(name: string, request: Request): RequestPlan {
    switch (name) {
      case 'multi':
        return this.#multi(request);
      case 'exec':
        return this.#exec(request);
      case 'discard':
        return this.#discard(request);
      case 'reset':
        return this.#reset(request);
      case 'quit':
        this.#hasQuit = true;
        return OK;
      default:
        return this.#planCommand(name, request);
    }
  }

  #planCommand(name: string, request: Request): RequestPlan {
    const command = findCommand(name, request);
    if (name === 'watch') return this.#watch(request);
    if (this.#transaction !== undefined) return this.#transaction.queue(command, request);
    if (name === 'unwatch') this.#watched.take();
    const plan = command.plan(request, this.#client);
    return typeof plan !== 'string' && 'run' in plan
      ? stepPlanOf(request, plan, this.#client)
      : plan;
  }

  #watch(request: Request): StepPlan {
    if (this.#transaction === undefined) return this.#watched.plan(request, this.#client.protocol);
    throw new CommandError("ERR Command 'watch' not allowed inside a transaction");
  }

  #multi(request: Request): Reply {
    if (request.length > 1) throw arityError('multi');
    if (this.#transaction !== undefined) {
      throw new CommandError("ERR Command 'multi' not allowed inside a transaction");
    }
    this.#transaction = new Transaction();
    return OK;
  }

  #exec(request: Request): RequestPlan {
    const transaction = this.#transaction;
    this.#transaction = undefined;
    if (request.length > 1) {
      this.#watched.take();
      return discarded("wrong number of arguments for 'exec' command");
    }
    if (transaction === undefined) return error('ERR EXEC without MULTI');
    return transaction.plan(this.#client, this.#watched.take());
  }

  #discard(request: Request): Reply {
    if (request.length > 1) throw arityError('discard');
    if (this.#transaction === undefined) return error('ERR DISCARD without MULTI');
    this.#transaction = undefined;
    this.#watched.take();
    return OK;
  }

  #reset(request: Request): Reply {
    if (request.length > 1) throw arityError('reset');
    this.#transaction = undefined;
    this.#watched.take();
    this.#client = newClient(this.#client);
    return simple('RESET');
  }
}

function newClient(
  connection: Pick<Client, 'id' | 'server' | 'sentWrongPassword' | 'sentUnsupported'>,
): Client {
  const isAuthenticated = connection.server.acceptsPassword === undefined;
  return { ...connection, protocol: 2, isAuthenticated, name: undefined };
}
