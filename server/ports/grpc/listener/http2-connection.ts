import type { Http2Session } from 'node:http2';
import type { Socket } from 'node:net';
import { joinHostPort } from '../../../../common/model/host-port.ts';
import { LinkedList } from '../../../../common/scheduling/linked-list.ts';
import { PEER_WINDOW_BYTES } from '../../../raft/transport/member-channels.ts';
import type { MethodRule } from './method-rules.ts';
import type { CallStatus } from './call-status.ts';
import type { CallerIdentity } from '../../tls/caller-role.ts';
import { Account, NO_KEYSPACE, type CallerMemory } from '../../resources/caller-memory.ts';
import type { Identity } from '../../access/identity.ts';
import type { Users } from '../../access/users.ts';
import { ConnectionLogins } from './connection-logins.ts';
import { PageTurns } from './page-turns.ts';
import type { ServedCall } from './served-call.ts';
import type { TlsBuffers } from './tls-buffers.ts';

/** How long the calls of a connection may continue after `retire`. */
const RETIRED_GRACE_MS = 10_000;

/** An accepted connection, before it speaks HTTP/2. */
export type CallerConnection = CallerIdentity & {
  /** The TCP connection, which is below the TLS layer if there is one. */
  readonly socket: Socket;
  /** Undefined without TLS, and for members and administrators. */
  readonly tlsBuffers: TlsBuffers | undefined;
  /** Whether even its calls without credentials count as authenticated in `CallerMemory`. */
  readonly isAuthenticated: boolean;
  /** Called for each authorized call. Returns a status to reject it and close the connection. */
  readonly checkLimit: (path: string, role: MethodRule['role']) => CallStatus | undefined;
};

/** Peers and administrators have their own memory, so that clients cannot get them disconnected. */
export type CallerMemories = { readonly callers: CallerMemory; readonly peers: CallerMemory };

/** What a connection needs from each of its open calls. */
type OpenCall = { checkProgress(now: number): void };

/** One HTTP/2 connection: who has opened it, its open calls and their memory. */
export class Http2Connection {
  readonly caller: CallerConnection;
  readonly session: Http2Session;
  /** `host:port`. A closed socket no longer reports it. */
  readonly address: string;
  readonly host: string;
  readonly calls = new LinkedList<OpenCall>();
  /** How many of its calls wait for their start. */
  waitingCalls = 0;
  /** See `MethodRule.isDismissible`. Without TLS, only its calls show that a caller is a client. */
  isDismissible = false;
  /** See `MethodRule.isWatch`. */
  hasWatched = false;
  readonly logins: ConnectionLogins;
  /** When the connection last had a call, in milliseconds on the port's clock. */
  activeAt: number;
  /** By kind of memory and keyspace. Behind a proxy, one connection carries the calls of several users. */
  readonly #accounts = { callers: new Map<string, Account>(), peers: new Map<string, Account>() };
  readonly #addAccount: (kind: keyof CallerMemories, keyspace: string) => Account;
  /** The identities towards whose limits the connection counts, and the functions that end that. */
  readonly #identities = new Map<Identity, () => void>();
  /** By keyspace, so that one user's unread pages do not delay those of another. */
  #pageTurns: Map<string, PageTurns> | undefined;
  #isRetired = false;
  #destroyAt: number | undefined;
  #isWidened = false;

  constructor(
    caller: CallerConnection,
    session: Http2Session,
    deps: {
      readonly now: number;
      readonly memories: CallerMemories;
      readonly users: Users;
      readonly onEvicted: (host: string, reason: string) => void;
    },
  ) {
    const { socket } = caller;
    this.caller = caller;
    this.session = session;
    this.activeAt = deps.now;
    this.host = socket.remoteAddress ?? 'unknown';
    this.address = joinHostPort(this.host, socket.remotePort ?? 0);
    this.logins = new ConnectionLogins(deps.users, this.host);
    this.#addAccount = (kind, keyspace) => {
      const isAuthenticated =
        caller.isAuthenticated || kind === 'peers' || keyspace !== NO_KEYSPACE;
      const account = new Account(deps.memories[kind], { isAuthenticated, keyspace }, (reason) => {
        deps.onEvicted(this.host, reason);
        this.destroy();
      });
      this.#accounts[kind].set(keyspace, account);
      return account;
    };
    session.once('close', () => {
      for (const account of this.#allAccounts()) account.close();
      for (const release of this.#identities.values()) release();
      this.logins.close();
    });
  }

  /**
   * Counts the connection for an identity, whose revocation then closes it. Returns why it may not,
   * if the identity has too many connections.
   */
  actAs(identity: Identity): string | undefined {
    if (this.#identities.has(identity)) return undefined;
    const reason = identity.checkConnectionLimit(this);
    if (reason !== undefined) return reason;
    const close = (): void => {
      // The connection may have moved on to the user's next password. Streams end by themselves.
      const identities = this.#identities.keys();
      if (identities.some((each) => each.owner === identity.owner && !each.isRevoked)) return;
      this.retire();
    };
    this.#identities.set(identity, identity.addConnection(this, close));
    // Otherwise callers without credentials could get it closed because of its public calls.
    this.account('callers', NO_KEYSPACE).isAuthenticated = true;
    return undefined;
  }

  account(kind: keyof CallerMemories, keyspace: string): Account {
    return this.#accounts[kind].get(keyspace) ?? this.#addAccount(kind, keyspace);
  }

  pageTurnsOf({ keyspace }: ServedCall): PageTurns {
    this.#pageTurns ??= new Map<string, PageTurns>();
    return this.#pageTurns.getOrInsertComputed(keyspace, () => new PageTurns());
  }

  /** The memory that `retire` would free beyond that of any connection. */
  get excessBytes(): number {
    return this.#isRetired ? 0 : (this.caller.tlsBuffers?.excessBytes ?? 0);
  }

  /** Tells the caller to reconnect (GOAWAY), and gives its open calls some seconds to end. */
  retire(): void {
    this.#isRetired = true;
    this.session.close();
  }

  /** Finds the calls that wait for this caller, and cancels those that have waited too long. */
  checkProgress(now: number): void {
    for (const account of this.#allAccounts()) account.isStalled = false;
    for (const call of this.calls.items()) call.checkProgress(now);
    // A stream that needs no credentials, such as a health watch, would keep the connection open.
    if (this.#isRetired && now >= (this.#destroyAt ??= now + RETIRED_GRACE_MS)) this.destroy();
  }

  /** The session alone would wait to flush its socket, which a caller that does not read prevents. */
  destroy(): void {
    this.session.destroy();
    this.caller.socket.destroy();
  }

  /**
   * The default flow-control window would limit replication to 64 KiB per round trip. Other
   * connections keep it, because it bounds the memory of a paused stream.
   */
  widenWindow(): void {
    if (this.#isWidened || this.session.destroyed) return;
    this.#isWidened = true;
    this.session.settings({ initialWindowSize: PEER_WINDOW_BYTES });
    this.session.setLocalWindowSize(PEER_WINDOW_BYTES);
  }

  #allAccounts(): Account[] {
    return [...this.#accounts.callers.values(), ...this.#accounts.peers.values()];
  }
}
