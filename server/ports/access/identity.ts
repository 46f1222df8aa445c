import type { Access } from '../../../common/security/users-file.ts';

/** What a caller may do, and where. `user` is for messages. */
export type Grant = { readonly user: string; readonly keyspace: string; readonly access: Access };

/** What a call does with the data of its keyspace. Sessions and request IDs count as data. */
export type Permission = 'read' | 'write';

/** The permission check of every call and command on a keyspace, on both ports and in scripts. */
export function permits({ access }: Pick<Grant, 'access'>, permission: Permission): boolean {
  return permission === 'read' || access === 'ReadWrite';
}

/** Why a caller without `seesCallers` may not list reservations, on either port. */
export const TOKENS_HIDDEN =
  'anonymous callers may not list lock tokens and reservation IDs; log in as a user of the ' +
  'keyspace, or use `atomic describe` for the number of holders';

/**
 * The grant of an authenticated or anonymous caller. It never changes: when the users file changes
 * it, or retires its password, the server revokes it, which closes its connections.
 */
export class Identity implements Grant {
  readonly user: string;
  readonly keyspace: string;
  readonly access: Access;
  /** The user's identity, if this is that of one of its passwords. Otherwise it is this identity. */
  readonly owner: Identity;
  /** Over both ports. Lowering it closes no connection. Only the owner's applies. */
  connectionsMax = Infinity;
  /**
   * False for anonymous callers in a group with users. They must not learn who else calls, or the
   * tokens and reservation IDs with which they could release what others hold.
   */
  seesCallers = true;
  /** The user's totals for the metrics, over both ports. Commands within scripts are not counted. */
  readonly denials: Record<'wrong_password' | 'read_only' | 'connection_limit', number>;
  readonly #listeners = new Set<() => void>();
  /** The user's connections, whichever of its passwords they have sent. */
  readonly #connections: Set<object>;
  #isRevoked = false;

  constructor({ user, keyspace, access }: Grant, owner?: Identity) {
    this.user = user;
    this.keyspace = keyspace;
    this.access = access;
    this.owner = owner ?? this;
    this.denials = owner?.denials ?? { wrong_password: 0, read_only: 0, connection_limit: 0 };
    this.#connections = owner === undefined ? new Set() : owner.#connections;
  }

  /** Returns an identity for one password of this user. It is revoked with this one, or alone. */
  forPassword(): Identity {
    const identity = new Identity(this, this);
    const unsubscribe = this.onRevoked(() => {
      identity.revoke();
    });
    identity.onRevoked(unsubscribe);
    return identity;
  }

  get isRevoked(): boolean {
    return this.#isRevoked;
  }

  /** If the user may not have this connection, counts a denial and returns cause and remedy. */
  checkConnectionLimit(connection: object): string | undefined {
    const { connectionsMax } = this.owner;
    if (this.#connections.size < connectionsMax || this.#connections.has(connection))
      return undefined;
    this.denials.connection_limit++;
    return (
      `the user ${this.user} has reached its limit of ${connectionsMax} connections to this ` +
      'member; use fewer connections or raise limits.connections of the user'
    );
  }

  /** Counts a connection, which `close` closes. Call the result when it no longer counts. */
  addConnection(connection: object, close: () => void): () => void {
    const unsubscribe = this.onRevoked(close);
    this.#connections.add(connection);
    return () => {
      this.#connections.delete(connection);
      unsubscribe();
    };
  }

  /** Returns a function that removes the listener. */
  onRevoked(listener: () => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  revoke(): void {
    this.#isRevoked = true;
    for (const listener of this.#listeners) listener();
    this.#listeners.clear();
  }
}
