import type { Clock, Term } from '../../../raft/index.ts';
import type { AtomicStateMachine } from '../../state-machine.ts';

/**
 * The clock by which keys expire. The leader writes its time into entries, as their stamp. Group
 * time is the highest stamp of earlier terms, plus the monotonic time that has passed in this term.
 * See docs/design/service.md#group-time.
 */
export class GroupClock {
  readonly #clock: Clock;
  readonly #stateMachine: AtomicStateMachine;
  #start: { readonly term: Term; readonly groupMs: number; readonly localMs: number } | undefined;

  constructor(clock: Clock, stateMachine: AtomicStateMachine) {
    this.#clock = clock;
    this.#stateMachine = stateMachine;
  }

  /** Returns whole milliseconds. A member that is not the leader returns the last applied stamp. */
  now(): number {
    const { leaderTerm: term, state } = this.#stateMachine;
    if (term === undefined) return state.timeMs;
    const localMs = this.#clock.now();
    // `leaderTerm` is set only after all entries of earlier terms have been applied.
    if (this.#start?.term !== term) this.#start = { term, groupMs: state.timeMs, localMs };
    return this.#start.groupMs + Math.floor(localMs - this.#start.localMs);
  }
}
