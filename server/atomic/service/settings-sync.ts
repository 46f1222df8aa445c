import { messageOf } from '../../../proto/model/error.ts';
import type { Clock, Logger, PeerId, Term } from '../../raft/index.ts';
import type { AtomicStateMachine } from '../state-machine.ts';
import { encodeConfigure } from '../state/command.ts';
import type { Settings } from '../state/settings.ts';
import { STATE_FORMAT_VERSION } from './activation.ts';
import { BUDGET_MIB_MIN, MIB } from './desired-settings.ts';
import type { ServiceNode } from './service-node.ts';

export type SettingsSyncDependencies = {
  readonly node: ServiceNode;
  readonly stateMachine: AtomicStateMachine;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly desired: Settings;
  readonly fetchDesired: ((peer: PeerId) => Promise<Settings>) | undefined;
  readonly hashSeed: Uint8Array;
};

const REFRESH_INTERVAL_MS = 5_000;
const RETRY_MS = 200;

/**
 * Activates format version 2 and keeps the replicated settings in line with the members' flags and
 * memory limits. The result does not depend on which member is the leader.
 */
export class SettingsSync {
  readonly #deps: SettingsSyncDependencies;
  /** The term and members of the last refresh. A change starts the next one at once. */
  #refreshedFor = '';
  #dueAt = -Infinity;
  #isRunning = false;
  #awaitedCondition: string | undefined;

  constructor(deps: SettingsSyncDependencies) {
    this.#deps = deps;
  }

  /** What activation waits for although every member supports it, with the remedy. */
  get awaitedCondition(): string | undefined {
    return this.#awaitedCondition;
  }

  /** Starts a refresh if this member is the leader and one is due. */
  poll(): void {
    const { node, stateMachine, clock } = this.#deps;
    const term = stateMachine.leaderTerm;
    if (term === undefined || this.#isRunning) return;
    const { version, others } = node.formatStatus();
    if (version < STATE_FORMAT_VERSION) return;
    const subject = [term, ...others].join();
    if (subject === this.#refreshedFor && clock.now() < this.#dueAt) return;
    this.#refreshedFor = subject;
    void this.#refresh(term);
  }

  async #refresh(term: Term): Promise<void> {
    const { stateMachine, clock, logger } = this.#deps;
    this.#isRunning = true;
    try {
      const current = stateMachine.state.settings ?? (await this.#activate(term));
      if (current !== undefined) await this.#update(term, current);
      this.#dueAt = clock.now() + REFRESH_INTERVAL_MS;
    } catch (error) {
      logger.debug('cannot replicate the settings now', { reason: messageOf(error) });
      const isActive = stateMachine.state.settings !== undefined;
      this.#dueAt = clock.now() + (isActive ? REFRESH_INTERVAL_MS : RETRY_MS);
    } finally {
      this.#isRunning = false;
    }
  }

  /**
   * Activates format version 2, unless the existing counters exceed the memory budget. Converting
   * them could then exhaust the memory of all members at the same entry, again after each restart.
   */
  async #activate(term: Term): Promise<Settings | undefined> {
    const { stateMachine, logger, desired } = this.#deps;
    const { keyBytes } = stateMachine.state.usage();
    // Callers of a new group are waiting, so it does not wait for the other members.
    if (keyBytes <= BUDGET_MIB_MIN * MIB) return this.#configure(term, desired);
    const settings = await this.#agreedSettings(desired);
    const previous = this.#awaitedCondition;
    this.#awaitedCondition = budgetCondition(keyBytes, settings);
    if (this.#awaitedCondition === undefined) return this.#configure(term, settings);
    if (previous === undefined) {
      logger.warn(`format version 2 is activated only after ${this.#awaitedCondition}`);
    }
    return undefined;
  }

  async #update(term: Term, current: Settings): Promise<void> {
    const agreed = await this.#agreedSettings(current);
    if (!areEqual(agreed, current)) await this.#configure(term, agreed);
  }

  async #configure(term: Term, settings: Settings): Promise<Settings> {
    const { node, logger, hashSeed } = this.#deps;
    await node.apply({ data: encodeConfigure(hashSeed, settings), expectedTerm: term });
    logger.info('the group uses format version 2 with these settings', settings);
    return settings;
  }

  /**
   * Returns the smallest sizes and the longest window that any member desires. A member that does
   * not respond may be the one that needs the current settings, so it counts as desiring them.
   */
  async #agreedSettings(current: Settings): Promise<Settings> {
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

function budgetCondition(keyBytes: number, { memoryBudgetBytes }: Settings): string | undefined {
  if (keyBytes <= memoryBudgetBytes) return undefined;
  return (
    `the existing counters (${Math.ceil(keyBytes / MIB)} MiB) fit in the memory budget ` +
    `(${Math.floor(memoryBudgetBytes / MIB)} MiB): raise the memory limit or memory_budget_mib ` +
    'of every member'
  );
}

function areEqual(first: Settings, second: Settings): boolean {
  return (
    first.memoryBudgetBytes === second.memoryBudgetBytes &&
    first.requestWindowMs === second.requestWindowMs &&
    first.requestBytesMax === second.requestBytesMax
  );
}
