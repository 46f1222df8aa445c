import type { Effect, RoleChanged } from '../../server/raft/core/effect.ts';
import type { Event } from '../../server/raft/core/event.ts';
import type { Message } from '../../server/raft/core/message.ts';
import type { RaftState } from '../../server/raft/core/state.ts';
import type { BeforeStep } from './group-observer.ts';

/** One step of one core: what came in, what went out, and the state on both sides. */
export type CoreStep = {
  readonly before: BeforeStep;
  readonly event: Event;
  readonly effects: readonly Effect[];
  readonly state: RaftState;
};

export type StepListener = (step: CoreStep) => void;

/**
 * Branches of the core that are taken seldom, and where the classical bugs live. Simulations that never
 * reach one of them prove nothing about it.
 */
export const BRANCHES = [
  'a follower cuts its log',
  'a follower cuts a configuration off its log',
  'a follower refuses entries after a gap',
  'a leader reads old entries from its disk',
  'a snapshot takes the place of a log',
  'a snapshot is saved in joint consensus',
  'a leader is elected in joint consensus',
  'a leader without a majority steps down',
  'a removed leader steps down',
  'a leadership is handed over',
  'a hand-over is given up',
  'a candidate gives way to a leader',
  'a pre-vote is refused for hearing a leader',
  'a vote is refused',
  'a leader hangs up on a follower',
  'a read is answered by lease',
  'a read waits for its round',
  'a member asks the leader for a read',
  'a change of members fails',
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
    const hungUp = event.type === 'peerDisconnected' && state.leaderDisconnectedAt !== undefined;
    if (hungUp) this.#reach('a leader hangs up on a follower');
    for (const effect of step.effects) this.#look(step, effect);
  };

  #look(step: CoreStep, effect: Effect): void {
    switch (effect.type) {
      case 'send':
        return this.#said(effect.message);
      case 'persist':
        return this.#persisted(step, effect);
      case 'install':
        return effect.resetLog ? this.#reach('a snapshot takes the place of a log') : undefined;
      case 'fetch':
        return this.#reach('a leader reads old entries from its disk');
      case 'readReady':
        return this.#reach(
          effect.byLease ? 'a read is answered by lease' : 'a read waits for its round',
        );
      case 'rejected':
        return effect.rejection.code === 'ECATCHUP'
          ? this.#reach('a change of members fails')
          : undefined;
      case 'roleChanged':
        return this.#roleChanged(step, effect);
      default:
        return undefined;
    }
  }

  #persisted({ before }: CoreStep, effect: Extract<Effect, { type: 'persist' }>): void {
    const { truncateFrom } = effect.write;
    for (const message of effect.thenSend) this.#said(message);
    if (truncateFrom === undefined) return;
    this.#reach('a follower cuts its log');
    const isCutOff = truncateFrom <= before.configuration.index;
    if (isCutOff) this.#reach('a follower cuts a configuration off its log');
  }

  #said(message: Message): void {
    if (message.type === 'readIndexRequest') {
      this.#reach('a member asks the leader for a read');
    } else if (message.type === 'appendResponse') {
      if (!message.outcome.accepted) this.#reach('a follower refuses entries after a gap');
    } else if (message.type === 'voteResponse' && !message.granted) {
      if (!message.preVote) this.#reach('a vote is refused');
      else if (message.rejectedByLease) this.#reach('a pre-vote is refused for hearing a leader');
    }
  }

  #roleChanged({ state }: CoreStep, effect: RoleChanged): void {
    const { previousRole, role } = effect;
    if (role === 'follower') this.#follows(effect);
    else if (role !== 'leader') return;
    else if (previousRole === 'transferring') this.#reach('a hand-over is given up');
    else if (state.configurations.latest().configuration.outgoing !== undefined) {
      this.#reach('a leader is elected in joint consensus');
    }
  }

  #follows({ previousRole, reason }: RoleChanged): void {
    if (previousRole === 'transferring') this.#reach('a leadership is handed over');
    else if (previousRole === 'candidate') {
      if (reason.code === 'ENEWLEADER') this.#reach('a candidate gives way to a leader');
    } else if (previousRole === 'leader') {
      if (reason.code === 'ERAFTTIMEDOUT') this.#reach('a leader without a majority steps down');
      if (reason.code === 'ELEADERREMOVED') this.#reach('a removed leader steps down');
    }
  }

  #reach(branch: Branch): void {
    this.#counts.set(branch, (this.#counts.get(branch) ?? 0) + 1);
  }
}
