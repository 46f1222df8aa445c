import { advanceChange } from '../../../server/raft/core/change.ts';
import { commitTo } from '../../../server/raft/core/commit.ts';
import type { Effect } from '../../../server/raft/core/effect.ts';
import type { Event } from '../../../server/raft/core/event.ts';
import { LogIndex, type PeerId } from '../../../common/model/ids.ts';
import type { Message } from '../../../server/raft/core/message.ts';
import { Outbox } from '../../../server/raft/core/outbox.ts';
import { matchIndexOf, type RaftState } from '../../../server/raft/core/state.ts';
import { step } from '../../../server/raft/core/step.ts';

type MessageOf<Type extends Message['type']> = Extract<Message, { readonly type: Type }>;

/** Returns the event's message if it has the given type. */
export function received<Type extends Message['type']>(
  event: Event,
  type: Type,
): MessageOf<Type> | undefined {
  if (event.type !== 'message' || event.message.type !== type) return undefined;
  // The cast is safe because the type was checked above.
  return event.message as MessageOf<Type>;
}

/** Returns a step function that rewrites incoming messages of one type. */
export function rewriteIncoming<Type extends Message['type']>(
  type: Type,
  change: (message: MessageOf<Type>, state: RaftState) => Message,
): typeof step {
  return (state, event) => {
    const message = received(event, type);
    if (message === undefined || event.type !== 'message') return step(state, event);
    return step(state, { ...event, message: change(message, state) });
  };
}

/** Returns a step function that rewrites every outgoing message. */
export function rewriteOutgoing(
  change: (message: Message, state: RaftState) => Message,
  inner = step,
): typeof step {
  return (state, event) =>
    inner(state, event).map((effect): Effect => {
      if (effect.type === 'send') return { ...effect, message: change(effect.message, state) };
      if (effect.type !== 'persist') return effect;
      return { ...effect, thenSend: effect.thenSend.map((message) => change(message, state)) };
    });
}

/**
 * Returns a step function in which a leader ignores its pending transfer for events of one type.
 */
export function ignoringTransfer(type: Event['type']): typeof step {
  return (state, event) => {
    const { role: leader } = state;
    if (event.type !== type || leader.type !== 'leader') return step(state, event);
    const { transfer } = leader;
    leader.transfer = undefined;
    const effects = step(state, event);
    leader.transfer = transfer;
    return effects;
  };
}

/** Returns a step function that sends messages of these types before their state is durable. */
export function sendEarly(types: readonly Message['type'][]): typeof step {
  return (state, event) =>
    step(state, event).flatMap((effect): Effect[] => {
      if (effect.type !== 'persist') return [effect];
      const isEarly = ({ type }: Message): boolean => types.includes(type);
      const early = effect.thenSend.filter(isEarly);
      const thenSend = effect.thenSend.filter((message) => !isEarly(message));
      return [
        ...early.map((message) => ({ type: 'send' as const, message })),
        { ...effect, thenSend },
      ];
    });
}

/**
 * A step function whose append rejections hint at a slightly lower index than necessary, which is
 * correct but slower. With exact hints, a follower's first accepted entries are always the
 * conflicting ones, which hides some classic bugs.
 */
export const lowHint = rewriteOutgoing((message) => {
  if (message.type !== 'appendResponse' || message.outcome.accepted) return message;
  const { hint } = message.outcome;
  const index = LogIndex(Math.max(0, hint.index - HINT_OFFSET));
  return { ...message, outcome: { ...message.outcome, hint: { ...hint, index } } };
});

const HINT_OFFSET = 4;

/** Returns a step function after which a leader commits the index that `held` returns. */
export function committing(
  held: (state: RaftState, matchIndex: (peer: PeerId) => LogIndex) => number,
): typeof step {
  return (state, event) => {
    const effects = step(state, event);
    const { role: leader } = state;
    if (leader.type !== 'leader') return effects;
    const index = LogIndex(held(state, (peer) => matchIndexOf(state, leader, peer)));
    if (index <= state.commitIndex || state.log.termAt(index) !== state.hardState.term) {
      return effects;
    }
    const out = new Outbox();
    commitTo(state, out, index);
    advanceChange(state, out, leader);
    return [...effects, ...out.finish(state)];
  };
}

/** Returns the highest index that at least `count` of these peers have. */
export function heldBy(
  peers: Iterable<PeerId>,
  count: number,
  matchIndex: (peer: PeerId) => LogIndex,
): number {
  return [...peers].map(matchIndex).toSorted((a, b) => b - a)[count - 1] ?? 0;
}
