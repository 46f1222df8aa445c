// Decides which passwords of a user the members accept. A rotation keeps no state besides the list
// of passwords and the one in the user's Secret, so the operator can crash after any write.
import { randomBytes } from 'node:crypto';
import { z } from 'zod';
import { checkKeyspaceName } from '../../common/model/keyspace.ts';
import { parsePasswordHash, PASSWORD_HASHES_MAX } from '../../common/security/users-file.ts';
import type { UserSpec } from '../api/cluster/users.ts';

const GENERATED_BYTES = 24;

/** A password with its name in `passwordKeys`. */
export type NamedPassword = { readonly key: string; readonly password: string };

/** A password that is in the users file. The stored hash keeps the file's text stable. */
export type StoredPassword = NamedPassword & { readonly hash: string };

/**
 * The content of the Secret `NAME-users-state`, by user. The operator cannot list Secrets, so a user
 * stays in it, without passwords, until its Secret is deleted.
 */
export type StoredPasswords = ReadonlyMap<string, readonly StoredPassword[]>;

const storedSchema = z.record(
  z.string().refine((name) => checkKeyspaceName(name) === undefined),
  z
    .array(
      z.object({
        key: z.string(),
        password: z.string(),
        hash: z.string().refine((hash) => parsePasswordHash(hash) !== undefined),
      }),
    )
    .max(PASSWORD_HASHES_MAX),
);

/** Returns no passwords if the text is empty or corrupt. The users' Secrets then supply them. */
export function parseStoredPasswords(text: string): StoredPasswords {
  try {
    return new Map(Object.entries(storedSchema.parse(JSON.parse(text))));
  } catch {
    return new Map();
  }
}

export function formatStoredPasswords(stored: StoredPasswords): string {
  return JSON.stringify(Object.fromEntries([...stored].sort(([a], [b]) => (a < b ? -1 : 1))));
}

/** What is known about the passwords of one user. */
export type PasswordFacts = {
  readonly user: Pick<UserSpec, 'passwordKeys' | 'passwordSecretName'>;
  /** The passwords that the users file has. */
  readonly current: readonly NamedPassword[];
  /** The password in the user's Secret; empty if there is none. */
  readonly published: string;
  /** The usable values of the user's own password Secret, by key. */
  readonly supplied: ReadonlyMap<string, string>;
};

/**
 * Returns the passwords that the spec lists, in its order. A key that the user's own Secret does not
 * supply keeps its last value, so that a Secret which is being replaced locks no application out.
 */
export function listedPasswords({
  user,
  current,
  supplied,
}: PasswordFacts): readonly NamedPassword[] {
  return user.passwordKeys.flatMap((key) => {
    const password = supplied.get(key) ?? current.findLast((one) => one.key === key)?.password;
    if (password !== undefined) return [{ key, password }];
    if (user.passwordSecretName !== undefined) return [];
    // Hexadecimal digits need no quoting in a URL, a shell or a configuration file.
    return [{ key, password: randomBytes(GENERATED_BYTES).toString('hex') }];
  });
}

/**
 * Returns the passwords for the users file, with the one to publish last. The published password
 * stays until the user's Secret has another, and a listed one is never displaced, so a new password
 * may have to wait for a free place.
 */
export function nextPasswords(
  { user, current, published }: PasswordFacts,
  listed: readonly NamedPassword[],
): readonly NamedPassword[] {
  if (user.passwordKeys.length === 0) return [];
  const known = new Set(current.map(({ password }) => password));
  const desired = listed.map(({ password }) => password).reverse();
  const byPriority = [published, ...desired].filter((one) => known.has(one)).concat(desired);
  const chosen = [...new Set(byPriority)].slice(0, PASSWORD_HASHES_MAX);
  const candidates = [...current, ...listed].filter(({ password }) => chosen.includes(password));
  return candidates.filter(
    (one) => one === candidates.findLast(({ password }) => password === one.password),
  );
}
