import { isMemberOnly } from '../../../proto/counters/row-reader.ts';
import type { Rows } from '../../../proto/counters/rows.ts';
import type { Clock } from '../../raft/index.ts';
import { notActivated, upgradePending, version3Pending } from './failures.ts';
import type { Failure } from '../../../proto/counters/failure.ts';
import type { AtomicStateMachine } from '../state-machine.ts';
import type { ServiceNode } from './service-node.ts';

/** The newest format of entries and snapshots that the counter server reads and writes. */
export const FORMAT_VERSION_MAX = 3;
/** The version that a `configure` entry activates. Version 3 adds operations, but no state. */
export const STATE_FORMAT_VERSION = 2;

/**
 * Whether format version 2 is in use (`active`), is expected within moments (`imminent`), or waits
 * for an upgrade or for the group to accept writes (`blocked`).
 */
export type ActivationPhase = 'active' | 'imminent' | 'blocked';

/** How long activation may take once a leader is known. It covers Raft's wait for absent members. */
const IMMINENT_MS_MAX = 3_000;

/** Derives the activation phase from what this member knows. */
export class Activation {
  readonly #node: ServiceNode;
  readonly #stateMachine: AtomicStateMachine;
  readonly #clock: Clock;
  #expectedSince: number | undefined;

  constructor(node: ServiceNode, stateMachine: AtomicStateMachine, clock: Clock) {
    this.#node = node;
    this.#stateMachine = stateMachine;
    this.#clock = clock;
  }

  /** Must be called regularly, because it measures for how long activation has been expected. */
  phase(): ActivationPhase {
    if (this.#stateMachine.state.formatVersion > 1) return 'active';
    const isExpected = this.#isExpected();
    if (!isExpected || this.#node.leaderId() === undefined) {
      this.#expectedSince = undefined;
      return isExpected ? 'imminent' : 'blocked';
    }
    const now = this.#clock.now();
    this.#expectedSince ??= now;
    return now - this.#expectedSince < IMMINENT_MS_MAX ? 'imminent' : 'blocked';
  }

  /** Returns the failure of a request that needs format version 2. */
  rejection(): Failure {
    const status = this.#node.formatStatus(STATE_FORMAT_VERSION);
    if (status.version < STATE_FORMAT_VERSION) return upgradePending(oldMembers(status));
    if (this.#node.isLeader()) return upgradePending([]);
    // Only the leader knows whether it waits for more memory.
    return notActivated("the leader has activated them: try again, and then see the leader's log");
  }

  /** Whether every member can read the operations of format version 3. */
  hasVersion3(): boolean {
    return this.#node.formatStatus().version >= 3;
  }

  /** Returns a failure if the rows need format version 3 and a member cannot read that yet. */
  checkRows(rows: Rows): Failure | undefined {
    if (!isMemberOnly(rows) || this.hasVersion3()) return undefined;
    return version3Pending(oldMembers(this.#node.formatStatus()));
  }

  #isExpected(): boolean {
    const { version, older, unbound, others } = this.#node.formatStatus(STATE_FORMAT_VERSION);
    if (version >= STATE_FORMAT_VERSION) return true;
    // A leader raises the version at the latest in the entry that binds the last member. If all are
    // bound and the version is still low, then one of them is old, even if this member has not
    // heard from it.
    return older.length === 0 && (unbound.length > 0 || others.length === 0);
  }
}

/** Returns the members that lack the desired version, or may lack it. */
function oldMembers(status: ReturnType<ServiceNode['formatStatus']>): string[] {
  const { older, unknown, unbound } = status;
  return [...older, ...unknown.filter((peer) => !unbound.includes(peer))];
}
