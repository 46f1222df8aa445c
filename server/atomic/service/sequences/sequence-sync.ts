// The leader's part of sequences; ../../state/sequences/ has the replicated part. A rule covers the
// keys with a prefix, and issues no numbers while it is closed. The opening of a new
// lineage (../opening.ts) closes all rules. "The flag" is --sequences.
import { isDeepStrictEqual } from 'node:util';
import { fenceFloorAt } from '../../../../common/counters/locks.ts';
import {
  covers,
  followsClock,
  isFenceRule,
  largest,
  overlaps,
  ruleText,
  type SequenceRule,
  type SequenceStatus,
  type SequenceValue,
  type SetResult,
} from '../../../../common/counters/sequences.ts';
import { RaftError, messageOf } from '../../../../common/model/error.ts';
import type { Clock, Logger, PeerId, Term } from '../../../raft/index.ts';
import type { Proposal } from '../../proposal.ts';
import type { AtomicStateMachine } from '../../state-machine.ts';
import { encodeSequenceChange } from '../../state/command.ts';
import type {
  OpeningChange,
  Preparation,
  SequenceChange,
} from '../../state/sequences/sequence-encoding.ts';
import { isOrphaned } from '../../state/sequences/sequences.ts';
import { Continuity, type ContinuityReport } from './continuity.ts';
import type { ServiceNode } from '../service-node.ts';

/** What a member knows about sequences besides the replicated state. */
export type SequenceOptions = {
  /** This member's rules, sorted. */
  readonly rules: readonly SequenceRule[];
  /** Fetches the rules of another member. */
  readonly fetchRules: (peer: PeerId) => Promise<readonly SequenceRule[]>;
  readonly fetchContinuity: (peer: PeerId) => Promise<ContinuityReport>;
  /** Returns what was stored for the start of the member's lineage, and discards the raises of any other. */
  readonly preparation: (lineage: string) => Preparation | undefined;
  /** Returns a text that no other history draws. */
  readonly drawToken: () => string;
};

/** How the leader's service writes for the sequences. */
export type SequenceWrites = {
  /** Proposes an entry that procedures wait for. */
  readonly propose: (task: Parameters<ServiceNode['apply']>[0]) => Promise<void>;
  /** See `FenceFloor.raiseBeforeRule`. */
  readonly raiseFence: (keyspace: string) => Promise<void>;
};

type Dependencies = SequenceOptions &
  SequenceWrites & {
    readonly node: ServiceNode;
    readonly stateMachine: AtomicStateMachine;
    readonly clock: Clock;
    readonly logger: Logger;
    /** Returns the Unix time. */
    readonly wallTimeMs: () => number;
    /** See `Opening`. */
    readonly opening: () => {
      prepareWrites(): Promise<void> | undefined;
      isOpen(): boolean;
      hasLineage(): boolean;
    };
  };

const REFRESH_INTERVAL_MS = 1_000;

/**
 * Closes the rules if the log may have lost numbers, and keeps them in line with the members' flags.
 * See docs/design/service.md#sequences.
 */
export class SequenceSync {
  readonly continuity: Continuity;
  readonly #deps: Dependencies;
  #dueAt = -Infinity;
  /** The last subjects of each warning. */
  readonly #warned = new Map<string, string>();

  constructor(deps: Dependencies) {
    this.#deps = deps;
    this.continuity = new Continuity(deps);
  }

  /**
   * Whether the leader must reject a keyspace's writes and procedures, because it does not know yet
   * whether the keyspace's rules stay open. The flag counts too, because the state may have lost a rule.
   */
  isPaused(keyspace: string): boolean {
    if (this.continuity.status() !== 'unknown') return false;
    const stored = this.#deps.stateMachine.state.keyspaces.sequencesOf(keyspace);
    return stored.length > 0 || this.rules.some((rule) => rule.keyspace === keyspace);
  }

  /** Returns why a member that has just started or returned should not become ready yet. */
  notReadyReason(): string | undefined {
    if (!this.hasRules() || !this.continuity.isCatchingUp()) return undefined;
    return 'catching up with the leader, so that a failover keeps the sequences open';
  }

  /** Whether this member's flag or its state has a rule. */
  hasRules(): boolean {
    return this.rules.length > 0 || this.#deps.stateMachine.state.sequences.rules.length > 0;
  }

  /** Returns what an opening needs to close the rules. Each call draws a new token. */
  openingFields(): Omit<OpeningChange, 'type' | 'format' | 'lineage'> {
    const { ends = [], raises } = this.#prepared() ?? {};
    return { token: this.#deps.drawToken(), rules: [...this.rules], raises, ends };
  }

  /** Starts a refresh if this member is the leader and one is due. */
  poll(): void {
    const { stateMachine, clock, logger } = this.#deps;
    const term = stateMachine.leaderTerm;
    // A member that has left the lineage of its preparation must discard that.
    this.#prepared();
    if (this.hasRules()) this.continuity.poll();
    if (term === undefined || clock.now() < this.#dueAt) return;
    this.#dueAt = Infinity;
    this.#refresh(term)
      .catch((error: unknown) => {
        logger.debug('cannot replicate the sequences now', { reason: messageOf(error) });
      })
      .finally(() => (this.#dueAt = clock.now() + REFRESH_INTERVAL_MS));
  }

  /** This member's rules. */
  get rules(): readonly SequenceRule[] {
    return this.#deps.rules;
  }

  /**
   * Returns the replicated rules, after the opening of the lineage and every acknowledged change.
   *
   * @throws RaftError EPERM at a follower, or that of a failed opening.
   */
  async list(): Promise<Required<Omit<SequenceStatus, 'lacksUser'>>[]> {
    const { node, stateMachine, wallTimeMs } = this.#deps;
    await this.#settle();
    // A newer format changes no rule, and cannot start while the group rejects writes.
    if (!this.#deps.opening().hasLineage()) await this.#deps.opening().prepareWrites();
    await node.readIndex({ consistency: 'linearizable' });
    return stateMachine.state.sequences.demands.map((rule) => ({
      ...rule,
      highest: largest(rule.highest, followsClock(rule) ? fenceFloorAt(wallTimeMs()) : 0n),
      isOrphaned: isOrphaned(rule, this.rules),
    }));
  }

  /**
   * Applies an administrator's change, and resolves to whether it had an effect.
   *
   * @throws RaftError as `list`; EINVAL for an invalid change; that of a failed proposal.
   */
  async change(change: SequenceChange): Promise<boolean> {
    const proposal: Proposal = { applied: false };
    const data = checkedEntry(change);
    if ((await this.list()).length === 0) return false;
    await this.#deps.propose({ data, context: proposal });
    return proposal.existed === true;
  }

  /**
   * Raises keys of open rules, and resolves to a result for each.
   *
   * @throws as `change`.
   */
  async set(keyspace: string, database: number, values: SequenceValue[]): Promise<SetResult[]> {
    const proposal: Proposal = { applied: false };
    const data = checkedEntry({ type: 'setKeys', keyspace, database, values });
    await this.#deps.opening().prepareWrites();
    await this.list();
    await this.#deps.propose({ data, context: proposal });
    if (proposal.setResults !== undefined) return proposal.setResults;
    throw new RaftError('EAGAIN', 'the results of the request were lost; repeat it');
  }

  /** Stops all rules until their next grants. @throws as `change`. */
  async close(): Promise<void> {
    await this.change({ type: 'close', token: this.#deps.drawToken() });
  }

  /** Closes the rules within the lineage, because the log may have lost numbers. Writes must wait for it. */
  async closeAfterLoss(term: Term): Promise<void> {
    const { stateMachine, logger } = this.#deps;
    await this.#endRemovedRules(term);
    await this.#commitClosing(term);
    await this.#addMissingRules(term);
    if (stateMachine.state.sequences.rules.length === 0) return;
    logger.warn(
      'closed the sequences until their next ranges: too few members have kept running to confirm ' +
        'that no disk is an older copy; without the operator, run `atomic admin take_ranges`',
    );
  }

  /** Waits until this leader has kept the rules open, or has closed them. @throws as `list`. */
  async #settle(): Promise<void> {
    const { continuity } = this;
    await continuity.decided();
    if (continuity.status() === 'doubtful') await this.#deps.opening().prepareWrites();
    if (continuity.status() !== 'intact') throw new RaftError('EPERM', 'not the leader');
  }

  async #commitClosing(term: Term): Promise<void> {
    const data = encodeSequenceChange({ type: 'close', token: this.#deps.drawToken() });
    await this.#deps.node.apply({ data, expectedTerm: term });
  }

  /**
   * Adds the flag's rules as closed ones, because the disks may be older than they are. The state's rules
   * must be closed already, so that they outlast this change.
   */
  async #addMissingRules(term: Term): Promise<void> {
    const { node, stateMachine, rules, drawToken } = this.#deps;
    const stored = stateMachine.state.sequences.rules;
    if (rules.every((rule) => stored.some((old) => covers(old, rule)))) return;
    // Other flags show that a rolling update is still adding the rule. A member that is down shows nothing.
    if ((await this.#membersWithOtherRules(rules)).length > 0) return;
    const data = encodeSequenceChange({ type: 'setRules', token: drawToken(), rules: [...rules] });
    await node.apply({ data, expectedTerm: term });
    await this.#commitClosing(term);
  }

  /** A closed rule outlasts its flag, and a group of one member restarts for each change of that. */
  async #endRemovedRules(term: Term): Promise<void> {
    const { node, stateMachine, rules } = this.#deps;
    const all = stateMachine.state.sequences.rules;
    const kept = rules.filter((rule) => all.some((old) => overlaps(rule, old)));
    if (all.some((old) => old.state === 'open' && !kept.some((rule) => overlaps(rule, old)))) {
      await this.#setRules(kept, (data) => node.apply({ data, expectedTerm: term }));
    }
  }

  async #refresh(term: Term): Promise<void> {
    const { stateMachine, rules, propose } = this.#deps;
    await this.#settle();
    await this.#deps.opening().prepareWrites();
    if (!this.#deps.opening().isOpen()) return;
    const all = stateMachine.state.sequences.rules;
    const kept = all.filter((rule) => isOrphaned(rule, rules));
    this.#warn(
      'these sequences stay closed until --sequences has them, or grant_range opens them',
      kept.map(ruleText),
    );
    await this.#setRules(rules, async (data) => {
      for (const { keyspace } of rules.filter(isFenceRule)) await this.#deps.raiseFence(keyspace);
      await propose({ data, expectedTerm: term });
    });
  }

  async #setRules(
    rules: readonly SequenceRule[],
    commit: (data: Uint8Array) => Promise<unknown>,
  ): Promise<void> {
    const { stateMachine, logger, drawToken } = this.#deps;
    const current = stateMachine.state.sequences.rules
      .filter((rule) => !isOrphaned(rule, rules))
      .map(({ keyspace, prefix, step }) => ({ keyspace, prefix, step }));
    if (isDeepStrictEqual(current, rules)) return;
    // Any member may be the survivor that has to close a rule which its state lacks.
    if (!(await this.#isAgreed())) return;
    const data = encodeSequenceChange({ type: 'setRules', token: drawToken(), rules: [...rules] });
    await commit(data);
    const removed = current.filter((old) => !rules.some((rule) => covers(rule, old)));
    logger.info('the group uses these rules of sequences', { rules: JSON.stringify(rules) });
    if (removed.length > 0)
      logger.warn('these sequences may repeat numbers from now on', {
        rules: JSON.stringify(removed),
      });
  }

  /** @param assumed - the rules of a member that does not respond. */
  async #membersWithOtherRules(assumed?: readonly SequenceRule[]): Promise<PeerId[]> {
    const { node, rules, fetchRules } = this.#deps;
    const { others } = node.formatStatus();
    const theirs = await Promise.all(others.map((peer) => fetchRules(peer).catch(() => assumed)));
    return others.filter((_, at) => !isDeepStrictEqual(theirs[at], rules));
  }

  async #isAgreed(): Promise<boolean> {
    const members = await this.#membersWithOtherRules();
    this.#warn('a change of --sequences waits until these members run with it', members);
    return members.length === 0;
  }

  #warn(message: string, names: readonly string[]): void {
    const subjects = names.join(', ');
    if (subjects !== '' && subjects !== this.#warned.get(message))
      this.#deps.logger.warn(message, { subjects });
    this.#warned.set(message, subjects);
  }

  #prepared(): Preparation | undefined {
    return this.#deps.preparation(this.#deps.node.origin().lineage);
  }
}

function checkedEntry(change: SequenceChange): Uint8Array {
  try {
    return encodeSequenceChange(change);
  } catch (cause) {
    throw new RaftError('EINVAL', messageOf(cause), { cause });
  }
}
