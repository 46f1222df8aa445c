/**
 * Shows that a member still followed the leader of `term` after a call began, as its response to a
 * heartbeat would. It holds only for the calls that it was sent with. See docs/design/raft.md#reads.
 */
export type FollowerEvidence = {
  readonly peer: string;
  readonly incarnation: string;
  readonly term: number;
};
