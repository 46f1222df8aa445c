// Chooses how an administrative call reaches a member. Behind a port mapping or a forwarded port, the
// address in a member's peer ID can lead to another group, so only the caller's addresses are trusted.
import { Metadata, type ServiceError } from '@grpc/grpc-js';
import { reportedOrigin, type ReportedOrigin } from '../../common/grpc/call-metadata.ts';
import { rootOf } from '../../common/model/lineage-path.ts';
import { RAFT_ERROR_NUMBERS } from '../../common/model/rejection.ts';
import type { ConnectionPool } from '../connection/connection-pool.ts';
import { noConnectionText } from '../errors/failure.ts';
import { MembershipError } from '../errors/membership-error.ts';
import type { AddressBook } from '../routing/address-book.ts';

/** The address to call, and the member to which it must relay the call, if any. */
export type Route = { readonly address: string; readonly relayTo?: string };

type MemberRoutesOptions = {
  readonly group: string;
  readonly pool: ConnectionPool;
  readonly addresses: AddressBook;
  /** Timeout in milliseconds of the query that identifies a server. */
  readonly timeoutMs: number;
};

type Identity = ReportedOrigin & { readonly address: string; readonly error: ServiceError | null };

/** A member that takes longer to connect is called through another one. */
const CONNECT_TIMEOUT_MS = 1_000;

/** Sends calls only to the group at the given addresses. Without any, it trusts every address. */
export class MemberRoutes {
  readonly #options: MemberRoutesOptions;

  constructor(options: MemberRoutesOptions) {
    this.#options = options;
  }

  /**
   * Calls `send` with a route to the server whose peer ID has `address`: directly if that is known to
   * lead to it, and otherwise through a given server.
   *
   * @param isHarmless the call cannot change another group, as with a read.
   * @throws MembershipError EHOSTDOWN if there is no such route, and what `send` throws.
   */
  async call<T>(
    address: string,
    isHarmless: boolean,
    send: (route: Route) => Promise<T>,
  ): Promise<T> {
    const { pool, addresses } = this.#options;
    pool.dropIfFailed(address);
    const others = addresses.given().filter((other) => other !== address);
    if (others.length === 0 || (await this.#leadsToMember(address))) return send({ address });

    let isMember = addresses.isAdvertised(address);
    const relays: Identity[] = [];
    for await (const relay of this.#relaysAmong(others)) {
      relays.push(relay);
      try {
        return await send({ address: relay.address, relayTo: address });
      } catch (error) {
        if (!isNotRelayed(error)) throw error;
        isMember ||= error.code === 'EHOSTDOWN';
      }
    }
    // The member may only be slow to connect, and otherwise the direct error names the cause.
    if (addresses.isGiven(address)) return send({ address });
    const found = await this.#identify(address);
    const isAccepted = isMember
      ? this.#isMember(found)
      : acceptsOutsider(found, relays, isHarmless);
    if (!isAccepted) throw unidentified(found, this.#options);
    return send({ address });
  }

  async #leadsToMember(address: string): Promise<boolean> {
    const { pool, addresses } = this.#options;
    const isGiven = addresses.isGiven(address);
    if (!isGiven && !addresses.hasIncarnation(address)) return false;
    if (!(await pool.reachable(address, CONNECT_TIMEOUT_MS))) return false;
    return isGiven || this.#isMember(await this.#identify(address));
  }

  #isMember(found: Identity): boolean {
    const { addresses } = this.#options;
    return addresses.hasIncarnation(found.address) && addresses.identifies(found.address, found);
  }

  /**
   * Yields the servers that can relay a call, the fastest first. A server that only offers its corrupt
   * disk for inspection reports no incarnation, and would execute the call itself.
   */
  async *#relaysAmong(addresses: readonly string[]): AsyncGenerator<Identity> {
    const { pool } = this.#options;
    const attempt = async (address: string) => {
      pool.dropIfFailed(address);
      const isReachable = await pool.reachable(address, CONNECT_TIMEOUT_MS);
      return { address, found: isReachable ? await this.#identify(address) : undefined };
    };
    const attempts = new Map(addresses.map((address) => [address, attempt(address)]));
    while (attempts.size > 0) {
      const { address, found } = await Promise.race(attempts.values());
      attempts.delete(address);
      if (found !== undefined && (found.incarnation !== '' || found.superseded !== '')) yield found;
    }
  }

  /** Asks a server who it is. That needs no leader, and the query has no credentials. */
  #identify(address: string): Promise<Identity> {
    const { group, pool, timeoutMs } = this.#options;
    return new Promise((resolve) => {
      let headers = new Metadata();
      const options = { deadline: Date.now() + timeoutMs };
      const call = pool
        .to(address)
        .cli.getLeader({ groupId: group }, new Metadata(), options, (error) => {
          resolve({ ...reportedOrigin(headers), address, error });
        });
      call.on('metadata', (metadata: Metadata) => {
        headers = metadata;
      });
    });
  }
}

/**
 * A server outside the group gets a change only if it is empty. It gets a harmless call unless it
 * evidently belongs to another group: it may have been removed, or the given servers may be down.
 */
function acceptsOutsider(
  found: Identity,
  given: readonly Identity[],
  isHarmless: boolean,
): boolean {
  if (found.lineage === '') return isHarmless || found.incarnation !== '';
  const joined = given.filter(({ lineage }) => lineage !== '');
  const isRelated = ({ clusterId, lineage }: Identity): boolean =>
    clusterId === found.clusterId && rootOf(lineage) === rootOf(found.lineage);
  return isHarmless && (joined.length === 0 || joined.some(isRelated));
}

function unidentified(
  { address, error }: Identity,
  { addresses, pool }: MemberRoutesOptions,
): MembershipError {
  const given = addresses.given();
  const cause =
    (error === null ? undefined : noConnectionText(error, pool.usesTls)) ??
    ` does not respond or leads to another server: it cannot be identified as a member of the group at ` +
      `${given.join(',')}, so nothing was sent; to call it without this check, pass --conf=${address}`;
  const details = { number: RAFT_ERROR_NUMBERS.EHOSTDOWN, outcome: 'notProposed' } as const;
  return new MembershipError('EHOSTDOWN', `${address}${cause}`, details);
}

/** Whether the relaying server does not know (ENOENT) or cannot reach (EHOSTDOWN) the target. */
function isNotRelayed(error: unknown): error is MembershipError {
  if (!(error instanceof MembershipError) || error.outcome === 'unknown') return false;
  return error.code === 'ENOENT' || error.code === 'EHOSTDOWN';
}
