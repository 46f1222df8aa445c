import type { SequenceRule } from '../../../common/counters/sequences.ts';
import type { RouterStats } from '../../atomic/forwarding/router.ts';
import type { OperationCounts } from '../../atomic/service/operation-counts.ts';
import { ROUND_MS } from '../../atomic/service/procedures/evaluations.ts';
import type { AtomicState } from '../../atomic/state/atomic-state.ts';
import type { Calls } from '../../ports/calls/calls.ts';
import type { Logger, NodeStatus, ProblemKind, Problems } from '../../raft/index.ts';
import { brokenLinks } from '../../raft/node/fault-tolerance.ts';
import { LeaderSurvey, type SurveyDependencies } from './leader-survey.ts';
import { Shortages } from './shortages.ts';
import {
  isSaturated,
  SLOW_MS,
  slowCause,
  slowDisk,
  type ProcessTimes,
  type SlowCause,
} from './slow-cause.ts';
import { Symptom } from './symptom.ts';

const OVERLOADED =
  'calls are rejected as busy or time out, because they arrive faster than they finish; fix any cause of slow ' +
  'calls first, then find the busiest callers with `atomic top`, and have them send less at once';

/** For how many intervals a slow sync can explain why there is no leader. */
const ELECTION_INTERVALS = 10;

type Dependencies = SurveyDependencies & {
  /** The rules of --sequences. */
  readonly rules: readonly SequenceRule[];
  readonly problems: Problems;
  readonly logger: Logger;
};

/** A member at the end of an interval. The counts are totals since its start. */
type MemberFacts = {
  readonly times: ProcessTimes;
  readonly status: NodeStatus;
  readonly isReady: boolean;
  readonly state: Pick<AtomicState, 'keyspaces' | 'sequences'>;
  readonly counts: OperationCounts;
  readonly routing: Pick<RouterStats, 'forwarded' | 'rejected'>;
  /** The calls that the ports had no memory or no time for. */
  readonly rejectedCalls: number;
  readonly calls: Calls;
};

function newInterval() {
  const scriptMs = new Map<string, number>();
  return { waits: 0, waitMaxMs: 0, pingMaxMs: 0, syncs: 0, syncMs: 0, syncMaxMs: 0, scriptMs };
}

/** Raises, logs and resolves the problems that make a member's calls fail or slow, and LinkBroken. */
export class CallProblems {
  readonly survey: LeaderSurvey;
  /** Whether this member had no time for more calls in the last interval. */
  isSaturated = false;
  readonly #deps: Dependencies;
  readonly #shortages = new Shortages();
  readonly #symptoms = new Map<ProblemKind, Symptom>();
  /** The affected member of each active problem, which is empty for this member. */
  readonly #active = new Map<ProblemKind, string>();
  /** The latest sync of a directory, and the number of intervals for which it still counts. */
  #electionSync = { syncMaxMs: 0, intervalsLeft: 0 };
  #interval = newInterval();
  #before = { term: 0, forwarded: 0, rejected: 0 };
  #wasSettled = false;
  #isAskingLeader = false;
  #isLeaderSaturated = false;

  constructor(deps: Dependencies) {
    this.#deps = deps;
    this.survey = new LeaderSurvey(deps);
  }

  /** Records the time for which calls have waited for a commit or for a quorum's confirmation. */
  recordWait(durationMs: number): void {
    this.#interval.waits++;
    this.#interval.waitMaxMs = Math.max(this.#interval.waitMaxMs, durationMs);
  }

  recordPing(durationMs: number): void {
    this.#interval.pingMaxMs = Math.max(this.#interval.pingMaxMs, durationMs);
  }

  recordSync(durationMs: number): void {
    this.#interval.syncs++;
    this.#interval.syncMs += durationMs;
    this.#interval.syncMaxMs = Math.max(this.#interval.syncMaxMs, durationMs);
  }

  /** Storing a vote syncs a directory, and during an election nothing else measures the disk. */
  recordDirectorySync(durationMs: number): void {
    this.#electionSync = { syncMaxMs: durationMs, intervalsLeft: ELECTION_INTERVALS };
  }

  /** Records a keyspace's part of a round of scripts and transactions. */
  recordEvaluation(keyspace: string, durationMs: number, wasFull: boolean): void {
    const { scriptMs } = this.#interval;
    if (wasFull) this.#shortages.recordFullScript(keyspace);
    // Many short rounds are throughput, and keep no call waiting.
    if (durationMs >= ROUND_MS / 2)
      scriptMs.set(keyspace, (scriptMs.get(keyspace) ?? 0) + durationMs);
  }

  /** Call it every second. */
  endInterval(facts: MemberFacts): void {
    const { status, state, counts, routing } = facts;
    const isLeader = status.state === 'leader';
    const memory = this.#shortages.describeMemory(state, counts);
    this.#report('MemoryFull', isLeader ? memory : undefined);
    const sequences = this.#shortages.describeSequences(state, counts, this.#deps.rules);
    this.#observe('SequenceStopped', isLeader ? sequences : undefined);

    this.#observeLinks(status);

    const isSettled = this.#isSettled(facts);
    this.#observeSaturation(facts, isSettled);
    const rejected =
      counts.busyRejections + routing.rejected + facts.rejectedCalls + facts.calls.overloadTimeouts;
    this.#observe(
      'Overloaded',
      isSettled && rejected > this.#before.rejected ? OVERLOADED : undefined,
    );
    // A forwarded call may wait for a lock, so the pings on its connection stand in for it.
    if (routing.forwarded > this.#before.forwarded) this.recordWait(this.#interval.pingMaxMs);
    this.#observeTimings(facts, { isLeader, isSettled });
    this.#before = { term: status.term, forwarded: routing.forwarded, rejected };
    this.#interval = newInterval();
  }

  /** Calls normally wait during a start and during a change of the leader. */
  #isSettled({ status, isReady }: MemberFacts): boolean {
    const hasLeader = status.leader !== undefined && status.state !== 'transferring';
    return isReady && hasLeader && status.term === this.#before.term;
  }

  /** To a follower, a busy leader looks like a slow disk, so it asks while its calls are slow. */
  #observeSaturation({ times, status, calls }: MemberFacts, isSettled: boolean): void {
    const { leader, peer } = status;
    this.isSaturated = isSaturated({ ...times, scriptMs: this.#interval.scriptMs });
    const update = (isLeaderSaturated: boolean): void => {
      this.#isLeaderSaturated = isLeaderSaturated;
      calls.isSaturated = this.#wasSettled && (this.isSaturated || isLeaderSaturated);
    };
    this.#wasSettled = isSettled;
    const isFollower = isSettled && leader !== undefined && leader !== peer;
    update(isFollower && this.#isLeaderSaturated);
    if (!isFollower || this.#isAskingLeader) return;
    if (!this.#isLeaderSaturated && !calls.hasSlowerThan(SLOW_MS)) return;
    this.#isAskingLeader = true;
    void this.#deps
      .fetchStatus(leader)
      .catch(() => undefined)
      .then((report) => {
        this.#isAskingLeader = false;
        update(report?.saturated === true);
      });
  }

  #observeLinks(status: NodeStatus): void {
    const links = brokenLinks(status);
    const message =
      `${links.map(({ text }) => text).join(', and ')}, so a new leader may not be elected; ` +
      'check the network between them in both directions, and their certificates';
    const current = links.length > 0 ? message : undefined;
    // The problem must last before it is raised, but ends as soon as the links work.
    const isLasting = this.#lasting('LinkBroken', current) !== undefined;
    this.#report('LinkBroken', isLasting ? current : undefined, links[0]?.peer);
  }

  #observeTimings(
    { times, status }: MemberFacts,
    { isLeader, isSettled }: { readonly isLeader: boolean; readonly isSettled: boolean },
  ): void {
    const { waits, syncs, syncMs } = this.#interval;
    const hasWork = waits + syncs > 0;
    const timings = {
      ...times,
      ...this.#interval,
      isLeader,
      syncMeanMs: syncMs / Math.max(1, syncs),
    };
    const ofElection = this.#causeOfSlowElection(status);
    const cause = isSettled && hasWork ? slowCause(timings) : ofElection;
    const messageOf = (kind: ProblemKind) => (cause?.kind === kind ? cause.message : undefined);
    this.#observe('SlowScripts', messageOf('SlowScripts'), hasWork);
    this.#observe('SlowProcessor', messageOf('SlowProcessor'), hasWork);
    this.#observe('SlowDisk', messageOf('SlowDisk'), syncs > 0);
    this.#observePeers(status, messageOf('SlowPeers'), hasWork);
  }

  #causeOfSlowElection({ leader }: NodeStatus): SlowCause | undefined {
    const sync = this.#electionSync;
    if (leader !== undefined) sync.intervalsLeft = 0;
    if (sync.intervalsLeft === 0) return undefined;
    sync.intervalsLeft--;
    return sync.syncMaxMs >= SLOW_MS ? slowDisk(sync) : undefined;
  }

  /** Reports long waits for other members as SlowLeader if the survey finds so, or as SlowPeers. */
  #observePeers(status: NodeStatus, message: string | undefined, isMeasured: boolean): void {
    const { survey } = this;
    // Waits for a former leader say nothing about the present one.
    if (status.term !== this.#before.term) this.#symptoms.delete('SlowPeers');
    const lasting = this.#lasting('SlowPeers', message, isMeasured);
    const isSlow = (message ?? lasting) !== undefined || this.#interval.pingMaxMs >= SLOW_MS;
    survey.endInterval(status, isSlow);
    // Lost packets delay only some calls, so the problem stays while the survey confirms it.
    const isNoticed = lasting !== undefined || this.#active.has('SlowLeader');
    const finding = isNoticed ? survey.finding : undefined;
    this.#report(
      'SlowLeader',
      finding?.message,
      finding?.peer === status.peer ? '' : finding?.peer,
    );
    this.#report('SlowPeers', finding !== undefined || survey.isUndecided ? undefined : lasting);
  }

  #observe(kind: ProblemKind, message: string | undefined, isMeasured = true): void {
    this.#report(kind, this.#lasting(kind, message, isMeasured));
  }

  #lasting(kind: ProblemKind, message: string | undefined, isMeasured = true): string | undefined {
    const symptom = this.#symptoms.getOrInsertComputed(kind, () => new Symptom());
    return symptom.observe(message, isMeasured);
  }

  #report(kind: ProblemKind, message: string | undefined, peer = ''): void {
    const { group, problems, logger } = this.#deps;
    const affected = this.#active.get(kind);
    if (affected !== undefined && (message === undefined || peer !== affected)) {
      problems.resolve(kind, affected);
      this.#active.delete(kind);
      logger.info(`problem ${kind} is resolved`, { group });
    }
    if (message === undefined) return;
    problems.raise(kind, message, peer);
    if (!this.#active.has(kind)) logger.warn(`problem ${kind}`, { group, reason: message });
    this.#active.set(kind, peer);
  }
}
