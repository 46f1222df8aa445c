import type { Credentials } from '../../access/credentials.ts';
import type { Identity } from '../../access/identity.ts';
import type { PendingLogin, Users } from '../../access/users.ts';

/** A connection is closed after this many wrong passwords and secrets. */
const WRONG_MAX = 5;
/** A proxy may send the credentials of several users on one connection. */
const PENDING_MAX = 8;

type Waiter = (identity: Identity | undefined) => void;
type Pending = { readonly waiters: Set<Waiter>; login?: PendingLogin };

/**
 * The logins of one HTTP/2 connection. Every call carries credentials, but only the first call with
 * them logs in. Guesses on other connections therefore never delay an established one.
 */
export class ConnectionLogins {
  readonly #users: Users;
  readonly #host: string;
  /** The digests of the credentials that were right. */
  readonly #accepted = new Set<string>();
  /** By digest. A login continues after its calls were cancelled, so that every guess counts. */
  readonly #pending = new Map<string, Pending>();
  #wrong = 0;

  constructor(users: Users, host: string) {
    this.#users = users;
    this.#host = host;
  }

  /** Whether the connection must close, and no further password or secret on it may be checked. */
  get isExhausted(): boolean {
    return this.#wrong >= WRONG_MAX || this.#pending.size >= PENDING_MAX;
  }

  recordWrongSecret(): void {
    this.#wrong++;
  }

  /** Returns undefined if the credentials need a login. */
  recognize(credentials: Credentials): Identity | undefined {
    const digest = this.#users.digestOf(credentials);
    if (!this.#accepted.has(digest)) return undefined;
    const identity = this.#users.recognize(digest);
    if (identity === undefined) this.#accepted.delete(digest);
    return identity;
  }

  /** Passes the result to `waiter`, possibly at once. Returns a function that removes the waiter. */
  logIn(credentials: Credentials, waiter: Waiter): () => void {
    const digest = this.#users.digestOf(credentials);
    const known = this.#pending.get(digest);
    const pending = known ?? { waiters: new Set() };
    pending.waiters.add(waiter);
    if (known === undefined) {
      this.#pending.set(digest, pending);
      pending.login = this.#users.logIn(credentials, this.#host, (identity, mayRetry) => {
        this.#pending.delete(digest);
        if (identity === undefined) this.#wrong += mayRetry ? 1 : WRONG_MAX;
        else this.#accepted.add(digest);
        for (const each of pending.waiters) each(identity);
      });
    }
    return () => pending.waiters.delete(waiter);
  }

  close(): void {
    for (const { login } of this.#pending.values()) login?.cancel();
    this.#pending.clear();
  }
}
