import type { Event } from '../../../server/raft/core/event.ts';
import type { LogId } from '../../../common/model/ids.ts';
import type { Configuration } from '../../../server/raft/core/membership.ts';
import type { Message } from '../../../server/raft/core/message.ts';
import type { CoreStep } from './branches.ts';

/**
 * Formats a step as one line of JSON (the event, the resulting state and the messages sent), for
 * trace validation against an external specification.
 */
export function coreTraceLine({ state, event, effects }: CoreStep): string {
  const { options, hardState, commitIndex, log, role } = state;
  const sent = effects.flatMap((effect) => {
    if (effect.type === 'send') return [effect.message];
    return effect.type === 'persist' || effect.type === 'install' ? effect.thenSend : [];
  });
  const { index, configuration } = state.configurations.latest();
  return JSON.stringify({
    event: event.type,
    node: options.id,
    term: hardState.term,
    vote: hardState.votedFor ?? null,
    commit: commitIndex,
    role: role.type,
    log: idOf(log.lastId()),
    configuration: { index, ...membersOf(configuration) },
    ...messageOf(event),
    ...(sent.length > 0 && { sent: sent.map(shortMessage) }),
  });
}

function messageOf(event: Event): { readonly message?: object } {
  return event.type === 'message' ? { message: shortMessage(event.message) } : {};
}

/** Omits entry payloads, which specifications do not model. */
function shortMessage(message: Message): object {
  if (message.type === 'appendRequest') {
    return { ...message, entries: message.entries.map(({ id, kind }) => ({ ...idOf(id), kind })) };
  }
  if (message.type !== 'installSnapshotRequest') return message;
  const { lastIncluded, configuration } = message.meta;
  const snapshot = { ...idOf(lastIncluded), ...membersOf(configuration.configuration) };
  return { ...message, meta: snapshot };
}

function idOf({ term, index }: LogId): LogId {
  return { term, index };
}

function membersOf({ voters, outgoing, learners }: Configuration): object {
  return {
    voters: [...voters],
    ...(outgoing !== undefined && { outgoing: [...outgoing] }),
    ...(learners.size > 0 && { learners: [...learners] }),
  };
}
