import { checkState } from '../../../server/raft/core/invariants.ts';
import type { Effect } from '../../../server/raft/core/effect.ts';
import type { LogEntry } from '../../../server/raft/core/entry.ts';
import type { Configuration, IndexedConfiguration } from '../../../server/raft/core/membership.ts';
import { peersText } from '../../../common/model/peer-id.ts';
import { LogIndex, type LogId, type PeerId } from '../../../common/model/ids.ts';
import type { RaftState } from '../../../server/raft/core/state.ts';
import type { AddressedMessage } from '../../../server/raft/transport/transport.ts';
import { CommittedLog, type Committer, type DiskLookup } from '../checkers/committed-log.ts';
import { checkActiveConfiguration } from '../checkers/active-configuration.ts';
import { ConfigurationRules } from '../checkers/configuration-rules.ts';
import { CounterHistory } from '../checkers/counter-history.ts';
import { ElectionSafety } from '../checkers/election-safety.ts';
import type { RealTime } from '../checkers/group-time.ts';
import type { KeptLog } from '../checkers/kept-log.ts';
import { checkTransfer, checkLease, checkMayLead } from '../checkers/leader-duties.ts';
import { LogMatching } from '../checkers/log-matching.ts';
import { LineageIsolation } from '../checkers/lineage-isolation.ts';
import { checkPreVote } from '../checkers/pre-vote.ts';
import { ReadRounds } from '../checkers/read-rounds.ts';
import { StateMachineSafety } from '../checkers/state-machine-safety.ts';
import { checkOrigin } from '../checkers/unmixed-log.ts';
import { check } from '../checkers/violation.ts';
import type { Verifier } from '../checkers/verifier.ts';

type Persist = Extract<Effect, { readonly type: 'persist' }>;

/** The parts of a core's state that checkers compare before and after a step. */
export type BeforeStep = {
  readonly wasLeader: boolean;
  readonly commitIndex: number;
  readonly term: number;
  readonly leader: PeerId | undefined;
  readonly configuration: IndexedConfiguration;
  readonly isTransferring: boolean;
};

/** The initial state of a lineage. */
export type LineageStart = {
  readonly voters: ReadonlySet<PeerId>;
  /** The first term of this lineage. Entries of earlier terms belong to its parent. */
  readonly sinceTerm: number;
  /** The observer of the parent lineage, or undefined for the group's first lineage. */
  readonly from: GroupObserver | undefined;
  /** The log that the recovery plan claims to keep, if there was a plan. */
  readonly kept?: KeptLog | undefined;
};

/** Passes every step and message of one lineage of the group to the checkers. */
export class GroupObserver {
  readonly beginning: LineageStart;
  /** Whether a disk has rolled back to the parent lineage, which ends this one. */
  isRolledBack = false;
  /** The servers whose disks currently belong to this lineage. */
  readonly members = new Set<PeerId>();
  readonly elections = new ElectionSafety();
  readonly isolation = new LineageIsolation(this.elections);
  readonly logs = new LogMatching();
  readonly counters: CounterHistory;
  readonly configurations: ConfigurationRules;
  readonly committed: CommittedLog;
  readonly machines: StateMachineSafety;
  readonly #rounds = new ReadRounds();
  readonly #diskOf: DiskLookup;
  readonly #verifier: Verifier;

  constructor(options: {
    readonly beginning: LineageStart;
    readonly diskOf: DiskLookup;
    readonly verifier: Verifier;
    readonly realTime: RealTime;
  }) {
    this.beginning = options.beginning;
    this.#diskOf = options.diskOf;
    this.#verifier = options.verifier;
    this.counters = new CounterHistory(options.realTime, options.beginning.from?.counters);
    this.configurations = new ConfigurationRules(options.beginning);
    this.committed = new CommittedLog({
      written: this.logs,
      diskOf: options.diskOf,
      onCommitted: (entry) => {
        this.#entryCommitted(entry);
      },
    });
    this.machines = new StateMachineSafety(this.committed);
  }

  /**
   * Records that a disk joins from the parent lineage. Its log ends at `lastLog` and is committed
   * up to `committedIndex`.
   */
  joinedBy(log: { readonly lastLog: LogId; readonly committedIndex: number }): void {
    const { from } = this.beginning;
    if (from === undefined) return;
    this.verify(() => {
      this.logs.inherit(from.logs, log.lastLog);
      this.committed.inherit(from.committed, log.committedIndex);
    });
  }

  /** Runs a check. A violation ends the simulation. */
  verify(body: () => void): void {
    this.#verifier.verify(body);
  }

  messageSent(from: PeerId, { message }: AddressedMessage): void {
    this.#verifier.tryVerify(() => {
      this.elections.messageSent(message);
      this.isolation.messageSent(message);
      this.#rounds.messageSent(message);
      this.#diskOf(from)?.messageSent(message);
    });
  }

  beforeStep(state: RaftState): BeforeStep {
    return {
      wasLeader: state.role.type === 'leader',
      commitIndex: state.commitIndex,
      term: state.hardState.term,
      leader: state.leader,
      configuration: state.configurations.latest(),
      isTransferring: state.role.type === 'leader' && state.role.transfer !== undefined,
    };
  }

  stepped(state: RaftState, before: BeforeStep, effects: readonly Effect[]): void {
    this.verify(() => {
      check(
        state.commitIndex >= before.commitIndex && state.hardState.term >= before.term,
        'monotonicity',
        () => `${state.options.id} lowered its commit index or its term`,
      );
      checkState(state);
      for (const effect of effects) this.#inspect(state, before, effect);
      checkActiveConfiguration(state, this.logs);
      checkPreVote(state, before.term);
      checkMayLead(state);
      const { leader, options, hardState } = state;
      if (leader !== undefined && leader !== before.leader) {
        this.isolation.follows(options.id, leader, hardState.term);
      }
    });
  }

  #inspect(state: RaftState, before: BeforeStep, effect: Effect): void {
    if (effect.type === 'persist') this.#persisting(state, before, effect);
    else if (effect.type === 'readReady') {
      if (effect.byLease) checkLease(state, before.isTransferring);
      else this.#rounds.readServed(state);
    } else if (effect.type === 'send') {
      if (effect.message.type === 'readIndexResponse') this.#rounds.readServed(state);
    } else if (effect.type === 'commit') {
      // A leader that commits its own removal has stepped down by the end of the step.
      const isLeader = before.wasLeader || state.role.type === 'leader';
      this.committed.committed({ ...committerOf(state), isLeader }, effect.index);
    } else if (effect.type === 'roleChanged' && effect.role === 'leader') {
      if (effect.previousRole === 'transferring') return;
      this.elections.leads(state.options.id, effect.term);
      this.committed.leaderElected(committerOf(state));
    }
  }

  #persisting(state: RaftState, before: BeforeStep, { write }: Persist): void {
    const peer = state.options.id;
    const isLeader = state.role.type === 'leader';
    const { truncateFrom, entries } = write;
    check(
      truncateFrom === undefined || !(before.wasLeader && isLeader),
      'leader append-only',
      () => `${peer} truncates its log at ${String(truncateFrom)} while it is the leader`,
    );
    check(
      truncateFrom === undefined || truncateFrom > before.commitIndex,
      'state machine safety',
      () =>
        `${peer} truncates at ${String(truncateFrom)}, but has committed up to ${before.commitIndex}`,
    );
    let previousTerm = previousTermOf(state, entries[0]);
    for (const entry of entries) {
      if (!isLeader) checkOrigin(this.logs, peer, entry.id);
      this.logs.entryWritten(peer, entry, previousTerm);
      previousTerm = entry.id.term;
      if (isLeader && entry.kind === 'configuration') checkChange(state, before, entry);
      if (entry.kind === 'data') checkTransfer(state, before.isTransferring);
    }
  }

  #entryCommitted(entry: LogEntry): void {
    this.beginning.kept?.committed(entry.id);
    this.configurations.committed(entry);
    if (entry.kind === 'data') this.counters.committed(entry.id.index, entry.data);
  }
}

function committerOf(state: RaftState): Committer {
  return {
    peer: state.options.id,
    isLeader: state.role.type === 'leader',
    term: state.hardState.term,
    configuration: state.configurations.latest().configuration,
    log: state.log,
  };
}

function previousTermOf(state: RaftState, first: LogEntry | undefined): number {
  if (first === undefined) return 0;
  return state.log.termAt(LogIndex(first.id.index - 1)) ?? 0;
}

/**
 * Checks that a leader makes one membership change at a time, and only after it commits an entry of
 * its own term (§6).
 */
function checkChange(state: RaftState, before: BeforeStep, entry: LogEntry): void {
  const peer = state.options.id;
  const { configuration: old, index: oldIndex } = before.configuration;
  const next = entry.kind === 'configuration' ? entry.configuration.configuration : old;
  // Rewriting the same voters (a new leader, or newly bound incarnations) changes no quorum.
  if (votersText(old) === votersText(next)) return;
  check(
    oldIndex <= state.commitIndex,
    'configuration',
    () =>
      `${peer} writes a configuration at ${entry.id.index} while the one at ` +
      `${oldIndex} is not committed`,
  );
  check(
    state.log.termAt(state.commitIndex) === state.hardState.term || isFirstOfTerm(state, entry),
    'configuration',
    () => `${peer} changes the configuration at ${entry.id.index} before an entry of its own term`,
  );
}

function votersText({ voters, outgoing = new Set() }: Configuration): string {
  return `${peersText(voters)}; ${peersText(outgoing)}`;
}

/** A leader may start its term with a configuration entry instead of a no-op (braft). */
function isFirstOfTerm(state: RaftState, entry: LogEntry): boolean {
  return state.log.termAt(LogIndex(entry.id.index - 1)) !== entry.id.term;
}
