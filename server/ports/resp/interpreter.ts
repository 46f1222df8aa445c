import { arityError } from './commands/arguments.ts';
import {
  CommandError,
  LimitError,
  UnsupportedError,
  type Client,
  type Command,
  type LoginPlan,
  type LoginState,
  type OperationsPlan,
  type ScanPlan,
  type ServerFacts,
} from './commands/command.ts';
import { checkPermission, findCommand, labelOf } from './commands/table.ts';
import { stepPlanOf, type StepPlan } from './procedures/step.ts';
import { ProtocolError } from './protocol/protocol-error.ts';
import { OK, error, simple, type Reply } from './protocol/reply.ts';
import { REQUEST_LIMITS, type Request, type RequestLimits } from './protocol/request-parser.ts';
import { Transaction, discarded } from './transaction.ts';
import { WatchedKeys } from './watched-keys.ts';

/** How a connection executes a request. */
export type RequestPlan = Reply | OperationsPlan | ScanPlan | StepPlan | LoginPlan;

/** What an interpreter reports to its connection. */
export type InterpreterEvents = {
  /** See `Client.sentUnsupported`. */
  readonly unsupported?: (label: string, clientName: string | undefined) => void;
};

/** A caller without the password must not be able to occupy much memory. */
const UNAUTHENTICATED_LIMITS: RequestLimits = { argumentsMax: 10, bytesMax: 16_384 };

const ALLOWED_WITHOUT_PASSWORD: ReadonlySet<string> = new Set(['auth', 'hello', 'quit', 'reset']);

/** A class, because V8 stores an object literal with a getter as a dictionary, which is slower. */
class ConnectionClient implements Client {
  readonly id: number;
  readonly login: LoginState;
  readonly sentUnsupported: Client['sentUnsupported'];
  protocol: Client['protocol'] = 2;
  name: string | undefined;
  readonly #server: () => ServerFacts;

  constructor(
    id: number,
    server: () => ServerFacts,
    login: LoginState,
    sentUnsupported: Client['sentUnsupported'],
  ) {
    this.id = id;
    this.#server = server;
    this.login = login;
    this.sentUnsupported = sentUnsupported;
  }

  get server(): ServerFacts {
    return this.#server();
  }
}

/**
 * Converts the requests of one connection to plans, in order, and keeps the connection's state. A
 * request can be planned before earlier ones have completed, unless one of them has `changesClient`.
 */
export class Interpreter {
  readonly #watched = new WatchedKeys();
  readonly #newClient: () => Client;
  #client: Client;
  #transaction: Transaction | undefined;
  #hasQuit = false;

  /** @param server - returns the facts of the connection's current keyspace. */
  constructor(
    id: number,
    server: () => ServerFacts,
    login: LoginState,
    events: InterpreterEvents = {},
  ) {
    const sentUnsupported = (label: string): void => events.unsupported?.(label, this.#client.name);
    this.#newClient = () => new ConnectionClient(id, server, login, sentUnsupported);
    this.#client = this.#newClient();
  }

  /** The limits of the next request. */
  get limits(): RequestLimits {
    return this.#client.login.identity === undefined ? UNAUTHENTICATED_LIMITS : REQUEST_LIMITS;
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
    this.#client.server.counts.totalCommands++;
    const name = request[0].toLowerCase();
    // A web page can send a request to a local port, whose body would be read as inline commands.
    if (name === 'post' || name === 'host:')
      throw new ProtocolError('this port does not serve HTTP');
    try {
      if (this.#client.login.identity === undefined && !ALLOWED_WITHOUT_PASSWORD.has(name)) {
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

  #assertPermitted(command: Command, request: Request): void {
    const { identity } = this.#client.login;
    const denial = identity && checkPermission(identity, command, request);
    if (identity === undefined || denial === undefined) return;
    identity.denials.read_only++;
    throw new CommandError(`NOPERM ${denial}`);
  }

  #planCommand(name: string, request: Request): RequestPlan {
    const command = findCommand(name, request);
    this.#assertPermitted(command, request);
    if (name === 'watch') return this.#watch(request);
    if (this.#transaction !== undefined) return this.#transaction.queue(command, request);
    if (name === 'unwatch') this.#watched.take();
    const plan = command.plan(request, this.#client);
    if (typeof plan === 'string') return plan;
    if ('credentials' in plan) return this.#planLogin(plan);
    return 'run' in plan ? stepPlanOf(request, plan, this.#client) : plan;
  }

  /** The versions of the watched keys mean nothing in another keyspace. */
  #planLogin({ credentials, reply }: LoginPlan): LoginPlan {
    const { login } = this.#client;
    const keyspace = login.identity?.keyspace;
    return {
      credentials,
      reply: () => {
        if (login.identity?.keyspace !== keyspace) this.#watched.invalidate();
        return reply();
      },
    };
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

  #reset(request: Request): Reply | LoginPlan {
    if (request.length > 1) throw arityError('reset');
    this.#transaction = undefined;
    this.#watched.take();
    this.#client = this.#newClient();
    const reply = (): Reply => simple('RESET');
    return this.#client.login.isInitial ? reply() : { credentials: undefined, reply };
  }
}
