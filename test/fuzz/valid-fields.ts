import type { GetReplicaResponse } from '../../proto/gen/raft/v1/cli.ts';
import { positionText } from '../../common/model/commit-position.ts';
import { afterPlan } from '../../common/model/lineage-path.ts';
import { peerAddress, toPeerId } from '../../common/model/peer-id.ts';
import { BATCHES } from './sample-operations.ts';

/** The value of a scalar field. Undefined omits the field. */
export type Scalar = string | bigint | Uint8Array | undefined;

/**
 * Values that a server accepts, by `MESSAGE.FIELD`, field name or metadata key. A request needs
 * them to pass the first checks of its handler. Fields without an entry are valid if omitted.
 */
export type ValidFields = Readonly<Record<string, readonly Scalar[]>>;

const PLAN_HASH = '0123456789abcdef';
/** No server listens on this port. */
const ABSENT_PEER = '127.0.0.1:1:0:0';

/** Returns the valid values for a server in the state `replica`. */
export function validFields(replica: GetReplicaResponse): ValidFields {
  const { peerId: peer, lineage, clusterId, incarnation } = replica;
  const { term, index } = replica.lastLog ?? { term: 0, index: 0 };
  const position = positionText({ lineage, term, index });
  const members = [peer, ABSENT_PEER, ...replica.peers, ...replica.learners];
  const changes = ['AddPeer', 'RemovePeer', 'AddLearner', 'RemoveLearner', 'PromoteLearner'];
  return {
    ...Object.fromEntries(changes.map((name) => [`${name}Request.peer_id`, members.slice(1)])),
    'atomic-group': ['Atomic'],
    'atomic-lineage': [lineage],
    'atomic-cluster-id': [clusterId],
    'atomic-position': [position],
    'atomic-relay-to': members.map((member) => peerAddress(toPeerId(member))),
    'atomic-auth': [''],
    'grpc-timeout': ['1n', '20S', '99999999H'],
    group: ['Atomic'],
    group_id: ['Atomic'],
    peer: [peer],
    peer_id: [peer],
    leader_id: [peer],
    new_peers: [peer],
    cluster_id: [clusterId],
    lineage: [lineage],
    position: [position, undefined],
    id: [7n, undefined],
    name: ['stock', undefined],
    delta: [1n],
    value: [1n],
    expected_value: [1n],
    new_value: [1n],
    seconds: [1n],
    page_token: ['1', undefined],
    operations: BATCHES.map(({ rows }) => rows.bytes),
    timeout_ms: [5_000n],
    bytes_max: [1n],
    service: ['', 'atomic.v1.AtomicService'],
    file_by_filename: ['atomic/v1/atomic.proto'],
    file_containing_symbol: ['atomic.v1.AtomicService.Add'],
    old_incarnation: [incarnation],
    expected_incarnation: [incarnation],
    expected_lineage: [lineage],
    plan_hash: [PLAN_HASH],
    'LockRequest.name': ['lock'],
    'LockRequest.token': ['holder', 'waiter'],
    'UnlockRequest.token': ['holder', 'waiter'],
    'Lock.name': ['lock'],
    'Lock.token': ['holder', 'waiter'],
    'Lock.ttl_ms': [50n],
    'Lock.wait_ms': [20n, undefined],
    'Lock.permits': [1n, 2n],
    'BootstrapRequest.cluster_id': ['fuzz'],
    'PrepareResetRequest.lineage': [afterPlan(lineage, PLAN_HASH)],
    'PrepareResetRequest.term': [BigInt(replica.term) + 1n],
    'ReplicaLogId.term': [BigInt(term)],
    'ReplicaLogId.index': [BigInt(index)],
    // Peers are trusted, so Raft messages come from a non-member and from another lineage.
    'PeerBatch.from': [ABSENT_PEER],
    'PeerBatch.from_incarnation': ['other'],
    'PeerBatch.to': [peer],
    'PeerBatch.to_incarnation': ['other'],
    'PeerBatch.lineage': ['other'],
    'HelloNode.peer': [ABSENT_PEER],
    'HelloNode.incarnation': ['other'],
    'Hello.format_version_max': [9n],
    'Rejection.lineage': ['other'],
  };
}
