import { randomUUID, X509Certificate } from 'node:crypto';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { hashPassword } from '../../common/security/users-file.ts';
import { TestAuthority, writeTlsFolder } from '../../scripts/certificate-authority.ts';
import { writeUsersFile, type TestUser } from '../support/processes/users.ts';

export const SERVER_NAME = 'server.test';
/** Longer than the longest soak. */
const AUTHORITY_LIFE_MS = 48 * 3_600_000;

export type Login = { readonly name: string; readonly password: string };

/** The first two share a keyspace. */
const USERS = [
  { name: 'shop', keyspace: 'shop', password: 'the password of shop' },
  { name: 'checkout', keyspace: 'shop', password: 'the password of checkout' },
  { name: 'billing', keyspace: 'billing', password: 'the password of billing' },
  { name: 'gateway', keyspace: 'gateway', password: 'the password of gateway' },
] as const;

/** The keyspaces that get load. Guests only log in. */
export const KEYSPACE_COUNT = new Set(USERS.map(({ keyspace }) => keyspace)).size;

/** The certificate and the users file that all servers of a soak share. */
export class Access implements Disposable {
  readonly #folder = mkdtempSync(join(tmpdir(), 'atomicraft-access-'));
  /** Its certificate also identifies the administrator. */
  readonly tlsFolder = join(this.#folder, 'tls');
  readonly caFile = join(this.tlsFolder, 'ca.crt');
  readonly #usersFile = join(this.#folder, 'users.json');
  readonly serverFlags = [
    `--tls_path=${this.tlsFolder}`,
    `--tls_peer_names=${SERVER_NAME}`,
    `--users_file=${this.#usersFile}`,
  ];
  readonly #authority: TestAuthority;
  readonly #users: readonly TestUser[];
  #logins = 0;

  private constructor(authority: TestAuthority, users: readonly TestUser[]) {
    this.#authority = authority;
    this.#users = users;
  }

  static async create(): Promise<Access> {
    // The hashes never change, so that a reload does not end the lasting connections.
    const users = USERS.map(async ({ password, ...user }) => ({
      ...user,
      passwordHashes: [await hashPassword(password)],
    }));
    const authority = await TestAuthority.create('soak', AUTHORITY_LIFE_MS);
    const access = new Access(authority, await Promise.all(users));
    await access.renew();
    return access;
  }

  /** The certificate of the CA, in PEM format. */
  get ca(): string {
    return this.#authority.cert;
  }

  /** Returns each of the permanent users in turn. */
  nextLogin(): Login {
    return USERS[this.#logins++ % USERS.length] ?? USERS[0];
  }

  /** Writes a new certificate, and a users file in which a new guest replaces the last guest. */
  async renew(): Promise<{ readonly guest: Login; readonly serialNumber: string }> {
    const issued = await this.#authority.issue({ names: [SERVER_NAME, '127.0.0.1'] });
    writeTlsFolder(this.tlsFolder, { ...issued, ca: this.ca });
    const guest = { name: randomUUID(), password: randomUUID() };
    await writeUsersFile(this.#usersFile, [...this.#users, { ...guest, keyspace: 'guests' }]);
    return { guest, serialNumber: new X509Certificate(issued.cert).serialNumber };
  }

  [Symbol.dispose](): void {
    rmSync(this.#folder, { recursive: true, force: true });
  }
}
