import type { Effect, RoleChanged } from '../../../server/raft/core/effect.ts';
import type { Event } from '../../../server/raft/core/event.ts';
import type { Message } from '../../../server/raft/core/message.ts';
import type { RaftState } from '../../../server/raft/core/state.ts';
import type { BeforeStep } from '../observers/group-observer.ts';

/** One step of a Raft core: its input event, its effects, and its state before and after. */
export type CoreStep = {
  readonly before: BeforeStep;
  readonly event: Event;
  readonly effects: readonly Effect[];
  readonly state: RaftState;
};

export type StepListener = (step: CoreStep) => void;

/**
 * Rarely taken branches of the core, where classic Raft bugs occur. The report counts them to show
 * that the simulation covers each one.
 */
const BRANCHES = [
  'a follower truncates its log',
  'a follower truncates a configuration entry',
  'a follower rejects entries after a gap',
  'a leader reads old entries from its disk',
  'a snapshot replaces a log',
  'a snapshot is saved in joint consensus',
  'a leader is elected in joint consensus',
  'a leader without a majority steps down',
  'a removed leader steps down',
  'a leadership transfer completes',
  'a leadership transfer is aborted',
  'a candidate steps down for a leader',
  'a pre-vote is rejected by the follower lease',
  'a vote request is rejected',
  'a leader disconnects from a follower',
  'a read is served by lease',
  'a read waits for a heartbeat round',
  'a member requests a read index',
  'a membership change fails',
  'a node wakes up late',
] as const;

export type Branch = (typeof BRANCHES)[number];

/** Counts how often each branch was taken. */
export class ReachedBranches {
  readonly #counts = new Map<Branch, number>(BRANCHES.map((branch) => [branch, 0]));

  counts(): Readonly<Record<string, number>> {
    return Object.fromEntries(this.#counts);
  }

  readonly stepped: StepListener = (step) => {
    const { event, state } = step;
    if (event.type === 'tick') {
      if (event.lateByMs > 0) this.#reach('a node wakes up late');
    } else if (event.type === 'snapshotSaved') {
      const isJoint = event.meta.configuration.configuration.outgoing !== undefined;
      if (isJoint) this.#reach('a snapshot is saved in joint consensus');
    }
    const disconnected =
      event.type === 'peerDisconnected' && state.leaderDisconnectedAt !== undefined;
    if (disconnected) this.#reach('a leader disconnects from a follower');
    for (const effect of step.effects) this.#inspect(step, effect);
  };

  #inspect(step: CoreStep, effect: Effect): void {
    switch (effect.type) {
      case 'send':
        return this.#sent(effect.message);
      case 'persist':
        return this.#persisted(step, effect);
      case 'install':
        return effect.resetLog ? this.#reach('a snapshot replaces a log') : undefined;
      case 'fetch':
        return this.#reach('a leader reads old entries from its disk');
      case 'readReady':
        return this.#reach(
          effect.byLease ? 'a read is served by lease' : 'a read waits for a heartbeat round',
        );
      case 'rejected':
        return effect.rejection.code === 'ECATCHUP'
          ? this.#reach('a membership change fails')
          : undefined;
      case 'roleChanged':
        return this.#roleChanged(step, effect);
      default:
        return undefined;
    }
  }

  #persisted({ before }: CoreStep, effect: Extract<Effect, { type: 'persist' }>): void {
    const { truncateFrom } = effect.write;
    for (const message of effect.thenSend) this.#sent(message);
    if (truncateFrom === undefined) return;
    this.#reach('a follower truncates its log');
    const isCutOff = truncateFrom <= before.configuration.index;
    if (isCutOff) this.#reach('a follower truncates a configuration entry');
  }

  #sent(message: Message): void {
    if (message.type === 'readIndexRequest') {
      this.#reach('a member requests a read index');
    } else if (message.type === 'appendResponse') {
      if (!message.outcome.accepted) this.#reach('a follower rejects entries after a gap');
    } else if (message.type === 'voteResponse' && !message.granted) {
      if (!message.preVote) this.#reach('a vote request is rejected');
      else if (message.rejectedByLease) this.#reach('a pre-vote is rejected by the follower lease');
    }
  }

  #roleChanged({ state }: CoreStep, effect: RoleChanged): void {
    const { previousRole, role } = effect;
    if (role === 'follower') this.#follows(effect);
    else if (role !== 'leader') return;
    else if (previousRole === 'transferring') this.#reach('a leadership transfer is aborted');
    else if (state.configurations.latest().configuration.outgoing !== undefined) {
      this.#reach('a leader is elected in joint consensus');
    }
  }

  #follows({ previousRole, reason }: RoleChanged): void {
    if (previousRole === 'transferring') this.#reach('a leadership transfer completes');
    else if (previousRole === 'candidate') {
      if (reason.code === 'ENEWLEADER') this.#reach('a candidate steps down for a leader');
    } else if (previousRole === 'leader') {
      if (reason.code === 'ERAFTTIMEDOUT') this.#reach('a leader without a majority steps down');
      if (reason.code === 'ELEADERREMOVED') this.#reach('a removed leader steps down');
    }
  }

  #reach(branch: Branch): void {
    this.#counts.set(branch, (this.#counts.get(branch) ?? 0) + 1);
  }
}
