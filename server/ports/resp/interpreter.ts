import { arityError } from './commands/arguments.ts';
import { CommandError, type Client, type Plan, type ServerFacts } from './commands/command.ts';
import { findCommand } from './commands/table.ts';
import { ProtocolError } from './protocol/protocol-error.ts';
import { OK, error, simple, type Reply } from './protocol/reply.ts';
import type { Request, RequestLimits } from './protocol/request-parser.ts';
import { Transaction, discarded } from './transaction.ts';

const LIMITS: RequestLimits = { argumentsMax: 16_384, bytesMax: 1 << 20 };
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
  #client: Client;
  #transaction: Transaction | undefined;
  #hasQuit = false;

  /** @param onWrongPassword - returns whether the connection may try again. */
  constructor(id: number, server: ServerFacts, onWrongPassword = (): boolean => true) {
    let wrongPasswords = 0;
    const sentWrongPassword = (): void => {
      if (!onWrongPassword() || ++wrongPasswords >= WRONG_PASSWORDS_MAX) this.#hasQuit = true;
    };
    this.#client = newClient({ id, server, sentWrongPassword });
    server.received.connections++;
  }

  /** The limits of the next request. */
  get limits(): RequestLimits {
    return this.#client.isAuthenticated ? LIMITS : UNAUTHENTICATED_LIMITS;
  }

  get isAuthenticated(): boolean {
    return this.#client.isAuthenticated;
  }

  /** The memory of the open transaction. */
  get heldBytes(): number {
    return this.#transaction?.bytes ?? 0;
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
  plan(request: Request): Plan {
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
      this.#transaction?.abort();
      return error(thrown.message);
    }
  }

  #plan(name: string, request: Request): Plan {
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
      default: {
        const command = findCommand(name, request);
        return this.#transaction?.queue(command, request) ?? command.plan(request, this.#client);
      }
    }
  }

  #multi(request: Request): Reply {
    if (request.length > 1) throw arityError('multi');
    if (this.#transaction !== undefined) {
      throw new CommandError("ERR Command 'multi' not allowed inside a transaction");
    }
    this.#transaction = new Transaction();
    return OK;
  }

  #exec(request: Request): Plan {
    const transaction = this.#transaction;
    this.#transaction = undefined;
    if (request.length > 1) return discarded("wrong number of arguments for 'exec' command");
    return transaction?.plan(this.#client) ?? error('ERR EXEC without MULTI');
  }

  #discard(request: Request): Reply {
    if (request.length > 1) throw arityError('discard');
    if (this.#transaction === undefined) return error('ERR DISCARD without MULTI');
    this.#transaction = undefined;
    return OK;
  }

  #reset(request: Request): Reply {
    if (request.length > 1) throw arityError('reset');
    this.#transaction = undefined;
    this.#client = newClient(this.#client);
    return simple('RESET');
  }
}

function newClient({
  id,
  server,
  sentWrongPassword,
}: Pick<Client, 'id' | 'server' | 'sentWrongPassword'>): Client {
  const isAuthenticated = server.acceptsPassword === undefined;
  return { id, server, sentWrongPassword, protocol: 2, isAuthenticated, name: undefined };
}
