// Checks why the operator finds no leader, and what a recovery waits for.
import type { RecoveryState } from '../../api/atomic-cluster-recovery.ts';
import { conditionOf } from '../../api/conditions/condition.ts';
import type { ClusterProblemKind } from '../../api/conditions/problem-kinds.ts';
import { recordedProblem } from '../../api/conditions/recorded-problems.ts';
import { durationMs } from '../../api/fields/duration.ts';
import {
  isMajorityReady,
  mayDenyIngress,
  unreachableText,
} from '../../observation/group/reachability.ts';
import type { Observed, RecoveryView } from '../../observation/observed.ts';
import { explained, finding, type Finding } from './finding.ts';

/** How long the members may take to start and to respond after hibernation. */
const WAKING_MS = 120_000;
/** A server that has just started does not respond either. */
const SILENCE_MS = 15_000;

/** The problem in each state of a recovery. A finished one is none. */
const DURING: Readonly<Record<RecoveryState, ClusterProblemKind | undefined>> = {
  Detected: 'RecoveryRunning',
  Inventory: 'RecoveryRunning',
  Stale: 'RecoveryRunning',
  Incomplete: 'RecoveryIncomplete',
  Planned: 'RecoveryPlanReady',
  Approved: 'RecoveryRunning',
  Fencing: 'RecoveryRunning',
  SafetyCopy: 'RecoveryRunning',
  Resetting: 'RecoveryRunning',
  Verifying: 'RecoveryRunning',
  ReadOnly: 'RecoveryReadOnly',
  Reopened: 'RecoveryRunning',
  Rejoining: 'RecoveryRunning',
  Completed: undefined,
  Aborted: undefined,
  RolledBack: undefined,
  Failed: undefined,
  Unknown: undefined,
};

export function recovery({ recovery: view }: Observed): readonly Finding[] {
  const kind = view && DURING[view.state];
  return view && kind ? [finding(kind, recoveryText(view), { subject: view.name })] : [];
}

export function recoveryText({ name, state, message }: RecoveryView): string {
  return `${name} is ${state}: ${message}`;
}

/** Without a lineage, only the planner knows whether the cluster is still being created. */
export function lostQuorum(observed: Observed): readonly Finding[] {
  const { spec, status } = observed;
  const loss = spec.hibernate || status.lineage === undefined ? undefined : majorityLoss(observed);
  return loss === undefined ? [] : [loss];
}

/** Finds that a group which has existed has been without a majority for the grace period. */
export function majorityLoss(observed: Observed): Finding | undefined {
  const { group, status, recovery: view } = observed;
  if (group !== undefined || isMajorityReady(observed)) return undefined;
  // A restarted operator has forgotten for how long the leader has been missing.
  if (!isPastGrace(observed) && recordedProblem(status, 'QuorumLost') === undefined)
    return undefined;
  const ended = view === undefined || DURING[view.state] ? '' : `; ${recoveryText(view)}`;
  return finding(
    'QuorumLost',
    'a majority of the members has been unavailable for longer than the grace period, so the ' +
      `cluster cannot serve. The operator takes no destructive action${ended}`,
  );
}

/** Finds why pods that run do not respond. */
export function silence(observed: Observed): readonly Finding[] {
  if (isWaking(observed)) return [finding('Waking', 'the members are starting after hibernation')];
  const { status, facts } = observed;
  const unreachable = unreachableText(observed);
  if (unreachable !== undefined) {
    const isReported = conditionOf(status, 'Stalled')?.reason === 'MembersUnreachable';
    const isEarly = !isPastGrace(observed) && !isReported;
    return [explained('MembersUnreachable', unreachable, { isEarly })];
  }
  const isSilent = (facts.get('silent')?.heldMs ?? 0) >= SILENCE_MS && mayDenyIngress(observed);
  return isSilent ? [finding('MembersSilent', 'no pod responds')] : [];
}

function isWaking({ spec, group, status, now }: Observed): boolean {
  if (spec.hibernate || group !== undefined) return false;
  const since = recordedProblem(status, 'Waking')?.since;
  return since === undefined
    ? conditionOf(status, 'Available')?.reason === 'Hibernated'
    : Date.parse(now) - Date.parse(since) < WAKING_MS;
}

function isPastGrace({ spec, facts }: Observed): boolean {
  const graceMs = durationMs(spec.disasterRecovery.quorumLossGracePeriod);
  return (facts.get('noLeader')?.heldMs ?? -1) >= graceMs;
}
