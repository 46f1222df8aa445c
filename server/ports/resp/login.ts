import type { Clock } from '../../raft/index.ts';
import { namesOtherUser } from '../access/credentials.ts';
import type { Identity } from '../access/identity.ts';
import type { PendingLogin, Users } from '../access/users.ts';
import { CallReport } from '../calls/call-report.ts';
import type { Calls } from '../calls/calls.ts';
import { reportRefusedLogin } from '../calls/refused-login.ts';
import type { CallerIdentity } from '../tls/caller-role.ts';
import type { LoginChange, LoginState } from './commands/command.ts';
import { WRONG_PASSWORD } from './commands/handshake.ts';
import { error, type Reply } from './protocol/reply.ts';
import type { RespMonitor } from './stats.ts';

/** Clients recognize this text. */
export const TOO_MANY_CLIENTS = error('ERR max number of clients reached');

/** A connection is closed after this many. */
const WRONG_PASSWORDS_MAX = 5;

/** A caller, and what its port does whenever the connection gets a new identity. */
export type RespCaller = CallerIdentity & { readonly onAuthenticated?: () => void };

type LoginContext = RespMonitor & {
  readonly users: Users;
  readonly calls: Calls;
  readonly clock: Clock;
};

/** The identity of one connection, and its place within the connection limit of its user. */
export class Login implements LoginState {
  readonly #context: LoginContext;
  readonly #caller: RespCaller;
  readonly #host: string;
  readonly #finish: () => void;
  #identity: Identity | undefined;
  /** It outlasts RESET, which would otherwise evade the limit and the removal of the user. */
  #counted: { readonly identity: Identity; readonly release: () => void } | undefined;
  #pending: PendingLogin | undefined;
  #wrongPasswords = 0;

  /** @param finish - makes the connection start no further command, and close after its replies. */
  constructor(context: LoginContext, caller: RespCaller, host: string, finish: () => void) {
    this.#context = context;
    this.#caller = caller;
    this.#host = host;
    this.#finish = finish;
  }

  get identity(): Identity | undefined {
    return this.#identity;
  }

  get hasUsers(): boolean {
    return this.#context.users.hasFile;
  }

  get isInitial(): boolean {
    return this.#identity === this.#context.users.withoutPassword(this.#caller);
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
    return this.#become(this.#context.users.withoutPassword(this.#caller));
  }

  /** Makes a change and passes its reply to `done`, possibly at once. */
  execute({ credentials, reply }: LoginChange, done: (reply: () => Reply) => void): void {
    const tooMany = (): Reply => TOO_MANY_CLIENTS;
    // Without users, any password is right for `default`, as in Valkey.
    if (credentials === undefined || (!this.hasUsers && !namesOtherUser(credentials))) {
      done(this.reset() ? reply : tooMany);
      return;
    }
    if (!this.hasUsers) {
      // Commands that are pipelined behind the login must not run in the keyspace `default`.
      this.#identity = undefined;
      this.#context.stats.wrongPasswords++;
      this.#context.onWrongPassword(this.#host);
      done(() => error(WRONG_PASSWORD));
      return;
    }
    const named = this.#context.users.namedBy(credentials);
    this.#pending = this.#context.users.logIn(credentials, this.#host, (identity, mayRetry) => {
      if (identity !== undefined) {
        done(this.#become(identity) ? reply : tooMany);
        return;
      }
      this.#context.stats.wrongPasswords++;
      this.#context.onWrongPassword(this.#host);
      reportRefusedLogin(this.#context.calls, {
        named,
        hasCredentials: true,
        operation: 'auth',
        address: this.#host,
      });
      if (!mayRetry || ++this.#wrongPasswords >= WRONG_PASSWORDS_MAX) this.#finish();
      done(() => error(WRONG_PASSWORD));
    });
  }

  /**
   * Reports a command that was rejected for lack of a login, unless a wrong password has already been
   * reported. These commands are not throttled, so they must not count under that password's user.
   */
  reportMissingLogin(operation: string): void {
    if (this.#wrongPasswords > 0) return;
    reportRefusedLogin(this.#context.calls, {
      named: undefined,
      hasCredentials: false,
      operation,
      address: this.#host,
    });
  }

  /** Call it once, when the socket has closed. */
  close(): void {
    this.#pending?.cancel();
    this.#counted?.release();
  }

  #become(identity: Identity | undefined): boolean {
    if (identity !== undefined && identity !== this.#counted?.identity) {
      const reason = identity.checkConnectionLimit(this);
      if (reason !== undefined) {
        this.#context.onRejected('user_limit', this.#host, reason);
        const report = new CallReport(this.#context, identity, this.#host);
        report.endWith({ operation: 'auth' }, 'overload', 'too many connections');
        this.#finish();
        return false;
      }
      this.#counted?.release();
      this.#counted = { identity, release: identity.addConnection(this, this.#finish) };
      this.#caller.onAuthenticated?.();
    }
    this.#identity = identity;
    return true;
  }
}
