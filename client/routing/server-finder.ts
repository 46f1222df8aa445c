import type { PeerId } from '../../proto/model/ids.ts';

/** Says which member of a group operations go to. */
export type ServerFinder = {
  /** What it looks for, for people. */
  readonly wanted: 'leader' | 'member';
  /** What a member last said instead, for the error of those who wait. */
  readonly lastAnswer: string;
  /** Why a member that answered was passed over, if none was found since. */
  readonly objection: string;
  /** Milliseconds since a member was last asked for the members. */
  readonly membersAgeMs: number;
  /**
   * Resolves with a member that seems fit; rejects only when `signal` fires.
   *
   * @param options.ownWordOnly - believe nothing about a member but what it says itself.
   */
  find(options: { readonly signal: AbortSignal; readonly ownWordOnly?: boolean }): Promise<PeerId>;
  /** Notes that operations go to this peer; false if it is no member any more. */
  choose(peer: PeerId): boolean;
  /** Notes that this peer did not do what it was wanted for. */
  suspect(peer: PeerId): void;
  /** The peer that a redirect named, if operations may follow it there. */
  trusted(leader: string, namedBy: PeerId): Promise<PeerId | undefined>;
  /** Learns the present members from `peer`; false if it did not tell. */
  refreshMembers(peer: PeerId): Promise<boolean>;
};
