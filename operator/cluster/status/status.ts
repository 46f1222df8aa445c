import { resetsOf, shortLineage } from '../../../common/model/lineage-path.ts';
import type { AtomicClusterStatus, MemberState } from '../../api/cluster/cluster-status.ts';
import { podName, selectorLabels } from '../../api/names.ts';
import type { Operation, Outcome } from '../plan/action.ts';
import { moveAttemptsOf } from '../plan/move.ts';
import { reachedSize } from '../../observation/pods/claim-state.ts';
import type { ConditionState } from '../../api/conditions/condition-state.ts';
import { diagnose, diagnoseApplied } from '../diagnose/diagnose.ts';
import { explained, type Finding } from '../diagnose/finding.ts';
import { competingOperators } from '../diagnose/group.ts';
import { hasEmptiedDisk, lastTermination, memberProblem } from '../diagnose/members.ts';
import { hasCreatedMonitor, recordedProblems } from '../../api/conditions/recorded-problems.ts';
import { summaryOf } from './conditions.ts';
import { problemList } from './problem-list.ts';
import { restoreStatusOf } from './restore-state.ts';
import { historyConflictOf, openConflict } from '../../observation/group/history-conflict.ts';
import { isInConflict } from '../../observation/group/problems.ts';
import { clusterIdOf, lineageOf } from '../../observation/group/lineage.ts';
import {
  hasEditedImage,
  isRetryRequested,
  strategyText,
} from '../../observation/template/template-state.ts';
import type { GroupView, Observed, PodView } from '../../observation/observed.ts';
import {
  faultTolerance,
  hasLostDisk,
  learnerOf,
  participating,
  podOf,
  recordedVoters,
  voterOf,
} from '../../observation/group/membership.ts';

const WATERMARK_INTERVAL_MS = 30_000;

/** The status without the conditions' transition times, which depend on the previous status. */
export type ComputedStatus = Omit<AtomicClusterStatus, 'conditions'> & {
  readonly conditions: readonly ConditionState[];
};

/**
 * Computes the status of a cluster. It changes only when something happens; values that change
 * constantly, such as indexes, are exported as metrics instead.
 */
export function statusOf(
  raw: Observed,
  outcome: Outcome,
  diagnosed: readonly Finding[] = diagnose(raw),
): ComputedStatus {
  const observed = withoutStoppedVoters(raw);
  const problems = [...diagnosed, ...problemsMet(outcome, diagnosed), ...diagnoseApplied(observed)];
  const { name, status, group, pods } = observed;
  const clusterID = clusterIdOf(observed);
  const backup = observed.backup === undefined ? status.backup : observed.backup.summary;
  return {
    observedGeneration: observed.generation,
    ...(clusterID !== undefined && { clusterID }),
    ...lineageStatus(observed),
    replicas: pods.length,
    readyReplicas: group === undefined ? 0 : participating(group).length,
    updatedReplicas: updatedPods(observed),
    ...groupStatus(observed),
    ...placementStatus(observed, outcome),
    ...releaseOf(observed),
    ...tlsOf(observed),
    selector: Object.entries(selectorLabels(name))
      .map(([label, value]) => `${label}=${value}`)
      .join(','),
    ...historyOf(observed),
    ...usersOf(observed),
    ...(status.renewals !== undefined && { renewals: status.renewals }),
    ...(backup !== undefined && { backup }),
    ...(status.sequences !== undefined && { sequences: status.sequences }),
    ...revisionsOf(observed),
    members: membersOf(observed),
    ...operatorMemory(observed),
    ...verdictOf(observed, outcome, problems),
  };
}

/** Returns the problems that only planning or acting has shown. */
function problemsMet(
  { blockedBy, failures = [] }: Outcome,
  diagnosed: readonly Finding[],
): readonly Finding[] {
  const isNew = blockedBy !== undefined && !diagnosed.some(({ kind }) => kind === blockedBy.kind);
  return isNew ? [blockedBy, ...failures] : failures;
}

/** Returns the part of the status that follows from the problems. */
function verdictOf(
  observed: Observed,
  outcome: Outcome,
  problems: readonly Finding[],
): ComputedStatus {
  const { conditions, operation, progress, isStalled } = summaryOf(observed, outcome, problems);
  const restore = restoreStatusOf(observed, outcome, isStalled);
  const listed = [...problems, ...lostSecretsOfPause(observed)];
  return {
    ...(restore !== undefined && { restore }),
    ...operationOf(observed, operation),
    ...(progress !== undefined && { progress }),
    ...(listed.length > 0 && { problems: problemList(observed, listed) }),
    conditions,
  };
}

/**
 * Keeps the lost Secrets listed while the operator is paused and does not check them. Otherwise the
 * disruption budget, which follows the list, would allow an eviction when the pause ends.
 */
function lostSecretsOfPause({ spec, status }: Observed): readonly Finding[] {
  if (!spec.paused) return [];
  return recordedProblems(status)
    .filter(({ kind }) => kind === 'SecretLost')
    .map(({ message, subject }) =>
      explained('SecretLost', message, subject === undefined ? {} : { subject }),
    );
}

function releaseOf({
  status,
  group,
}: Observed): Pick<AtomicClusterStatus, 'version' | 'dataFormat' | 'defaultMemory'> {
  const dataFormat = group?.dataFormat ?? status.dataFormat;
  return {
    ...(dataFormat !== undefined && { dataFormat }),
    ...(status.version !== undefined && { version: status.version }),
    ...(status.defaultMemory !== undefined && { defaultMemory: status.defaultMemory }),
  };
}

function tlsOf({
  spec,
  status,
  certificate,
}: Observed): Pick<AtomicClusterStatus, 'tlsMode' | 'tlsValidUntil'> {
  const tlsValidUntil = spec.tls && certificate?.validUntil;
  return {
    ...(status.tlsMode !== undefined && { tlsMode: status.tlsMode }),
    ...(tlsValidUntil !== undefined && { tlsValidUntil }),
  };
}

function operatorMemory(
  observed: Observed,
): Pick<AtomicClusterStatus, 'operators' | 'hasServiceMonitor'> {
  const { spec, status, monitored } = observed;
  const operators = competingOperators(observed);
  // A paused operator neither checks nor deletes the ServiceMonitor.
  const hasServiceMonitor = spec.paused
    ? hasCreatedMonitor(status)
    : monitored?.reason === 'Created';
  return {
    ...(operators !== undefined && { operators: [...operators] }),
    ...(hasServiceMonitor && { hasServiceMonitor }),
  };
}

/** Returns whether every voter is healthy with the pod template of the spec. */
export function isRolledOut(observed: Observed): boolean {
  return hasSpecTemplate(observed) && isRevisionHealthy(observed);
}

function hasSpecTemplate(observed: Observed): boolean {
  const { statefulSet, templateHash, specRejection, templateWait } = observed;
  const isWithheld = (specRejection ?? templateWait) !== undefined || hasEditedImage(observed);
  return !isWithheld && statefulSet?.templateHash === templateHash;
}

/** The leader counts a member as participating for a few seconds after its server has stopped. */
function withoutStoppedVoters(observed: Observed): Observed {
  const { group } = observed;
  if (group === undefined) return observed;
  const voters = group.voters.map((voter) => {
    const pod = podOf(observed, voter.ordinal);
    const runs = pod !== undefined && (pod.ready || pod.report !== undefined);
    return runs ? voter : { ...voter, participating: false };
  });
  return { ...observed, group: { ...group, voters } };
}

function placementStatus(
  observed: Observed,
  outcome: Outcome,
): Pick<AtomicClusterStatus, 'nodes' | 'volumeSize' | 'moveAttempts'> {
  const nodes = observed.pods
    .toSorted((a, b) => a.ordinal - b.ordinal)
    .flatMap(({ ordinal, node }) =>
      node === undefined ? [] : `${podName(observed.name, ordinal)}=${node}`,
    );
  const volumeSize = reachedSize(observed);
  const moveAttempts = moveAttemptsOf(observed, outcome);
  return {
    ...(nodes.length > 0 && { nodes: nodes.join(',') }),
    ...(volumeSize !== undefined && { volumeSize }),
    ...(moveAttempts !== undefined && { moveAttempts }),
  };
}

function usersOf({ users: view, status }: Observed): Pick<AtomicClusterStatus, 'users'> {
  const users = view?.users ?? status.users;
  return users === undefined ? {} : { users: [...users] };
}

function updatedPods(observed: Observed): number {
  const { pods, statefulSet, hostSpreadDeferred } = observed;
  if (!hasSpecTemplate(observed) || hostSpreadDeferred === true) return 0;
  return pods.filter(({ revision }) => revision === statefulSet?.updateRevision).length;
}

function lineageStatus(observed: Observed): Pick<AtomicClusterStatus, 'lineage'> {
  const id = lineageOf(observed);
  if (id === undefined || id === '') return {};
  return { lineage: { id, shortID: shortLineage(id), sequence: resetsOf(id) } };
}

function groupStatus(observed: Observed): Partial<AtomicClusterStatus> {
  const { group, name, status } = observed;
  const recorded = status.configurationIndex;
  // Indexes of different lineages are not comparable.
  const isKept = recorded !== undefined && status.lineage?.id === lineageOf(observed);
  const kept = isKept ? { configurationIndex: recorded } : {};
  if (group === undefined) {
    // Report the last recorded size of the active group; the leader is unknown.
    const voters = recordedVoters(observed).length;
    return { ...(voters > 0 && { voters }), ...kept };
  }
  const voters = group.voters.length;
  return {
    voters,
    ...(group.leader !== undefined && { leader: podName(name, group.leader) }),
    term: group.term,
    faultTolerance: Math.max(0, faultTolerance(group)),
    ...(isActiveLineage(observed) ? { configurationIndex: group.configurationIndex } : kept),
  };
}

/**
 * Returns whether the observed group is in the cluster's active lineage. While a recovery can still
 * be rolled back, the status keeps the previous membership, which another plan would be based on.
 */
function isActiveLineage(observed: Observed): boolean {
  const { group } = observed;
  return group !== undefined && group.lineage === lineageOf(observed);
}

/** An open conflict freezes the watermark, and accepting the leader's history starts a new one. */
function historyOf(observed: Observed): Pick<AtomicClusterStatus, 'watermark' | 'historyConflict'> {
  const { status } = observed;
  const historyConflict = historyConflictOf(observed);
  if (historyConflict === undefined) return watermarkOf(observed, status.watermark);
  if (historyConflict.acceptedAt === undefined) {
    return { historyConflict, ...(status.watermark && { watermark: status.watermark }) };
  }
  const isJustAccepted = openConflict(observed) !== undefined;
  return {
    historyConflict,
    ...watermarkOf(observed, isJustAccepted ? undefined : status.watermark),
  };
}

/**
 * Returns the last known commit position, which bounds the loss in a disaster recovery. Each
 * lineage has its own indexes; a lineage that may still be rolled back is not recorded.
 */
function watermarkOf(
  { group, status, now }: Observed,
  watermark: AtomicClusterStatus['watermark'],
): Pick<AtomicClusterStatus, 'watermark'> {
  const kept = watermark === undefined ? {} : { watermark };
  if (group === undefined || group.lineage !== (status.lineage?.id ?? group.lineage)) return kept;
  const { commitIndex, lineage } = group;
  const next = watermarkAt(group, now);
  if (watermark?.lineage !== lineage) return { watermark: next };
  const ageMs = Date.parse(now) - Date.parse(watermark.observedAt);
  const isDue = commitIndex > watermark.commitIndex && ageMs >= WATERMARK_INTERVAL_MS;
  return isDue ? { watermark: next } : kept;
}

function watermarkAt(group: GroupView, now: string): NonNullable<AtomicClusterStatus['watermark']> {
  const { term, commitIndex, lineage, commitPosition: position } = group;
  const observedAt = `${now.slice(0, 19)}Z`;
  return { term, commitIndex, lineage, observedAt, ...(position !== undefined && { position }) };
}

function revisionsOf(observed: Observed): Partial<AtomicClusterStatus> {
  // The earlier release may be unable to read what the later one writes, so no rollback may find it.
  if (observed.skipsRelease === true) return {};
  const { status, statefulSet } = observed;
  const [lastGoodRevision, lastGoodTemplate] = isRevisionHealthy(observed)
    ? [
        statefulSet?.updateRevision,
        hasEditedImage(observed) ? undefined : statefulSet?.templateHash,
      ]
    : [status.lastGoodRevision, status.lastGoodTemplate];
  return {
    ...(lastGoodRevision !== undefined && { lastGoodRevision }),
    ...(lastGoodTemplate !== undefined && { lastGoodTemplate }),
    ...failureOf(observed),
  };
}

/** Forgetting that a template has failed makes the planner apply it again. */
function failureOf(observed: Observed): Partial<AtomicClusterStatus> {
  const { status, templateHash, group } = observed;
  const { failedTemplate, failedTemplateReason, failedStrategy = strategyText(observed) } = status;
  const isRetried =
    isRetryRequested(observed) && group?.voters.every((voter) => voter.participating) === true;
  // With an edited image, the desired template is the StatefulSet's, whatever the spec says.
  const isInSpec = failedTemplate === templateHash || hasEditedImage(observed);
  if (failedTemplate === undefined || !isInSpec || isRetried) return {};
  return { failedTemplate, failedTemplateReason, failedStrategy };
}

/** Returns whether every voter participates, is ready and runs the current revision. */
function isRevisionHealthy({ group, pods, statefulSet }: Observed): boolean {
  const revision = statefulSet?.updateRevision;
  if (group === undefined || revision === undefined) return false;
  return group.voters.every(
    ({ ordinal, participating }) =>
      participating &&
      pods.some((pod) => pod.ordinal === ordinal && pod.revision === revision && pod.ready),
  );
}

function membersOf(observed: Observed): MemberState[] {
  const voters = observed.group?.voters.map(({ ordinal }) => ordinal) ?? [];
  const before = isActiveLineage(observed) ? [] : recordedVoters(observed);
  const pods = observed.pods.map(({ ordinal }) => ordinal);
  const ordinals = new Set([...voters, ...before, ...pods]);
  return [...ordinals].sort((a, b) => a - b).map((ordinal) => memberOf(observed, ordinal));
}

function memberOf(observed: Observed, ordinal: number): MemberState {
  const pod = observed.pods.find((one) => one.ordinal === ordinal);
  const name = podName(observed.name, ordinal);
  const before = observed.status.members?.find((one) => one.name === name);
  const voted = before?.votes ?? false;
  const isVoter = observed.group === undefined ? voted : voterOf(observed, ordinal) !== undefined;
  const incarnation = pod?.report?.incarnation ?? before?.incarnation;
  return {
    name,
    ...(incarnation !== undefined && { incarnation }),
    ...(!isVoter && { role: nonVoterRoleOf(observed, pod) }),
    state: stateOf(observed, ordinal, pod),
    votes: isActiveLineage(observed) ? isVoter : voted,
    ...versionOf(observed, pod, before),
    ...diagnosisOf(observed, ordinal),
  };
}

function diagnosisOf(
  observed: Observed,
  ordinal: number,
): Pick<MemberState, 'message' | 'problems' | 'lastTermination'> {
  const { detected = [] } = podOf(observed, ordinal) ?? {};
  const message = memberProblem(observed, ordinal);
  const termination = lastTermination(observed, ordinal);
  return {
    ...(message !== undefined && { message }),
    ...(detected.length > 0 && { problems: [...detected] }),
    ...(termination !== undefined && { lastTermination: termination }),
  };
}

function versionOf(
  { spec, statefulSet }: Observed,
  pod: PodView | undefined,
  before: MemberState | undefined,
): Pick<MemberState, 'version'> {
  const isHibernated = spec.hibernate || statefulSet?.replicas === 0;
  const { version = '' } = pod?.report ?? (isHibernated ? before : undefined) ?? {};
  return version === '' ? {} : { version };
}

function nonVoterRoleOf(observed: Observed, pod: PodView | undefined): MemberState['role'] {
  return pod !== undefined && learnerOf(observed, pod) !== undefined ? 'Learner' : 'None';
}

function stateOf(
  observed: Observed,
  ordinal: number,
  pod: PodView | undefined,
): MemberState['state'] {
  if (isInConflict(pod)) return 'HistoryConflict';
  const voter = voterOf(observed, ordinal);
  if (voter?.participating === true) return 'Participating';
  if (pod?.report === undefined) return stateWithoutReport(pod);
  if (observed.group === undefined) return stateWithoutLeader(observed, pod);
  if (voter !== undefined) return hasLostDisk(voter, pod) ? 'DiskLost' : 'Lagging';
  return !pod.report.joined || learnerOf(observed, pod) !== undefined ? 'Joining' : 'Removed';
}

/** Only a leader knows who is behind or removed. Until there is one, any log may be needed. */
function stateWithoutLeader(observed: Observed, pod: PodView): MemberState['state'] {
  if (hasEmptiedDisk(observed, pod)) return 'DiskLost';
  const isNew = pod.report?.joined === false && pod.report.lastIndex === 0;
  return isNew ? 'Joining' : 'AwaitingLeader';
}

function stateWithoutReport(pod: PodView | undefined): MemberState['state'] {
  if (pod?.corruption !== undefined) return 'DiskCorrupt';
  return pod !== undefined && pod.node === undefined ? 'Pending' : 'Unreachable';
}

function operationOf(
  { status, now }: Observed,
  operation: Operation | undefined,
): Pick<AtomicClusterStatus, 'operation'> {
  if (operation === undefined) return {};
  const { type, message } = operation;
  const before = status.operation;
  const startedAt = before?.type === type ? before.startedAt : `${now.slice(0, 19)}Z`;
  return { operation: { type, message, startedAt } };
}
