import type { Identity } from '../access/identity.ts';
import type { PendingLogin, Users } from '../access/users.ts';
import type { CallerIdentity } from '../tls/caller-role.ts';
import type { LoginPlan, LoginState } from './commands/command.ts';
import { WRONG_PASSWORD } from './commands/handshake.ts';
import { error, type Reply } from './protocol/reply.ts';

/** Clients recognize this text. */
export const TOO_MANY_CLIENTS = error('ERR max number of clients reached');

/** A connection is closed after this many. */
const WRONG_PASSWORDS_MAX = 5;

/** What a login reports to its connection. */
export type LoginEvents = {
  readonly wrongPassword: () => void;
  /** The user has too many connections. */
  readonly overLimit: (reason: string) => void;
  /** The connection must start no further command, and close after its pending replies. */
  readonly finish: () => void;
};

/** The identity of one connection, and its place within the connection limit of its user. */
export class Login implements LoginState {
  readonly #users: Users;
  readonly #caller: CallerIdentity;
  readonly #host: string;
  readonly #events: LoginEvents;
  #identity: Identity | undefined;
  /** It outlasts RESET, which would otherwise evade the limit and the removal of the user. */
  #counted: { readonly identity: Identity; readonly release: () => void } | undefined;
  #pending: PendingLogin | undefined;
  #wrongPasswords = 0;

  constructor(users: Users, caller: CallerIdentity, host: string, events: LoginEvents) {
    this.#users = users;
    this.#caller = caller;
    this.#host = host;
    this.#events = events;
  }

  get identity(): Identity | undefined {
    return this.#identity;
  }

  get hasUsers(): boolean {
    return this.#users.hasFile;
  }

  get isInitial(): boolean {
    return this.#identity === this.#users.withoutPassword(this.#caller);
  }

  /** Whether the connection has had an identity. */
  get hasAuthenticated(): boolean {
    return this.#counted !== undefined;
  }

  /** Whether a password waits because of earlier guesses. */
  get isThrottled(): boolean {
    return this.#pending?.isThrottled() === true;
  }

  /** Takes the identity of a new connection. Returns false if its user has too many. */
  reset(): boolean {
    return this.#become(this.#users.withoutPassword(this.#caller));
  }

  /** Executes a plan and passes its reply to `done`, possibly at once. */
  execute({ credentials, reply }: LoginPlan, done: (reply: () => Reply) => void): void {
    const tooMany = (): Reply => TOO_MANY_CLIENTS;
    if (credentials === undefined) {
      done(this.reset() ? reply : tooMany);
      return;
    }
    this.#pending = this.#users.logIn(credentials, this.#host, (identity, mayRetry) => {
      if (identity !== undefined) {
        done(this.#become(identity) ? reply : tooMany);
        return;
      }
      this.#events.wrongPassword();
      if (!mayRetry || ++this.#wrongPasswords >= WRONG_PASSWORDS_MAX) this.#events.finish();
      done(() => error(WRONG_PASSWORD));
    });
  }

  /** Call it once, when the socket has closed. */
  close(): void {
    this.#pending?.cancel();
    this.#counted?.release();
  }

  #become(identity: Identity | undefined): boolean {
    if (identity !== undefined && identity !== this.#counted?.identity) {
      const reason = identity.checkConnectionLimit();
      if (reason !== undefined) {
        this.#events.overLimit(reason);
        this.#events.finish();
        return false;
      }
      this.#counted?.release();
      this.#counted = { identity, release: identity.addConnection(this.#events.finish) };
    }
    this.#identity = identity;
    return true;
  }
}
