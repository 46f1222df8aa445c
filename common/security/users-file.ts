// The file of `--users-file`, which the operator or an administrator writes and the servers read.

import { createHash, pbkdf2, randomBytes, timingSafeEqual } from 'node:crypto';
import { promisify } from 'node:util';
import * as z from 'zod';
// Using `z.core` would put all of zod, with every locale, into the bundles.
import { toDotPath } from 'zod/v4/core';
import { checkUniqueKeys } from '../files/parse-json.ts';
import { RaftError } from '../model/error.ts';
import { checkKeyspaceName } from '../model/keyspace.ts';
import { printableLine } from '../text/printable.ts';

/** The user that a password without a user name selects. */
export const DEFAULT_USER = 'default';

export const USERS_MAX = 100;
/** A user has two hashes during a rotation. */
export const PASSWORD_HASHES_MAX = 2;
export const PASSWORD_BYTES_MAX = 512;
export const USER_CONNECTIONS_MAX = 1_000_000;
export const USERS_FILE_BYTES_MAX = 262_144;

/** The cost of a new hash, a few milliseconds. It does not protect a short password from a search. */
const ITERATIONS = 10_000;
const ITERATIONS_MIN = 1_000;
const ITERATIONS_MAX = 1_000_000;
const SALT_BYTES = 16;
const KEY_BYTES = 32;
const HASH_FORM = /^pbkdf2-sha256\$([1-9]\d{0,6})\$([\w-]{22,86})\$([\w-]{43})$/;
/** In JSON with emptied strings: a place that needs a value and has none, or the rest of a bad escape. */
const UNEXPECTED = /(?:^|[:,]|\[(?![ \t\r\n]*\]))[ \t\r\n]*(?![ \t\r\n"[{\d-]|true|false|null)|\\/;

/** The fields of `pbkdf2-sha256$ITERATIONS$SALT$HASH`, where salt and hash are unpadded base64url. */
export type PasswordHash = {
  readonly iterations: number;
  readonly salt: Uint8Array;
  readonly key: Uint8Array;
};

/** A string stands for its UTF-8 bytes. */
export type Password = string | Uint8Array;

const nameSchema = z.string().superRefine((name, context) => {
  const message = checkKeyspaceName(name);
  if (message !== undefined) context.addIssue({ code: 'custom', message });
});

const hashSchema = z
  .string()
  .refine(
    (hash) => parsePasswordHash(hash) !== undefined,
    'is not a password hash; create one with `atomic admin hash_password`, or use the form ' +
      `pbkdf2-sha256$ITERATIONS$SALT$HASH with ${ITERATIONS_MIN} to ${ITERATIONS_MAX} iterations`,
  );

const userSchema = z
  .strictObject({
    name: nameSchema,
    /** Default: the user's name. */
    keyspace: nameSchema.optional(),
    access: z.enum(['ReadWrite', 'ReadOnly']).default('ReadWrite'),
    /** Without hashes, the user can authenticate only with a certificate. */
    passwordHashes: z.array(hashSchema).max(PASSWORD_HASHES_MAX).default([]),
    limits: z
      .strictObject({
        /** Applies to the user's keyspace. */
        memoryBytes: z.int().positive().optional(),
        /** Applies to the user at each member, over both ports. */
        connections: z.int().positive().max(USER_CONNECTIONS_MAX).optional(),
      })
      .default({}),
  })
  .transform((user) => ({ ...user, keyspace: user.keyspace ?? user.name }));

const usersFileSchema = z.strictObject({
  /** Whether callers without credentials may read and write the keyspace `default`. */
  allowAnonymous: z.boolean().default(false),
  users: z.array(userSchema).max(USERS_MAX),
});

export type User = Readonly<z.output<typeof userSchema>>;
export type Access = User['access'];
export type UsersFile = { readonly allowAnonymous: boolean; readonly users: readonly User[] };

/** The fields of a user that determine the memory limits. */
export type LimitedUser = Pick<User, 'name' | 'keyspace' | 'limits'>;

/**
 * Parses a users file and fills in the defaults.
 *
 * @throws RaftError EINVAL with the first fault, which quotes no hash or password.
 */
export function parseUsersFile(text: string): UsersFile {
  const parsed = usersFileSchema.safeParse(jsonOf(text));
  if (!parsed.success) {
    const [issue] = parsed.error.issues;
    const fault = `${toDotPath(issue?.path ?? []) || 'its content'}: ${issue?.message ?? ''}`;
    throw new RaftError('EINVAL', printableLine(fault, 300));
  }
  const { users } = parsed.data;
  const fault = checkUniqueKeys(text) ?? checkUniqueNames(users) ?? checkLimitConflicts(users);
  if (fault !== undefined) throw new RaftError('EINVAL', printableLine(fault, 300));
  return parsed.data;
}

/** Returns the text of a users file. */
export function formatUsersFile(file: UsersFile): string {
  return `${JSON.stringify(file, undefined, 2)}\n`;
}

/** Returns 16 hex digits that identify a file's text. A member reports those of its active file. */
export function usersRevisionOf(fileText: string): string {
  return createHash('sha256').update(fileText).digest('hex').slice(0, 16);
}

/** Returns the memory limit in bytes of each keyspace that has one. */
export function keyspaceLimitsOf(users: readonly LimitedUser[]): ReadonlyMap<string, number> {
  const limits = new Map<string, number>();
  for (const user of users) {
    if (user.limits.memoryBytes !== undefined) limits.set(user.keyspace, user.limits.memoryBytes);
  }
  return limits;
}

/** Returns the cause and the remedy if two users give one keyspace different memory limits. */
export function checkLimitConflicts(users: readonly LimitedUser[]): string | undefined {
  const limited = users.filter((user) => user.limits.memoryBytes !== undefined);
  for (const user of limited) {
    const other = limited.find(
      ({ keyspace, limits }) =>
        keyspace === user.keyspace && limits.memoryBytes !== user.limits.memoryBytes,
    );
    if (other === undefined) continue;
    return (
      `the users ${user.name} and ${other.name} give the keyspace ${user.keyspace} different ` +
      'memory limits; set the limit on one of them, or the same on both'
    );
  }
  return undefined;
}

/** Returns the cause and the remedy if the limits of the keyspaces exceed a group's memory budget. */
export function checkLimitSum(
  users: readonly LimitedUser[],
  budgetBytes: number,
): string | undefined {
  const sumBytes = [...keyspaceLimitsOf(users).values()].reduce((sum, bytes) => sum + bytes, 0);
  if (sumBytes <= budgetBytes) return undefined;
  return (
    `the memory limits of the keyspaces add up to ${sumBytes} bytes, but the memory budget is ` +
    `${budgetBytes} bytes; lower the limits or give the members more memory`
  );
}

/** Returns the cause and the remedy if a value cannot be a password. */
export function checkPassword(password: Password): string | undefined {
  const bytes = Buffer.byteLength(password);
  if (bytes < 1 || bytes > PASSWORD_BYTES_MAX) {
    return `the password has ${bytes} bytes; use 1 to ${PASSWORD_BYTES_MAX}`;
  }
  // HMAC pads its key with zeros, so passwords that differ only in trailing ones have one hash.
  return Buffer.from(password).includes(0) ? 'the password has a zero byte; remove it' : undefined;
}

/**
 * Returns an entry for `passwordHashes`, with a new random salt.
 *
 * @throws RaftError EINVAL if `checkPassword` rejects the password.
 */
export async function hashPassword(password: Password): Promise<string> {
  const fault = checkPassword(password);
  if (fault !== undefined) throw new RaftError('EINVAL', fault);
  const salt = randomBytes(SALT_BYTES);
  const key = await derive(password, salt, ITERATIONS);
  return `pbkdf2-sha256$${ITERATIONS}$${salt.toString('base64url')}$${key.toString('base64url')}`;
}

/** Returns undefined if the text is not an entry for `passwordHashes`. */
export function parsePasswordHash(text: string): PasswordHash | undefined {
  const [, count, salt, key] = HASH_FORM.exec(text) ?? [];
  if (salt === undefined || key === undefined) return undefined;
  const iterations = Number(count);
  if (iterations < ITERATIONS_MIN || iterations > ITERATIONS_MAX) return undefined;
  return { iterations, salt: Buffer.from(salt, 'base64url'), key: Buffer.from(key, 'base64url') };
}

/** Returns a hash that takes `iterations` to verify and that no known password matches. */
export function decoyHash(iterations: number): PasswordHash {
  return { iterations, salt: randomBytes(SALT_BYTES), key: randomBytes(KEY_BYTES) };
}

/** Compares in constant time, in the thread pool. An invalid hash matches no password. */
export async function verifyPassword(
  password: Password,
  hash: string | PasswordHash,
): Promise<boolean> {
  const parsed = typeof hash === 'string' ? parsePasswordHash(hash) : hash;
  if (parsed === undefined) return false;
  return timingSafeEqual(await derive(password, parsed.salt, parsed.iterations), parsed.key);
}

function derive(password: Password, salt: Uint8Array, iterations: number): Promise<Buffer> {
  return promisify(pbkdf2)(password, salt, iterations, KEY_BYTES, 'sha256');
}

function jsonOf(text: string): unknown {
  if (Buffer.byteLength(text) > USERS_FILE_BYTES_MAX) {
    throw new RaftError('EINVAL', `it has more than ${USERS_FILE_BYTES_MAX} bytes; shorten it`);
  }
  try {
    return JSON.parse(text);
  } catch (error) {
    // The parser's message may quote the text, which may hold a password by mistake.
    const [position = ` (line ${faultyLine(text)})`] =
      / \(line \d+ column \d+\)$/.exec(String(error)) ?? [];
    throw new RaftError('EINVAL', `it is not valid JSON${position}; correct its syntax`);
  }
}

/** Returns the line of an unexpected token, whose position the parser omits, or else the last line. */
function faultyLine(json: string): number {
  const bare = json.trimEnd().replaceAll(/"(?:[^"\\\n]|\\[ -~])*"?/g, '""');
  const fault = UNEXPECTED.exec(bare);
  return bare.slice(0, fault ? fault.index + fault[0].length : undefined).split('\n').length;
}

function checkUniqueNames(users: readonly User[]): string | undefined {
  const names = users.map((user) => user.name);
  const duplicate = names.find((name, index) => names.indexOf(name) !== index);
  return duplicate && `the user ${duplicate} appears twice; remove or rename one of them`;
}
