import { notProposed, type Failure } from '../../../common/counters/failure.ts';
import { messageOf } from '../../../common/model/error.ts';
import type { KeyspaceSummary } from '../../atomic/state/keyspaces.ts';
import type { Identity } from './identity.ts';
import type { Users } from './users.ts';

/** An error names no more keyspaces, so that it fits into the trailers of a call. */
const LISTED_MAX = 16;

/** The keyspaces of one group. */
type StoredKeyspaces = {
  /** As of this member's state, which may be behind. */
  readonly local: () => readonly KeyspaceSummary[];
  /** As of a state that has every acknowledged write. It rejects if the member cannot confirm that. */
  readonly confirmed: () => Promise<readonly KeyspaceSummary[]>;
};

/** Keeps an administrator's calls on counters out of keyspaces that no application would ever read. */
export class KeyspaceGuard {
  readonly #users: Users;
  readonly #stored: StoredKeyspaces;

  constructor(users: Users, stored: StoredKeyspaces) {
    this.#users = users;
    this.#stored = stored;
  }

  /**
   * Returns undefined if the caller may use its keyspace. If that has no user, returns a promise of the
   * call's failure, or of undefined if the caller has named the keyspace and it has data.
   */
  check(identity: Identity, isNamed: boolean): Promise<Failure | undefined> | undefined {
    const { keyspace } = identity;
    if (!this.#users.hasFile || this.#users.hasKeyspace(keyspace)) return undefined;
    if (!this.#isAdministrator(identity)) return undefined;
    return this.#stored.confirmed().then(
      (summaries) => {
        const isMeant = isNamed && namesWithData(summaries).includes(keyspace);
        if (isMeant) return undefined;
        const marked = (name: string) =>
          this.#users.hasKeyspace(name) ? name : `${name} (no user)`;
        return refusal(keyspace, isNamed, this.#namesOf(summaries).map(marked));
      },
      (error: unknown) => unconfirmed(keyspace, error),
    );
  }

  /**
   * Whether the caller may be an administrator who could have named another keyspace. Without users,
   * an administrator who names none counts as anonymous.
   */
  hasChoice(identity: Identity): boolean {
    if (this.#users.hasFile && !this.#isAdministrator(identity)) return false;
    return this.#namesOf(this.#stored.local()).some((name) => name !== identity.keyspace);
  }

  /** A user that was just removed must not learn the names of the keyspaces. */
  #isAdministrator(identity: Identity): boolean {
    return !identity.isRevoked && this.#users.kindOf(identity) === 'administrator';
  }

  /** Returns the keyspaces that an administrator may name. */
  #namesOf(summaries: readonly KeyspaceSummary[]): string[] {
    return [...new Set([...this.#users.keyspaces, ...namesWithData(summaries)])].sort();
  }
}

/** Sessions and request IDs outlast the keys, and are nothing to repair. */
function namesWithData(summaries: readonly KeyspaceSummary[]): string[] {
  return summaries.filter((each) => each.keys + each.reservations > 0).map(({ name }) => name);
}

function refusal(keyspace: string, isNamed: boolean, names: readonly string[]): Failure {
  const cause = isNamed
    ? `the keyspace ${keyspace} has no user and no data`
    : `no keyspace was named, and the keyspace ${keyspace} has no user`;
  const more = names.length > LISTED_MAX ? ` and ${names.length - LISTED_MAX} more` : '';
  const remedy =
    names.length === 0
      ? 'add a user first'
      : `name one of these with --keyspace: ${names.slice(0, LISTED_MAX).join(', ')}${more}`;
  return notProposed({ code: 'denied', reason: 'EACCES', message: `${cause}; ${remedy}` });
}

function unconfirmed(keyspace: string, error: unknown): Failure {
  const cause = `the keyspace ${keyspace} has no user, and the member cannot confirm which keyspaces have data`;
  const message = `${cause}: ${messageOf(error)}`;
  return notProposed({ code: 'unavailable', reason: 'EAGAIN', message });
}
