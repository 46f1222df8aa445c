import { formatUsersFile, usersRevisionOf } from '../../common/security/users-file.ts';
import type { AtomicClusterSpec } from '../api/cluster/cluster-spec.ts';
import { USERS_FILE, usersSecretName, usersStateSecretName } from '../api/names.ts';
import { fileEntryOf, type UserStatus } from '../api/cluster/users.ts';
import type { UsersView } from '../observation/observed.ts';
import { withFittingLimits } from './memory-limits.ts';
import { OwnedSecret } from './owned-secret.ts';
import { formatStoredPasswords, parseStoredPasswords } from './passwords.ts';
import { SecretLost } from '../cluster/objects/secret-lost.ts';
import { RENEWAL_KEY, renewalStep, type Renewal } from './renewal.ts';
import { UserCredentials, type CredentialDependencies } from './user-credentials.ts';
import type { Endpoint } from './user-secret.ts';

const STATE_KEY = 'passwords.json';

export type UsersGoal = Pick<AtomicClusterSpec, 'users' | 'allowAnonymous'> & {
  readonly endpoint: Endpoint;
  /** The members' smallest memory budget. */
  readonly budgetBytes: number;
};

export type SyncDependencies = CredentialDependencies & {
  /** Returns whether every member has the users file with this revision. */
  readonly isAccepted: (revision: string) => boolean;
  /** The users in the cluster's status. */
  readonly reported: readonly UserStatus[];
  readonly renewal: Renewal;
  /** True if a server runs, and so has the passwords that were published. */
  readonly isRunning: boolean;
  readonly signal: AbortSignal;
};

export type SyncResult = UsersView & {
  /** True if another synchronization can take a further step without waiting for the members. */
  readonly canContinue: boolean;
};

/**
 * Takes the next steps towards the users of the spec. It stores a password before the members get
 * its hash, and publishes it only after they all have it, so it can be interrupted at any point.
 *
 * @throws ForeignObject, TerminatingObject or ApiError if a Secret that all users share cannot be
 * read or written. The members then keep their users.
 * @throws SecretLost, before any change, if a password of running members is no longer known.
 */
export async function syncUsers(goal: UsersGoal, deps: SyncDependencies): Promise<SyncResult> {
  // Read first: its version then keeps a superseded operator from writing an older file.
  const file = await OwnedSecret.read(usersSecretName(deps.cluster.name), deps);
  const state = await OwnedSecret.read(usersStateSecretName(deps.cluster.name), deps);
  const stored = parseStoredPasswords(state.text(STATE_KEY));
  const renewal = renewalStep(deps.renewal, state.text(RENEWAL_KEY));
  const users = goal.users.map((user) => new UserCredentials(user, deps));
  const removed = [...stored.keys()]
    .filter((name) => !goal.users.some((user) => user.name === name))
    .map((name) => new UserCredentials({ name, access: 'ReadOnly', passwordKeys: [] }, deps));
  const all = [...users, ...removed];
  const store = (some: readonly UserCredentials[]): Promise<void> => {
    const passwords = new Map(some.map((one) => [one.user.name, one.passwords]));
    return state.write({ [STATE_KEY]: formatStoredPasswords(passwords), ...renewal.values });
  };

  for (const one of all) {
    deps.signal.throwIfAborted();
    const { name } = one.user;
    const reported = deps.reported.find((user) => user.name === name);
    const isRenewed = renewal.isDue && one.user.passwordSecretName === undefined;
    await one.choosePasswords(isRenewed ? [] : stored.get(name), reported?.passwordKey);
  }
  if (deps.isRunning && !renewal.isDue) checkPublished(all, { file, state }, deps);
  // An entry without passwords would keep a later attempt from recovering the published one.
  const known = all.filter((one) => stored.has(one.user.name) || one.passwords.length > 0);
  await store(known);
  const entries = users.map(({ user, hashes }) => fileEntryOf(user, hashes));
  const fitting = withFittingLimits(entries, file.text(USERS_FILE), goal.budgetBytes);
  const text = formatUsersFile({ allowAnonymous: goal.allowAnonymous, users: fitting.users });
  await file.write({ [USERS_FILE]: text });

  const revision = usersRevisionOf(text);
  const isAccepted = deps.isAccepted(revision);
  let hasChanged = false;
  for (const one of all) {
    deps.signal.throwIfAborted();
    if (await one.publish(goal.endpoint, isAccepted)) hasChanged = true;
  }
  const undeleted = removed.filter(({ status }) => status.message !== undefined);
  await store(known.filter((one) => users.includes(one) || undeleted.includes(one)));

  const isComplete = users.every((one) => one.isComplete);
  return {
    revision,
    users: [...users, ...undeleted].map(({ status }) => status),
    isComplete,
    limitProblem: fitting.problem,
    canContinue: hasChanged && !isComplete,
  };
}

/** Prepares the restoration of deleted Secrets. @throws SecretLost if that would change a password. */
function checkPublished(
  users: readonly UserCredentials[],
  { file, state }: Readonly<Record<'file' | 'state', OwnedSecret>>,
  { reported, cluster }: SyncDependencies,
): void {
  for (const one of users) {
    if (reported.find(({ name }) => name === one.user.name)?.secretName === undefined) continue;
    if (state.isMissing && !one.hasEveryPassword)
      throw new SecretLost(cluster, usersStateSecretName(cluster.name), 'passwords');
    for (const secret of [file, state, one]) secret.expectRestoration();
  }
}
