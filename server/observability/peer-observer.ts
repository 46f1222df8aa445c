import { Client, type ChannelCredentials } from '@grpc/grpc-js';
import { MonitoringServiceService } from '../../proto/gen/atomic/v1/monitoring.ts';
import { CliServiceService, type GetStatusResponse } from '../../proto/gen/raft/v1/cli.ts';
import { ChannelPool, MEMBER_QUERY_OPTIONS } from '../../proto/grpc/channel-pool.ts';
import { unaryCall } from '../../proto/grpc/unary-call.ts';
import type { MemberResponse } from '../ports/http/cluster-view.ts';
import type { MemberStatusView } from '../ports/http/view.ts';
import { peerAddress, type PeerId } from '../raft/index.ts';
import { metadataWith, type SharedSecret } from '../raft/transport/shared-secret.ts';
import { messageOf } from '../../proto/model/error.ts';

/** A member that takes longer to respond is shown as unreachable. */
const RESPONSE_TIMEOUT_MS = 1_000;

/**
 * Queries the status of other members, so that one server's status page can show the whole group.
 */
export class PeerObserver {
  readonly #clients: ChannelPool<Client>;
  readonly #secret: SharedSecret | undefined;

  constructor(auth: {
    readonly secret: SharedSecret | undefined;
    readonly credentials: ChannelCredentials;
  }) {
    this.#secret = auth.secret;
    this.#clients = new ChannelPool(
      auth.credentials,
      MEMBER_QUERY_OPTIONS,
      (...args) => new Client(...args),
    );
  }

  async query(group: string, peer: PeerId, samplesMax: number): Promise<MemberResponse> {
    const options = { metadata: metadataWith(this.#secret), timeoutMs: RESPONSE_TIMEOUT_MS };
    const client = this.#clients.to(peerAddress(peer));
    try {
      const request = { groupId: group, peerId: peer, linearizable: false };
      const status = await unaryCall(client, CliServiceService.getStatus, request, options);
      const { getActivity } = MonitoringServiceService;
      const activity = await unaryCall(client, getActivity, { group, samplesMax }, options).catch(
        () => undefined,
      );
      return { status: statusFrom(status), activity };
    } catch (error) {
      return { error: messageOf(error) };
    }
  }

  close(): void {
    this.#clients[Symbol.dispose]();
  }
}

/** Converts a GetStatus response for the status page. */
export function statusFrom(status: GetStatusResponse): MemberStatusView {
  return {
    state: status.state.toLowerCase(),
    leader: status.leaderId === '' ? null : status.leaderId,
    term: status.term,
    readonly: status.readonly,
    joined: status.joined,
    committedIndex: status.committedIndex,
    appliedIndex: status.knownAppliedIndex,
    firstIndex: status.firstIndex,
    lastIndex: status.lastIndex,
    diskIndex: status.diskIndex,
    snapshotIndex: status.snapshotIndex,
    problems: status.problems,
    unavailableVoters: status.unavailableVoters,
  };
}
