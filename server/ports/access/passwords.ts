import { hash, randomBytes } from 'node:crypto';
import {
  PASSWORD_HASHES_MAX,
  checkPassword,
  decoyHash,
  parsePasswordHash,
  verifyPassword,
  type User,
} from '../../../common/security/users-file.ts';
import { interpretationsOf, type Credentials } from './credentials.ts';

/** Credentials that were right. Only the password itself can show whether a new hash is of it. */
type Verified = Credentials & { readonly hash: string };

/** The password hashes of the users, and the passwords that are known to match them. */
export class Passwords {
  /** Secret, so that the timing of a lookup by digest reveals nothing about a password. */
  readonly #digestKey = randomBytes(32).toString('hex');
  /** By digest. The hashes of the users bound its size, because it holds only right passwords. */
  readonly #verified = new Map<string, Verified>();
  readonly #onRetired: (digest: string) => void;
  #hashes: ReadonlyMap<string, readonly string[]> = new Map();
  /** The iterations of the most expensive user, which every wrong password costs. */
  #iterations = 0;
  /** Defined while passwords whose hashes are gone are compared with the remaining hashes. */
  #onReviewed: (() => void) | undefined;

  /** @param onRetired - called when credentials that `verify` has accepted match no hash any more. */
  constructor(onRetired: (digest: string) => void) {
    this.#onRetired = onRetired;
  }

  /**
   * Activates the hashes of these users. `onReviewed` is called, possibly at once, when every password
   * that they lack has been retired, unless they were replaced again by then.
   */
  replace(users: readonly User[], onReviewed: () => void): void {
    this.#hashes = new Map(users.map(({ name, passwordHashes }) => [name, passwordHashes]));
    this.#iterations = Math.max(0, ...users.map((user) => iterationsOf(user.passwordHashes)));
    const isReviewing = this.#onReviewed !== undefined;
    this.#onReviewed = onReviewed;
    if (!isReviewing) void this.#review();
  }

  /** Returns a keyed hash that stands for the credentials. It takes about a microsecond. */
  digestOf({ user, password }: Credentials): string {
    return hash('sha256', `${this.#digestKey}${user.length}:${user}${password}`, 'base64');
  }

  /** Returns the user whose credentials have this digest, if `verify` has matched them with a present hash. */
  userOf(digest: string): string | undefined {
    const verified = this.#verified.get(digest);
    return verified !== undefined && this.#hasHash(verified) ? verified.user : undefined;
  }

  /**
   * Checks credentials in the thread pool, and makes right ones known to `userOf`. Wrong ones take
   * the same work and number of steps for every name, so that they do not reveal which users exist.
   */
  async verify(sent: Credentials): Promise<void> {
    for (const credentials of interpretationsOf(sent)) {
      const hash = await this.#matchingHash(credentials);
      if (hash === undefined) continue;
      const digest = this.digestOf(sent);
      // Credentials with a colon can have two meanings, and the earlier one has ended.
      if (this.#verified.get(digest)?.user !== credentials.user) this.#retire(digest);
      this.#verified.set(digest, { ...credentials, hash });
      return;
    }
  }

  /** Checks one password at a time, so that the other threads of the pool remain free for the log. */
  async #review(): Promise<void> {
    for (let next = this.#findUnmatched(); next !== undefined; next = this.#findUnmatched()) {
      const [digest, verified] = next;
      // A failure of the thread pool retires the password, and its callers log in again.
      const hash = await this.#matchingHash(verified).catch(() => undefined);
      if (this.#verified.get(digest) !== verified) continue;
      if (hash === undefined) this.#retire(digest);
      else this.#verified.set(digest, { ...verified, hash });
    }
    this.#onReviewed?.();
    this.#onReviewed = undefined;
  }

  #findUnmatched(): readonly [string, Verified] | undefined {
    return this.#verified.entries().find(([, verified]) => !this.#hasHash(verified));
  }

  #retire(digest: string): void {
    if (this.#verified.delete(digest)) this.#onRetired(digest);
  }

  /** The result holds for the active hashes, even if they are replaced meanwhile. */
  async #matchingHash(credentials: Credentials): Promise<string | undefined> {
    const active = this.#hashes;
    const hash = await this.#compare(credentials);
    return active === this.#hashes ? hash : this.#matchingHash(credentials);
  }

  async #compare(credentials: Credentials): Promise<string | undefined> {
    const { user } = credentials;
    const password = Buffer.from(credentials.password, 'latin1');
    const hashes = checkPassword(password) === undefined ? (this.#hashes.get(user) ?? []) : [];
    const remainingIterations = this.#iterations - iterationsOf(hashes);
    for (let at = 0; at < PASSWORD_HASHES_MAX; at++) {
      const hash = hashes[at];
      const matches = await verifyPassword(password, hash ?? decoyHash(1));
      if (matches && hash !== undefined) return hash;
    }
    await verifyPassword(password, decoyHash(remainingIterations + 1));
    return undefined;
  }

  #hasHash({ user, hash }: Verified): boolean {
    return this.#hashes.get(user)?.includes(hash) === true;
  }
}

function iterationsOf(hashes: readonly string[]): number {
  return hashes.reduce((sum, hash) => sum + (parsePasswordHash(hash)?.iterations ?? 0), 0);
}
