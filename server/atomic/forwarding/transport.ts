import { continues, type Origin, type PeerId } from '../../raft/index.ts';
import { notProposed, type Failure } from '../../../proto/counters/failure.ts';
import type { Call, CounterService } from '../../../proto/counters/service.ts';

/** The calls that a member forwards. The leader's local service implements them. */
export type LeaderService = CounterService;

/**
 * A connection to another member's local service. Each call completes at most once, or never if the
 * connection is silently lost. A call that may have been delivered must not fail as `notProposed`
 * unless the other member said so, and no call may be delivered twice.
 */
export type LeaderLink = LeaderService & {
  /** Succeeds with the other member's commit position, without using its disk or a quorum. */
  ping(call: Call<void>): void;
  /** Releases the connection. The router ignores the results of calls that are still open. */
  close(): void;
};

/** Connects a router to other members. */
export type ForwardingTransport = {
  /** Returns immediately. The receiver must check `origin` with `checkForwarder` for each call. */
  connect(leader: PeerId, origin: Origin): LeaderLink;
};

/**
 * Returns a failure unless both members are in the same lineage. The forwarder has checked its
 * callers against its own lineage, and session IDs are valid only within one lineage.
 */
export function checkForwarder(own: Origin, forwarder: Origin): Failure | undefined {
  if (own.lineage === forwarder.lineage && continues(own, forwarder)) return undefined;
  return notProposed({
    code: 'unavailable',
    reason: 'ESTALE',
    message:
      `the leader belongs to lineage ${own.lineage || 'none'} of cluster ` +
      `${own.clusterId || 'none'}, and the forwarding member to lineage ` +
      `${forwarder.lineage || 'none'} of cluster ${forwarder.clusterId || 'none'}`,
  });
}
