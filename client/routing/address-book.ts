import type { GetLeaderResponse } from '../../proto/gen/raft/v1/cli.ts';
import type { PeerId } from '../../common/model/ids.ts';
import { percentEncoded } from '../../common/model/lineage-path.ts';
import { parsePeerId, peerAddress } from '../../common/model/peer-id.ts';
import type { ReportedOrigin } from '../../common/grpc/call-metadata.ts';

/**
 * The addresses that a client may use: those that it was given, and those that the members
 * advertise. From the client's network, an advertised address such as 127.0.0.1 may lead to another
 * group. That group can even have the same lineage, which is derived from the first members'
 * addresses, so only the incarnation identifies a member.
 */
export class AddressBook {
  readonly #given: ReadonlySet<string>;
  readonly #usesAdvertised: boolean;
  /** Percent-encoded incarnation by address. Empty if the reporting server did not send it. */
  #advertised = new Map<string, string>();
  #lastRedirect: string | undefined;

  constructor(given: Iterable<PeerId>, { direct }: { readonly direct: boolean }) {
    this.#given = new Set(Array.from(given, (peer) => peerAddress(peer)));
    this.#usesAdvertised = direct;
  }

  /** Returns the addresses that are worth a query, the given ones first. */
  candidates(): string[] {
    if (!this.#usesAdvertised) return [...this.#given];
    const advertised = [...this.#advertised.keys()].filter((address) => this.#isUsable(address));
    return [...new Set([...this.#given, ...advertised])];
  }

  isGiven(address: string): boolean {
    return this.#given.has(address);
  }

  /** Returns whether the client knows the address only from a server. */
  isOnlyAdvertised(address: string): boolean {
    return this.#advertised.has(address) && !this.#given.has(address);
  }

  /** Returns whether `address` is only advertised, and by a group of one member. */
  isSoleAdvertised(address: string): boolean {
    return this.#advertised.size === 1 && this.isOnlyAdvertised(address);
  }

  /**
   * Replaces the advertised addresses with those that a verified member reported. Returns whether
   * the group seems to have been created again: the same addresses now hold only other disks.
   */
  update({ members, incarnations }: Omit<GetLeaderResponse, 'leaderId'>): boolean {
    if (members.length === 0) return false;
    const previous = this.#advertised;
    this.#advertised = new Map();
    for (const [index, member] of members.entries()) {
      const address = addressOf(member);
      const incarnation = percentEncoded(incarnations[index] ?? '');
      if (address !== undefined) this.#advertised.set(address, incarnation);
    }
    const comparable = [...this.#advertised].filter(
      ([address, incarnation]) => incarnation !== '' && (previous.get(address) ?? '') !== '',
    );
    const isKept = comparable.some(([address, one]) => previous.get(address) === one);
    return comparable.length > 0 && !isKept;
  }

  /** Records that a server will not serve calls and has named the leader at `address`. */
  redirect(address: string): void {
    this.#lastRedirect = address;
  }

  /** Returns whether the server that responded at an advertised address is the expected member. */
  identifies(address: string, { incarnation, superseded }: ReportedOrigin): boolean {
    const expected = this.#advertised.get(address);
    return expected === '' || expected === incarnation || expected === superseded;
  }

  /**
   * A member without a known incarnation is used only if the client evidently shares the members'
   * view of the network, or if a redirect leaves no alternative.
   */
  #isUsable(address: string): boolean {
    if (this.#advertised.get(address) !== '' || address === this.#lastRedirect) return true;
    return [...this.#given].some((given) => this.#advertised.has(given));
  }
}

/** Returns the `host:port` of a peer ID from a server, or undefined if it is malformed. */
export function addressOf(peerId: string): string | undefined {
  const parsed = parsePeerId(peerId);
  return parsed.ok ? peerAddress(parsed.peer) : undefined;
}
