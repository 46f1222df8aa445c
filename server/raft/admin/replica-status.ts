import type { GetReplicaResponse } from '../../../proto/gen/raft/v1/cli.ts';
import type { NodeStatus, ResetStatus } from '../node/node-status.ts';

/** A hash of the state machine and the applied index that it corresponds to. */
export type StateHashAt = { readonly hash: bigint; readonly index: number };

/** Converts a node's status to a GetReplica response. */
export function replicaToWire(
  status: NodeStatus,
  facts: {
    readonly version: string;
    readonly corruption: string;
    readonly verified: boolean;
    readonly stateHash: StateHashAt | undefined;
  },
): GetReplicaResponse {
  const { identity, configuration } = status;
  const { voters, outgoing, learners } = configuration.configuration;
  const { stateHash, ...about } = facts;
  return {
    ...about,
    peerId: status.peer,
    state: status.state.toUpperCase(),
    clusterId: identity.clusterId,
    incarnation: identity.incarnation,
    lineage: identity.lineage ?? '',
    joined: identity.joined,
    supersededBy: identity.supersededBy ?? '',
    term: status.term,
    votedFor: status.votedFor ?? '',
    lastLog: { term: status.lastTerm, index: status.lastIndex },
    snapshot: { term: status.snapshotTerm, index: status.snapshotIndex },
    committedIndex: status.committedIndex,
    knownAppliedIndex: stateHash?.index ?? status.knownAppliedIndex,
    peers: [...voters],
    outgoingPeers: [...(outgoing ?? [])],
    learners: [...learners],
    configurationIndex: configuration.index,
    fence: configuration.fence,
    problems: [...status.problems],
    reset: identity.reset && { ...identity.reset, phase: PHASES[identity.reset.phase] },
    stateHash: stateHash === undefined ? '' : stateHash.hash.toString(16),
  };
}

/** A reset that the next start will undo is still reported as closed. */
const PHASES: Readonly<Record<ResetStatus['phase'], string>> = {
  prepared: 'PREPARED',
  committed: 'COMMITTED',
  closed: 'CLOSED',
  undoing: 'CLOSED',
};
