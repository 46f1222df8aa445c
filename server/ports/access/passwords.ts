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

/** The password hashes of the users, and the passwords that are known to match them. */
export class Passwords {
  /** Secret, so that the timing of a lookup by digest reveals nothing about a password. */
  readonly #digestKey = randomBytes(32).toString('hex');
  /** By digest. The hashes of the users bound its size, because it holds only right passwords. */
  readonly #verified = new Map<string, { readonly user: string; readonly hash: string }>();
  #hashes: ReadonlyMap<string, readonly string[]> = new Map();
  /** The iterations of the most expensive user, which every wrong password costs. */
  #iterations = 0;

  replace(users: readonly User[]): void {
    this.#hashes = new Map(users.map(({ name, passwordHashes }) => [name, passwordHashes]));
    this.#iterations = Math.max(0, ...users.map((user) => iterationsOf(user.passwordHashes)));
    for (const [digest, { user, hash }] of this.#verified) {
      if (!this.#hasHash(user, hash)) this.#verified.delete(digest);
    }
  }

  /** Returns a keyed hash that stands for the credentials. It takes about a microsecond. */
  digestOf({ user, password }: Credentials): string {
    return hash('sha256', `${this.#digestKey}${user.length}:${user}${password}`, 'base64');
  }

  /** Returns the user whose credentials have this digest, if `verify` has accepted them. */
  userOf(digest: string): string | undefined {
    return this.#verified.get(digest)?.user;
  }

  /**
   * Checks credentials in the thread pool, and makes right ones known to `userOf`. Wrong ones take
   * the same work and number of steps for every name, so that they do not reveal which users exist.
   */
  async verify(sent: Credentials): Promise<void> {
    for (const credentials of interpretationsOf(sent)) {
      const hash = await this.#matchingHash(credentials);
      if (hash === undefined) continue;
      this.#verified.set(this.digestOf(sent), { user: credentials.user, hash });
      return;
    }
  }

  async #matchingHash(credentials: Credentials): Promise<string | undefined> {
    const { user } = credentials;
    const password = Buffer.from(credentials.password, 'latin1');
    const hashes = checkPassword(password) === undefined ? (this.#hashes.get(user) ?? []) : [];
    const remainingIterations = this.#iterations - iterationsOf(hashes);
    for (let at = 0; at < PASSWORD_HASHES_MAX; at++) {
      const hash = hashes[at];
      const matches = await verifyPassword(password, hash ?? decoyHash(1));
      // The file may have changed meanwhile.
      if (matches && hash !== undefined && this.#hasHash(user, hash)) return hash;
    }
    await verifyPassword(password, decoyHash(remainingIterations + 1));
    return undefined;
  }

  #hasHash(user: string, hash: string): boolean {
    return this.#hashes.get(user)?.includes(hash) === true;
  }
}

function iterationsOf(hashes: readonly string[]): number {
  return hashes.reduce((sum, hash) => sum + (parsePasswordHash(hash)?.iterations ?? 0), 0);
}
