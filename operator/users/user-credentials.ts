import { certificateTexts } from '../../common/security/tls-identity.ts';
import { checkPassword } from '../../common/security/users-file.ts';
import { userSecretName } from '../api/names.ts';
import type { UserSpec, UserStatus } from '../api/cluster/users.ts';
import { ForeignObject, TerminatingObject } from '../cluster/objects/ownership.ts';
import { ApiError } from '../controller/api-error.ts';
import { SECRETS } from '../resources/resource-types.ts';
import type { SecretObject } from '../resources/secret-content.ts';
import { OwnedSecret, type SecretDependencies } from './owned-secret.ts';
import { suppliedPasswords } from './password-secret.ts';
import {
  listedPasswords,
  nextPasswords,
  type NamedPassword,
  type StoredPassword,
} from './passwords.ts';
import {
  USER_SECRET_KEYS,
  userSecretValues,
  type ClientTrust,
  type Endpoint,
} from './user-secret.ts';

export type CredentialDependencies = SecretDependencies & {
  readonly hashPassword: (password: string) => Promise<string>;
};

/**
 * The passwords and the Secret of one user during one synchronization. A problem with its Secrets is
 * recorded instead of thrown, so that it affects no other user. The methods throw only if the API
 * server is unreachable.
 */
export class UserCredentials {
  readonly user: UserSpec;
  readonly #deps: CredentialDependencies;
  /** Undefined if it could not be read. */
  #secret: OwnedSecret | undefined;
  #listed: readonly NamedPassword[] = [];
  #passwords: readonly StoredPassword[] = [];
  /** The password that applications have; empty if there is none. */
  #inUse = '';
  #problem: string | undefined;
  #knownKeys: readonly string[] = [];

  constructor(user: UserSpec, deps: CredentialDependencies) {
    this.user = user;
    this.#deps = deps;
  }

  /** The passwords for the users file. */
  get passwords(): readonly StoredPassword[] {
    return this.#passwords;
  }

  /** True if `choosePasswords` has found a password for each key, and has generated none. */
  get hasEveryPassword(): boolean {
    return this.user.passwordKeys.every((key) => this.#knownKeys.includes(key));
  }

  /** Declares that the user's Secret has existed, so that its creation is reported. */
  expectRestoration(): void {
    this.#secret?.expectRestoration();
  }

  get hashes(): readonly string[] {
    return this.#passwords.map(({ hash }) => hash);
  }

  get status(): UserStatus {
    const { name } = this.user;
    const { key: passwordKey, password } = this.#published();
    const secretName = userSecretName(this.#deps.cluster.name, name);
    return {
      name,
      ...(password !== '' && { secretName, passwordKey }),
      ...(this.#problem !== undefined && { message: this.#problem }),
    };
  }

  /** True if the file has exactly the listed passwords, and the user's Secret has the last one. */
  get isComplete(): boolean {
    const listed = new Set(this.#listed.map(({ password }) => password));
    return (
      this.#passwords.length === listed.size &&
      this.#passwords.every(({ password }) => listed.has(password)) &&
      this.#published().password === (this.#listed.at(-1)?.password ?? '')
    );
  }

  /**
   * Reads the user's Secrets and chooses its passwords. `stored` is undefined for a new user.
   * `reportedKey` comes from the status, and names the password of a Secret that was deleted since.
   */
  async choosePasswords(
    stored: readonly StoredPassword[] | undefined,
    reportedKey: string | undefined,
  ): Promise<void> {
    const { user } = this;
    const name = userSecretName(this.#deps.cluster.name, user.name);
    this.#secret = await this.#attempt(() => OwnedSecret.read(name, this.#deps));
    if (this.#secret === undefined) {
      // Applications may be using any of the stored passwords.
      this.#passwords = user.passwordKeys.length === 0 ? [] : (stored ?? []);
      return;
    }
    const published = this.#published();
    // If the stored passwords were lost, the one that applications use continues to work.
    const current = stored ?? (checkPassword(published.password) === undefined ? [published] : []);
    const supplied = await this.#readSupplied();
    this.#knownKeys = [...current.map(({ key }) => key), ...supplied.keys()];
    const reported = current.find(({ key }) => key === reportedKey)?.password ?? '';
    this.#inUse = published.password || reported;
    const facts = { user, current, supplied, published: this.#inUse };
    this.#listed = listedPasswords(facts);
    this.#passwords = await Promise.all(
      nextPasswords(facts, this.#listed).map(async ({ key, password }) => {
        const hash = stored?.find((one) => one.password === password)?.hash;
        return { key, password, hash: hash ?? (await this.#deps.hashPassword(password)) };
      }),
    );
  }

  /**
   * Writes or deletes the user's Secret. Its password changes only if `isAccepted`: every member has
   * the users file with `passwords`.
   *
   * @returns whether the Secret's password has changed, which may allow a further step.
   */
  async publish(endpoint: Endpoint, isAccepted: boolean): Promise<boolean> {
    const secret = this.#secret;
    if (secret === undefined) return false;
    const before = this.#published().password;
    const next = this.#passwords.findLast(({ password }) => isAccepted || password === this.#inUse);
    if (next !== undefined) {
      const kept = endpoint.hasTls ? secret.text(USER_SECRET_KEYS.authority) : '';
      const authority = completed(endpoint.authority, kept);
      const values = userSecretValues(this.user.name, next, { ...endpoint, authority });
      await this.#attempt(() => secret.write(values, this.user.secretMetadata));
    } else if (this.user.passwordKeys.length === 0) {
      await this.#attempt(() => secret.delete());
    }
    return this.#published().password !== before;
  }

  #published(): NamedPassword {
    return {
      key: this.#secret?.text(USER_SECRET_KEYS.passwordKey) ?? '',
      password: this.#secret?.text(USER_SECRET_KEYS.password) ?? '',
    };
  }

  async #readSupplied(): Promise<ReadonlyMap<string, string>> {
    const { passwordSecretName: name, passwordKeys } = this.user;
    if (name === undefined || passwordKeys.length === 0) return new Map();
    const { api, cluster } = this.#deps;
    const found = await this.#attempt(async () => {
      const secret = await api.get<SecretObject>(SECRETS, { namespace: cluster.namespace, name });
      return suppliedPasswords(secret, name, passwordKeys);
    });
    this.#problem ??= found?.problem;
    return found?.supplied ?? new Map();
  }

  async #attempt<T>(request: () => Promise<T>): Promise<T | undefined> {
    try {
      return await request();
    } catch (error) {
      const isResponse = error instanceof ApiError && error.code !== 0;
      const isConflict = error instanceof ForeignObject || error instanceof TerminatingObject;
      if (!isResponse && !isConflict) throw error;
      this.#problem ??= error.message;
      return undefined;
    }
  }
}

/** Neither an unusable certificate Secret nor a restart of the operator may take a CA from applications. */
function completed(trust: ClientTrust, published: string): ClientTrust {
  if (trust.isComplete || published === '') return trust;
  const added = certificateTexts(trust.pem).filter((one) => !published.includes(one));
  return { pem: [published, ...added].join('\n'), isComplete: true };
}
