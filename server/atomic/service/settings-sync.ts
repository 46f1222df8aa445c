import { isDeepStrictEqual } from 'node:util';
import { RaftError, messageOf, throwAsNotProposed } from '../../../common/model/error.ts';
import { BUDGET_MIB_MIN } from '../../../common/model/memory-budget.ts';
import type { Clock, Logger, PeerId, Term } from '../../raft/index.ts';
import type { AtomicStateMachine } from '../state-machine.ts';
import { encodeConfigure } from '../state/command.ts';
import type { KeyspaceLimits, MemberSettings, Settings } from '../state/settings.ts';
import { MIB } from './desired-settings.ts';
import type { ServiceNode } from './service-node.ts';

export type SettingsSyncDependencies = {
  readonly node: ServiceNode;
  readonly stateMachine: AtomicStateMachine;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly desired: MemberSettings;
  readonly keyspaceLimits: () => KeyspaceLimits;
  readonly fetchDesired: ((peer: PeerId) => Promise<MemberSettings>) | undefined;
  readonly hashSeed: Uint8Array;
};

const REFRESH_INTERVAL_MS = 5_000;

/**
 * Commits the group's hash seed and first settings, and then keeps the settings in line with the
 * members' flags and memory limits. The result does not depend on which member is the leader. Only
 * the limits of keyspaces are the leader's own: all members have the same users, except briefly.
 */
export class SettingsSync {
  readonly #deps: SettingsSyncDependencies;
  /** The term, members and limits of the last refresh. A change starts the next one at once. */
  #refreshedFor = '';
  #dueAt = -Infinity;
  #isRunning = false;
  /** The attempt in progress to commit the first `configure` entry. */
  #configuring: Promise<void> | undefined;
  #hasWarned = false;

  constructor(deps: SettingsSyncDependencies) {
    this.#deps = deps;
  }

  /**
   * Returns undefined if the group has its seed and settings. Otherwise the leader commits them, and
   * the promise resolves once they are applied. It rejects with a RaftError whose outcome is
   * `notProposed`, which is that of the writes that waited for it.
   */
  configuring(): Promise<void> | undefined {
    const { state, leaderTerm } = this.#deps.stateMachine;
    if (this.#configuring !== undefined || state.settings !== undefined) return this.#configuring;
    this.#configuring = this.#configureFirst(leaderTerm)
      .catch(throwAsNotProposed)
      .finally(() => (this.#configuring = undefined));
    return this.#configuring;
  }

  /** Starts a refresh if this member is the leader and one is due. */
  poll(): void {
    const { node, stateMachine, clock, keyspaceLimits } = this.#deps;
    const term = stateMachine.leaderTerm;
    if (term === undefined || this.#isRunning) return;
    const { others } = node.formatStatus();
    const subject = [term, ...others, ...keyspaceLimits()].join();
    if (subject === this.#refreshedFor && clock.now() < this.#dueAt) return;
    this.#refreshedFor = subject;
    void this.#refresh(term);
  }

  async #refresh(term: Term): Promise<void> {
    const { stateMachine, clock, logger } = this.#deps;
    this.#isRunning = true;
    try {
      await this.configuring();
      const current = stateMachine.state.settings;
      if (current !== undefined) await this.#update(term, current);
    } catch (error) {
      logger.debug('cannot replicate the settings now', { reason: messageOf(error) });
    } finally {
      this.#dueAt = clock.now() + REFRESH_INTERVAL_MS;
      this.#isRunning = false;
    }
  }

  /**
   * Fails if counters that were imported from braft exceed the memory budget. Rehashing them could
   * then exhaust the memory of all members at the same entry, again after each restart.
   */
  async #configureFirst(term: Term | undefined): Promise<void> {
    const { stateMachine, logger, desired } = this.#deps;
    if (term === undefined) throw new RaftError('EPERM', 'not the leader');
    const { keyBytes } = stateMachine.state.usage();
    // Callers of a new group are waiting, so it does not wait for the other members.
    if (keyBytes <= BUDGET_MIB_MIN * MIB) return this.#configure(term, desired);
    const settings = await this.#agreedSettings(desired);
    if (keyBytes <= settings.memoryBudgetBytes) return this.#configure(term, settings);
    const message =
      `the group accepts no writes, because the imported counters (${Math.ceil(keyBytes / MIB)} ` +
      `MiB) exceed the memory budget (${Math.floor(settings.memoryBudgetBytes / MIB)} MiB): raise ` +
      'the memory limit or memory_budget_mib of every member';
    if (!this.#hasWarned) logger.warn(message);
    this.#hasWarned = true;
    throw new RaftError('ENOSPC', message);
  }

  async #update(term: Term, current: Settings): Promise<void> {
    const agreed = await this.#agreedSettings(current);
    if (!isDeepStrictEqual(this.#withLimits(agreed), current)) await this.#configure(term, agreed);
  }

  async #configure(term: Term, agreed: MemberSettings): Promise<void> {
    const { node, logger, hashSeed } = this.#deps;
    const settings = this.#withLimits(agreed);
    await node.apply({ data: encodeConfigure(hashSeed, settings), expectedTerm: term });
    const { keyspaceLimits, ...sizes } = settings;
    const limitsBytes = [...keyspaceLimits.values()].reduce((sum, bytes) => sum + bytes, 0);
    logger.info('the group uses these settings', { ...sizes, limitsBytes });
    if (limitsBytes <= settings.memoryBudgetBytes) return;
    logger.warn(
      `the memory limits of the keyspaces (${limitsBytes} bytes) exceed the memory budget ` +
        `(${settings.memoryBudgetBytes} bytes), so all are reduced in proportion, and keyspaces ` +
        'without a limit accept no new keys: lower the limits or give the members more memory',
    );
  }

  #withLimits(agreed: MemberSettings): Settings {
    return { ...agreed, keyspaceLimits: new Map(this.#deps.keyspaceLimits()) };
  }

  /**
   * Returns the smallest sizes and the longest window that any member desires. A member that does
   * not respond may be the one that needs the current settings, so it counts as desiring them.
   */
  async #agreedSettings(current: MemberSettings): Promise<MemberSettings> {
    const { node, desired, fetchDesired } = this.#deps;
    if (fetchDesired === undefined) return desired;
    const { others, unbound } = node.formatStatus();
    const responses = await Promise.all(
      others.map((peer) =>
        fetchDesired(peer).catch(() => (unbound.includes(peer) ? desired : current)),
      ),
    );
    const all = [desired, ...responses];
    return {
      memoryBudgetBytes: Math.min(...all.map((each) => each.memoryBudgetBytes)),
      requestWindowMs: Math.max(...all.map((each) => each.requestWindowMs)),
      requestBytesMax: Math.min(...all.map((each) => each.requestBytesMax)),
    };
  }
}
