import { renameSync, writeFileSync } from 'node:fs';
import {
  formatUsersFile,
  hashPassword,
  parseUsersFile,
  usersRevisionOf,
  type User,
  type UsersFile,
} from '../../../common/security/users-file.ts';
import { Users } from '../../../server/ports/access/users.ts';
import type { Clock } from '../../../server/raft/index.ts';

/** An entry of a users file, with a password in place of its hash. */
export type TestUser = Partial<User> & { readonly name: string; readonly password?: string };

export async function usersFileOf(
  users: readonly TestUser[],
  allowAnonymous = false,
): Promise<UsersFile> {
  const hashed = users.map(async ({ password, ...user }) =>
    password === undefined ? user : { ...user, passwordHashes: [await hashPassword(password)] },
  );
  return parseUsersFile(JSON.stringify({ allowAnonymous, users: await Promise.all(hashed) }));
}

/** Returns the users of a server, which has no users file if `users` is undefined. */
export async function usersWith(clock: Clock, users?: readonly TestUser[]): Promise<Users> {
  const created = new Users(clock);
  if (users !== undefined) created.replace(await usersFileOf(users));
  return created;
}

/** Replaces a users file atomically, and returns its revision. */
export async function writeUsersFile(
  path: string,
  users: readonly TestUser[],
  allowAnonymous = false,
): Promise<string> {
  const text = formatUsersFile(await usersFileOf(users, allowAnonymous));
  writeFileSync(`${path}.new`, text);
  renameSync(`${path}.new`, path);
  return usersRevisionOf(text);
}
