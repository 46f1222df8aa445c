import { unreachable } from './assert.ts';
import type { Effect, RoleChanged } from './effect.ts';
import type { LogEntry } from './entry.ts';
import type { HardState } from './event.ts';
import type { LogId, PeerId } from '../../../common/model/ids.ts';
import type { Configuration } from './membership.ts';
import type { DisruptedLeader, HeartbeatResponse, Message } from './message.ts';
import type { Rejection } from '../../../common/model/rejection.ts';
import type { RaftState } from './state.ts';
import { roleName } from './step-down.ts';

/**
 * Deterministic one-line descriptions of messages, effects and state, for transcripts and traces.
 */

/** Formats a log id: entry 3 of term 2 is `3@2`. */
export const idText = ({ index, term }: LogId): string => `${index}@${term}`;

/**
 * Formats a configuration as `voters<-outgoing+learners[bound members]`. The outgoing voters appear
 * only in joint consensus (§6).
 */
export function configurationText(configuration: Configuration): string {
  const { voters, outgoing, learners, incarnations } = configuration;
  const half = outgoing === undefined ? '' : `<-${peersText(outgoing)}`;
  const others = learners.size === 0 ? '' : `+${peersText(learners)}`;
  return `${peersText(voters)}${half}${others}[${peersText(incarnations.keys())}]`;
}

/** Formats an entry as its id followed by its content. */
export function entryText(entry: LogEntry): string {
  switch (entry.kind) {
    case 'noOp':
      return `${idText(entry.id)} no-op`;
    case 'data':
      return `${idText(entry.id)} "${dataText(entry.data)}"`;
    case 'configuration':
      return `${idText(entry.id)} ${configurationText(entry.configuration.configuration)}`;
    default:
      return unreachable(entry);
  }
}

/** Formats a message as its name followed by its fields, without sender and recipient. */
export function messageText(message: Message): string {
  const name = messageName(message);
  return `${name.padEnd(15)} ${detailsOf(message).join(' ')}`.trimEnd();
}

/** Returns the short name of a message's type. */
export function messageName(message: Message): string {
  const { type } = message;
  if (type === 'voteRequest') return message.preVote ? 'preVote' : 'vote';
  if (type === 'voteResponse') return message.preVote ? 'preVoteReply' : 'voteReply';
  return type.replace('Request', '').replace('Response', 'Reply').replace('installS', 's');
}

/** Formats an effect as a short name and its details. */
export function effectText(effect: Effect): readonly [what: string, details: string] {
  switch (effect.type) {
    case 'send':
      return ['send', `${effect.message.to} ${messageText(effect.message)}`];
    case 'persist':
    case 'install':
      return writeText(effect);
    case 'compact':
      return ['compact', `the log starts at ${effect.firstKept}`];
    case 'commit':
      return ['commit', `up to ${effect.index}`];
    case 'fetch': {
      const range = `${effect.from}..${effect.to}`;
      return ['fetch', `${range} from disk for ${effect.peer}`];
    }
    case 'sendSnapshot':
      return ['offer', `the snapshot to ${effect.to}`];
    case 'downloadSnapshot': {
      const { lastIncluded } = effect.meta;
      return ['download', `snapshot ${idText(lastIncluded)} from ${effect.from}`];
    }
    default:
      return notificationText(effect);
  }
}

/** Formats a node's role, hard state, log, commit index and configuration as one line. */
export function statusText(state: RaftState): string {
  const { log, hardState, commitIndex, durableIndex } = state;
  const { index, configuration } = state.configurations.latest();
  const vote = hardState.votedFor ?? '-';
  const leader = state.leader ?? '-';
  return [
    roleName(state.role).padEnd(12),
    `term=${hardState.term} vote=${vote} leader=${leader}`,
    `log=${log.firstIndex()}..${idText(log.lastId())} durable=${durableIndex}`,
    `commit=${commitIndex}`,
    `config=${configurationText(configuration)} of ${index}`,
  ].join(' ');
}

function peersText(peers: Iterable<PeerId>): string {
  return [...peers].sort().join(',');
}

/** Keeps printable ASCII and escapes every other byte as a hexadecimal code. */
function dataText(data: Uint8Array): string {
  const characterOf = (byte: number): string =>
    byte >= 0x20 && byte < 0x7f
      ? String.fromCharCode(byte)
      : `\\x${byte.toString(16).padStart(2, '0')}`;
  return Array.from(data, characterOf).join('');
}

function detailsOf(message: Message): string[] {
  const term = `term=${message.term}`;
  switch (message.type) {
    case 'voteRequest':
      return [
        `${term} last=${idText(message.lastLog)}`,
        ...(message.triggered ? ['triggered'] : []),
        ...disruptedText(message.disrupted),
      ];
    case 'voteResponse': {
      const result = message.granted ? 'granted' : 'rejected';
      const lease = message.rejectedByLease ? ['by follower lease'] : [];
      return [term, result, ...lease, ...disruptedText(message.disrupted)];
    }
    case 'appendRequest': {
      const entries = message.entries.map(entryText).join(', ');
      const commit = `commit=${message.commitIndex}`;
      return [`${term} after=${idText(message.previous)} ${commit}`, `(${entries})`];
    }
    case 'appendResponse': {
      const { outcome } = message;
      const readonly = message.readonly ? ['read-only'] : [];
      if (outcome.accepted) return [term, `match=${outcome.matchIndex}`, ...readonly];
      const rejected = `rejected after=${outcome.previousIndex}`;
      return [term, rejected, `try=${idText(outcome.hint)}`, ...readonly];
    }
    default:
      return [term, ...otherDetailsOf(message)];
  }
}

type VoteOrAppend = 'voteRequest' | 'voteResponse' | 'appendRequest' | 'appendResponse';

function otherDetailsOf(message: Exclude<Message, { type: VoteOrAppend }>): string[] {
  switch (message.type) {
    case 'heartbeatRequest': {
      const transfer = transferText(message.transferId);
      return [`round=${message.round} commit=${message.commitIndex}`, ...transfer];
    }
    case 'heartbeatResponse': {
      const { round, transferId } = message;
      return [`round=${round}`, ...transferText(transferId), ...followerFlagsOf(message)];
    }
    case 'installSnapshotRequest': {
      const { lastIncluded, configuration } = message.meta;
      return [`${idText(lastIncluded)} ${configurationText(configuration.configuration)}`];
    }
    case 'installSnapshotResponse':
      return [message.accepted ? `match=${message.matchIndex}` : 'rejected'];
    case 'timeoutNow':
      return transferText(message.transferId);
    case 'readIndexRequest':
      return [requestText(message.requestId)];
    case 'readIndexResponse':
      return [requestText(message.requestId), `index=${message.index}`];
    default:
      return unreachable(message);
  }
}

function followerFlagsOf(response: HeartbeatResponse): string[] {
  return [
    ...(response.followerLeaseMs > 0 ? [`lease=${response.followerLeaseMs}`] : []),
    ...(response.hasSpace ? [] : ['full']),
    ...(response.readonly ? ['read-only'] : []),
    ...(response.installing ? ['installing'] : []),
    ...(response.regressed === true ? ['regressed'] : []),
    ...(response.impaired === true ? ['impaired'] : []),
  ];
}

function transferText(id: number): string[] {
  return id === 0 ? [] : [`transfer=${id}`];
}

function disruptedText(disrupted: DisruptedLeader | undefined): string[] {
  if (disrupted === undefined) return [];
  return [`(${disrupted.leader} of term ${disrupted.term} stepped down)`];
}

function writeText(
  effect: Extract<Effect, { type: 'persist' | 'install' }>,
): readonly [what: string, details: string] {
  const parts = effect.hardState === undefined ? [] : [hardStateText(effect.hardState)];
  if (effect.type === 'install') {
    const log = effect.resetLog ? 'in place of the log' : 'keeping the log after it';
    parts.push(`snapshot ${idText(effect.meta.lastIncluded)} ${log}`);
  } else {
    const { truncateFrom, entries } = effect.write;
    if (truncateFrom !== undefined) parts.push(`truncate from ${truncateFrom}`);
    if (entries.length > 0) parts.push(entries.map(entryText).join(', '));
  }
  const held = effect.thenSend.length;
  if (held > 0) parts.push(`then send ${held}`);
  return [effect.type, parts.join('; ')];
}

function hardStateText({ term, votedFor }: HardState): string {
  return `term=${term} vote=${votedFor ?? '-'}`;
}

type Notification = Exclude<
  Effect,
  {
    type:
      | 'send'
      | 'persist'
      | 'install'
      | 'compact'
      | 'commit'
      | 'fetch'
      | 'sendSnapshot'
      | 'downloadSnapshot';
  }
>;

function notificationText(effect: Notification): readonly [what: string, details: string] {
  switch (effect.type) {
    case 'proposed':
      return ['proposed', `${requestText(effect.requestId)} as ${idText(effect.id)}`];
    case 'readReady': {
      const how = effect.byLease ? ' by lease' : '';
      return ['read', `${requestText(effect.requestId)} ready at ${effect.index}${how}`];
    }
    case 'rejected':
      return ['rejected', `${requestText(effect.requestId)} ${rejectionText(effect.rejection)}`];
    case 'done':
      return ['done', `${requestText(effect.requestId)}${doneText(effect)}`];
    case 'roleChanged':
      return ['role', roleText(effect)];
    case 'configurationChanged': {
      const { index, configuration } = effect.configuration;
      return ['config', `${configurationText(configuration)} of ${index}`];
    }
    case 'logRegressed':
      return ['regressed', `${effect.peer} had acknowledged ${effect.acknowledged}`];
    case 'historyConflict':
      return ['conflict', `${effect.leader} of term ${effect.term} lacks ${idText(effect.entry)}`];
    case 'note':
      return ['note', `${effect.level}: ${effect.message}`];
    default:
      return unreachable(effect);
  }
}

function doneText({ oldVoters, newVoters }: Extract<Effect, { type: 'done' }>): string {
  if (oldVoters === undefined || newVoters === undefined) return '';
  return ` ${peersText(oldVoters)} -> ${peersText(newVoters)}`;
}

function roleText(effect: RoleChanged): string {
  const { previousRole, role, term, leader, reason } = effect;
  const change = previousRole === role ? role : `${previousRole} -> ${role}`;
  return `${change}, term ${term}, leader ${leader ?? '-'} (${reason.text})`;
}

const requestText = (requestId: number): string => `request ${requestId}`;

function rejectionText(rejection: Rejection): string {
  const outcome = rejection.outcome === 'unknown' ? ', outcome unknown' : '';
  const leader = rejection.leader === undefined ? '' : `, leader ${rejection.leader}`;
  return `${rejection.code} ${rejection.text}${leader}${outcome}`;
}
