import type { PeerId } from '../../proto/model/ids.ts';

/** Selects the member of a group that receives operations. */
export type ServerFinder = {
  /** Kind of server to find, for use in error messages. */
  readonly target: 'leader' | 'member';
  /** The last error from a leader query, for use in timeout messages. */
  readonly lastError: string;
  /** The last lineage mismatch since a server was found, or an empty string. */
  readonly mismatch: string;
  /** Milliseconds since the member list was last requested. */
  readonly membersAgeMs: number;
  /**
   * Resolves with a member that appears usable. Rejects only when `signal` aborts.
   *
   * @param options.selfReportedOnly - accept only a leader that reports itself.
   */
  find(options: {
    readonly signal: AbortSignal;
    readonly selfReportedOnly?: boolean;
  }): Promise<PeerId>;
  /** Records that operations go to this peer. Returns false if it is no longer a member. */
  choose(peer: PeerId): boolean;
  /** Records that this peer failed to serve operations. */
  suspect(peer: PeerId): void;
  /** Returns the peer that a redirect names, if the redirect may be followed. */
  trusted(leader: string, namedBy: PeerId): Promise<PeerId | undefined>;
  /** Fetches the member list from `peer`. Returns false if the call fails. */
  refreshMembers(peer: PeerId): Promise<boolean>;
};
