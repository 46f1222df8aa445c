import { DEFAULT_KEYSPACE } from '../../../common/model/keyspace.ts';
import type { User, UsersFile } from '../../../common/security/users-file.ts';
import type { Clock } from '../../raft/clock/clock.ts';
import type { CallerIdentity } from '../tls/caller-role.ts';
import { boundedCopyOf, interpretationsOf, type Credentials } from './credentials.ts';
import { HashingQueue } from './hashing-queue.ts';
import { Identity, type Grant } from './identity.ts';
import { PasswordThrottle } from './password-throttle.ts';
import { Passwords } from './passwords.ts';

const ANONYMOUS: Grant = { user: 'anonymous', keyspace: DEFAULT_KEYSPACE, access: 'ReadWrite' };

/**
 * Receives the result of a login, which is undefined if the credentials are wrong. If `mayRetry` is
 * false, the connection must then close. It must not throw.
 */
export type LoginListener = (identity: Identity | undefined, mayRetry: boolean) => void;

export type PendingLogin = {
  /** Whether the login waits because of earlier guesses. */
  readonly isThrottled: () => boolean;
  /** Ensures that the listener is not called. */
  readonly cancel: () => void;
};

/** Authenticates the callers of both ports. Without a users file, every caller is anonymous. */
export class Users {
  /** The identities of the passwords with which callers have logged in, by digest. */
  readonly #byPassword = new Map<string, Identity>();
  readonly #passwords = new Passwords((digest) => {
    this.#byPassword.get(digest)?.revoke();
    this.#byPassword.delete(digest);
  });
  readonly #throttle: PasswordThrottle;
  readonly #queue: HashingQueue;
  #identities: ReadonlyMap<string, Identity> = new Map();
  #anonymous: Identity | undefined = new Identity(ANONYMOUS);
  #hasFile = false;
  #keyspaces: ReadonlySet<string> = new Set([ANONYMOUS.keyspace]);

  constructor(clock: Pick<Clock, 'now' | 'after'>) {
    this.#throttle = new PasswordThrottle(clock);
    this.#queue = new HashingQueue(clock);
  }

  get hasFile(): boolean {
    return this.#hasFile;
  }

  /** The keyspaces that have a user, including that of anonymous callers. */
  get keyspaces(): ReadonlySet<string> {
    return this.#keyspaces;
  }

  get keyspaceCount(): number {
    return this.#keyspaces.size;
  }

  /** Whether a user, or an anonymous caller, works in this keyspace. */
  hasKeyspace(keyspace: string): boolean {
    return this.#keyspaces.has(keyspace);
  }

  /** The users of the active file. */
  get identities(): readonly Identity[] {
    return [...this.#identities.values()];
  }

  /** Classifies an identity that is not revoked. Its name cannot, because a user may have any name. */
  kindOf(identity: Identity): 'anonymous' | 'user' | 'administrator' {
    if (identity === this.#anonymous) return 'anonymous';
    return identity.owner === this.#identities.get(identity.user) ? 'user' : 'administrator';
  }

  /**
   * Activates a file, and revokes the identities that it removes or changes. Those of retired passwords
   * follow after some hashing, and then `onEnforced` is called, unless another file has come by then.
   */
  replace({ allowAnonymous, users }: UsersFile, onEnforced: () => void = () => undefined): void {
    const previous = [...this.#identities.values(), this.#anonymous];
    this.#hasFile = true;
    this.#identities = new Map(users.map((user) => [user.name, this.#identityOf(user)]));
    this.#anonymous = allowAnonymous ? (this.#anonymous ?? new Identity(ANONYMOUS)) : undefined;
    if (this.#anonymous !== undefined) this.#anonymous.seesCallers = false;
    const active = new Set([...this.#identities.values(), this.#anonymous]);
    this.#keyspaces = new Set([...active].flatMap((each) => each?.keyspace ?? []));
    for (const identity of previous) if (!active.has(identity)) identity?.revoke();
    this.#passwords.replace(users, onEnforced);
  }

  /** Returns the identity of a caller that sends no password: its certificate's, or the anonymous one. */
  withoutPassword(caller: CallerIdentity): Identity | undefined {
    for (const name of caller.certificateNames) {
      const identity = this.#identities.get(name);
      if (identity !== undefined) return identity;
    }
    return caller.needsPassword ? undefined : this.#anonymous;
  }

  /** Returns the user that credentials name, whether or not the password is right. */
  namedBy(credentials: Credentials): Identity | undefined {
    const [{ user }] = interpretationsOf(credentials);
    return this.#identities.get(user);
  }

  /** Returns the argument of `recognize`. */
  digestOf(credentials: Credentials): string {
    return this.#passwords.digestOf(credentials);
  }

  /**
   * Returns the identity of credentials that `logIn` has accepted and that are still valid. It is
   * not throttled, so use it only for a connection that has logged in with them.
   */
  recognize(digest: string): Identity | undefined {
    const user = this.#passwords.userOf(digest);
    if (user === undefined) return undefined;
    const known = this.#byPassword.get(digest);
    if (known?.isRevoked === false) return known;
    const identity = this.#identities.get(user)?.forPassword();
    if (identity !== undefined) this.#byPassword.set(digest, identity);
    return identity;
  }

  /**
   * Checks credentials from the address `host`. It may call `listener` synchronously. Even a known
   * password waits at the throttle, or a prompt response would confirm a guess at any rate.
   */
  logIn(sent: Credentials, host: string, listener: LoginListener): PendingLogin {
    const credentials = boundedCopyOf(sent);
    const digest = this.digestOf(credentials);
    const [{ user }] = interpretationsOf(credentials);
    const source = `${host} ${user}`;
    let state: 'throttled' | 'checking' | 'cancelled' = 'throttled';
    let mayRetry = true;
    const check = async (): Promise<boolean> => {
      if (this.recognize(digest) === undefined) {
        // A failure of the thread pool denies this login.
        await this.#passwords.verify(credentials).catch(() => undefined);
      }
      const identity = this.recognize(digest);
      const named = this.namedBy(credentials);
      if (identity === undefined && named !== undefined) named.denials.wrong_password++;
      if (state !== 'cancelled') listener(identity, mayRetry);
      return identity !== undefined;
    };
    const attempt = (): void => {
      if (state === 'cancelled') return;
      state = 'checking';
      const identity = this.recognize(digest);
      if (identity !== undefined) {
        listener(identity, true);
        return;
      }
      // It counts before its result is known, or concurrent guesses would all pass.
      mayRetry = this.#throttle.recordGuess(source);
      this.#queue.add(host, check);
    };
    this.#throttle.run(source, attempt);
    return {
      isThrottled: () => state === 'throttled',
      cancel: () => {
        state = 'cancelled';
        this.#throttle.cancel(source, attempt);
        this.#queue.cancel(host, check);
      },
    };
  }

  #identityOf({ name, keyspace, access, limits }: User): Identity {
    const known = this.#identities.get(name);
    const isUnchanged = known?.keyspace === keyspace && known.access === access;
    const identity = isUnchanged ? known : new Identity({ user: name, keyspace, access });
    identity.connectionsMax = limits.connections ?? Infinity;
    return identity;
  }
}
