import { MonitoringServiceService } from '../../proto/gen/atomic/v1/monitoring.ts';
import { CliServiceService } from '../../proto/gen/raft/v1/cli.ts';
import type { MemberResponse } from '../ports/http/cluster-view.ts';
import type { PeerId } from '../raft/index.ts';
import { messageOf } from '../../common/model/error.ts';
import type { MemberChannels } from '../raft/transport/member-channels.ts';
import { asMember } from '../../common/grpc/unary-call.ts';

/** A member that takes longer to respond is shown as unreachable. */
const TIMEOUT_MS = 1_000;

/** Queries another member's status, so that one server's status page can show the whole group. */
export async function observePeer(
  members: MemberChannels,
  group: string,
  peer: PeerId,
  samplesMax: number,
): Promise<MemberResponse> {
  try {
    const request = { groupId: group, peerId: peer, linearizable: false };
    const status = await members.call(
      peer,
      asMember(CliServiceService.getStatus),
      request,
      TIMEOUT_MS,
    );
    const activity = await members
      .call(peer, asMember(MonitoringServiceService.getActivity), { group, samplesMax }, TIMEOUT_MS)
      .catch(() => undefined);
    return { status, activity };
  } catch (error) {
    return { error: messageOf(error) };
  }
}
