// Members elect a leader without the operator, so a stale status can report an outage that is over.
import { conditionOf } from '../../api/conditions/condition.ts';
import { podName } from '../../api/names.ts';
import { leaderOf } from './member-summary.ts';
import type { ClusterObservation } from './observe-cluster.ts';

/** Returns advice against a recovery if a member leads although a stale status has no leader. */
export function regainedLeaderAdvice(observation: ClusterObservation): string | undefined {
  const { cluster, name, stale, pages } = observation;
  if (stale === undefined || pages.read.size === 0) return undefined;
  if (conditionOf(cluster.status, 'Available')?.reason !== 'NoLeader') return undefined;
  const leader = leaderOf(observation);
  if (leader === undefined) return undefined;
  return (
    `${podName(name, leader.ordinal)} now reports that it is the leader, so the outage may be over: ` +
    'check the operator, and approve no recovery until it has updated the status'
  );
}
