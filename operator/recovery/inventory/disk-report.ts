import type { GetReplicaResponse } from '../../../proto/gen/raft/v1/cli.ts';
import { ordinalOfPeer, type ClusterName } from '../../api/names.ts';
import type { DiskReport, ObservedReset } from './inventory.ts';

const SERVING = new Set(['LEADER', 'FOLLOWER', 'CANDIDATE', 'TRANSFERRING']);
const PHASES: readonly ObservedReset['phase'][] = ['PREPARED', 'COMMITTED', 'CLOSED'];

/** Converts a GetReplica response to a disk report, with peers as ordinals of this cluster. */
export function diskReport(cluster: ClusterName, replica: GetReplicaResponse): DiskReport {
  const { lastLog, snapshot, stateHash, state } = replica;
  const none = { term: 0, index: 0 };
  return {
    incarnation: replica.incarnation,
    clusterId: replica.clusterId,
    lineage: replica.lineage,
    joined: replica.joined,
    supersededBy: replica.supersededBy,
    term: replica.term,
    lastLog: lastLog ?? none,
    snapshot: snapshot ?? none,
    commitIndex: replica.committedIndex,
    voters: ordinals(cluster, replica.peers),
    outgoing: ordinals(cluster, replica.outgoingPeers),
    configurationIndex: replica.configurationIndex,
    reset: observedReset(replica),
    corruption: replica.corruption,
    verified: replica.verified,
    // A prepared member serves no clients, whatever its Raft state.
    serving: SERVING.has(state) && replica.reset?.phase !== 'PREPARED',
    stateHash: stateHash === '' ? undefined : { hash: stateHash, index: replica.knownAppliedIndex },
  };
}

function observedReset({ reset }: GetReplicaResponse): ObservedReset | undefined {
  const phase = PHASES.find((one) => one === reset?.phase);
  return reset === undefined || phase === undefined ? undefined : { ...reset, phase };
}

function ordinals(cluster: ClusterName, peers: readonly string[]): readonly number[] {
  return peers.flatMap((peer) => ordinalOfPeer(cluster, peer) ?? []);
}
