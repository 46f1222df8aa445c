import type { SequenceRule } from '../../../../common/counters/sequences.ts';
import { LogLimiter } from '../../../../common/logging/log-limiter.ts';
import { messageOf } from '../../../../common/model/error.ts';
import {
  hasQuorum,
  type Clock,
  type LogContinuity,
  type Logger,
  type PeerId,
  type Term,
} from '../../../raft/index.ts';
import type { AtomicStateMachine } from '../../state-machine.ts';
import type { ServiceNode } from '../service-node.ts';

/** What a member tells the others; see GetContinuityResponse in atomic.proto. */
export type ContinuityReport = {
  readonly term: number;
  readonly leader: string;
  readonly isContinuous: boolean;
  readonly catchUpIndex: number;
  readonly cannotClose: boolean;
};

/** What a leader knows about its log. */
type ContinuityStatus =
  | 'unknown' // It waits for the other members.
  | 'intact' // It has every entry in which the rules have issued numbers since they were last closed.
  | 'doubtful'; // It must close the rules.

type Dependencies = {
  readonly node: ServiceNode;
  readonly stateMachine: AtomicStateMachine;
  readonly clock: Clock;
  readonly logger: Logger;
  /** The rules of this member's flag. */
  readonly rules: readonly SequenceRule[];
  /** Rejects if the member does not respond within a timeout. */
  readonly fetchContinuity: (peer: PeerId) => Promise<ContinuityReport>;
};

type Leadership = {
  readonly term: Term;
  status: ContinuityStatus;
  cannotClose: boolean;
};

/** How long a leader waits for each response of a member. Writes pause meanwhile, so it is short. */
const SILENCE_MS_MAX = 1_000;
/** How long it keeps asking a member that responds but has not matched the log, as with a slow disk. */
const MATCH_WAIT_MS = 5_000;
const RETRY_MS = 25;

const NODE_IS_DOWN = {
  term: 0,
  leader: '',
  isContinuous: false,
  catchUpIndex: 0,
  cannotClose: false,
};

/**
 * Decides whether a new leader may keep the rules of sequences open. Any disk may be an older copy,
 * so only continuous members can confirm that no entry is lost: those that have caught up and kept
 * running since. See docs/design/service.md#continuity.
 */
export class Continuity {
  readonly #deps: Dependencies;
  readonly #limited: LogLimiter;
  /** When this member last caught up with a leader whose log is intact. */
  #caughtUp: Pick<LogContinuity, 'term' | 'breaks'> | undefined;
  /** The last response of a leader to this follower. */
  #leaderReport: ContinuityReport | undefined;
  #isFetching = false;
  #leadership: Leadership | undefined;
  #deciding: Promise<void> | undefined;

  constructor(deps: Dependencies) {
    this.#deps = deps;
    this.#limited = new LogLimiter(deps.clock, deps.logger);
  }

  /** Returns what this leader knows about its log. The first call of a term starts to ask the other members. */
  status(): ContinuityStatus {
    const term = this.#deps.stateMachine.leaderTerm;
    if (term === undefined) return 'unknown';
    if (this.#leadership?.term !== term) {
      this.#leadership = { term, status: 'unknown', cannotClose: false };
      this.#deciding = this.#decide(this.#leadership);
    }
    return this.#leadership.status;
  }

  /** Resolves once the status is known, or the term has ended. */
  async decided(): Promise<void> {
    if (this.status() === 'unknown') await this.#deciding;
  }

  /** Waits for the entry with which this leader closes the rules, and passes on its error. */
  async awaitClosing(closing: Promise<unknown>): Promise<void> {
    const leadership = this.#leadership;
    try {
      await closing;
    } catch (error) {
      if (leadership !== undefined) leadership.cannotClose = true;
      throw error;
    }
    if (leadership !== undefined) this.#accept(leadership);
  }

  report(): ContinuityReport {
    const isIntact = this.status() === 'intact';
    const log = this.#observe();
    if (log === undefined) return NODE_IS_DOWN;
    const leadership = this.#leadership?.term === log.term ? this.#leadership : undefined;
    return {
      term: log.term,
      leader: log.leader ?? '',
      isContinuous: this.#isContinuous(log),
      // Not the commit index: the follower's earlier process may have acknowledged any entry.
      catchUpIndex: isIntact && leadership !== undefined ? log.lastIndex : 0,
      cannotClose: !isIntact && leadership?.cannotClose === true,
    };
  }

  /** Whether a restart of the leader would close rules that this member can keep open a little later. */
  isCatchingUp(): boolean {
    const own = this.report();
    if (own.isContinuous && this.#caughtUp?.term === own.term) return false;
    // A group that rejects writes still serves reads.
    return ![own, this.#leaderReport].some((each) => each?.term === own.term && each.cannotClose);
  }

  /** Lets a follower ask each new leader how far it must catch up. */
  poll(): void {
    const { node, fetchContinuity } = this.#deps;
    const log = this.#observe();
    if (log?.leader === undefined || log.leader === node.peer || this.#isFetching) return;
    if (this.#catchUpIndexIn(log) !== undefined) return;
    this.#isFetching = true;
    const peer = log.leader;
    void fetchContinuity(peer)
      .catch((error: unknown) => {
        this.#limited.warn('cannot ask the leader how far to catch up', peer, messageOf(error));
        return undefined;
      })
      .then((report) => {
        this.#leaderReport = report;
        this.#isFetching = false;
        this.#observe();
      });
  }

  /** Returns the state of the log, after noting whether this follower has caught up. */
  #observe(): LogContinuity | undefined {
    const log = this.#deps.node.logContinuity();
    if (log !== undefined && log.commitIndex >= (this.#catchUpIndexIn(log) ?? Infinity)) {
      this.#caughtUp = log;
    }
    return log;
  }

  #catchUpIndexIn(log: LogContinuity): number | undefined {
    const report = this.#leaderReport;
    if (report === undefined || report.catchUpIndex === 0) return undefined;
    return hasSameLeader(report, log) ? report.catchUpIndex : undefined;
  }

  #isContinuous({ breaks, votersChangedIn }: LogContinuity): boolean {
    // A leader whose log was not intact may have replaced the voters that know of lost entries.
    return this.#caughtUp?.breaks === breaks && votersChangedIn <= this.#caughtUp.term;
  }

  /** Sets the status synchronously if it needs no other member. */
  async #decide(leadership: Leadership): Promise<void> {
    const { node, stateMachine } = this.#deps;
    const { sequences, opening } = stateMachine.state;
    const hasLineage = opening.lineage === node.origin().lineage;
    // The log may have lost a whole rule. In another lineage, the opening closes those of the flag.
    const hasRules = sequences.rules.length > 0 || (hasLineage && this.#deps.rules.length > 0);
    const isIntact = !hasRules || (hasLineage && (await this.#isConfirmed(leadership.term)));
    if (isIntact) this.#accept(leadership);
    else leadership.status = 'doubtful';
  }

  #accept(leadership: Leadership): void {
    leadership.status = 'intact';
    const log = this.#deps.node.logContinuity();
    if (log?.term === leadership.term) this.#caughtUp = log;
  }

  /** Resolves as soon as the missing responses cannot change the result. */
  async #isConfirmed(term: Term): Promise<boolean> {
    const { node } = this.#deps;
    const log = node.logContinuity();
    if (log?.election === undefined || log.term !== term) return false;
    const { configuration } = log.election;
    const confirms = new Map([[node.peer, this.#isContinuous(log)]]);
    const isConfirmed = () => hasQuorum(configuration, (peer) => confirms.get(peer) === true);
    const isOpen = () =>
      !isConfirmed() && hasQuorum(configuration, (peer) => confirms.get(peer) !== false);
    const requests = new Map<PeerId, Promise<void>>();
    for (const peer of new Set([...configuration.voters, ...(configuration.outgoing ?? [])])) {
      if (peer === node.peer) continue;
      const request = this.#ask(peer, term, isOpen).then((isContinuous) => {
        confirms.set(peer, isContinuous);
        requests.delete(peer);
      });
      requests.set(peer, request);
    }
    while (isOpen()) await Promise.race(requests.values());
    return isConfirmed();
  }

  /** Returns whether a member is continuous with this leader's log. It never rejects. */
  async #ask(peer: PeerId, term: Term, isNeeded: () => boolean): Promise<boolean> {
    const { node, clock } = this.#deps;
    const endsAt = clock.now() + MATCH_WAIT_MS;
    const mayWait = () => isNeeded() && clock.now() < endsAt && node.logContinuity()?.term === term;
    for (;;) {
      const log = node.logContinuity();
      if (log?.election === undefined) return false;
      const report = await this.#awaitReport(peer, mayWait);
      if (report?.isContinuous !== true) return false;
      // Until its log matches, the member may still have to drop entries.
      if (log.election.matched.includes(peer) && hasSameLeader(report, log)) return true;
      await this.#pause();
    }
  }

  /**
   * Repeats a request until the member responds. Resolves to undefined if the member stays silent, or
   * if `mayWait` returns false. The silence is counted in pauses, not by the clock, so that a leader
   * that was blocked by its own disk does not blame the member.
   */
  async #awaitReport(peer: PeerId, mayWait: () => boolean): Promise<ContinuityReport | undefined> {
    let request: Promise<ContinuityReport | undefined> | undefined;
    for (let silentMs = 0; silentMs < SILENCE_MS_MAX && mayWait(); silentMs += RETRY_MS) {
      const pause = this.#pause();
      request ??= this.#deps.fetchContinuity(peer).catch(() => (request = undefined));
      const report = await Promise.race([request, pause]);
      if (report !== undefined) return report;
      await pause;
    }
    return undefined;
  }

  #pause(): Promise<void> {
    return new Promise((resolve) => this.#deps.clock.after(RETRY_MS, resolve));
  }
}

function hasSameLeader(report: ContinuityReport, log: LogContinuity): boolean {
  return report.term === log.term && report.leader === log.leader;
}
