import type * as wire from '../../../../proto/gen/raft/v1/raft.ts';
import { unreachable } from '../../core/assert.ts';
import type { LogEntry } from '../../core/entry.ts';
import {
  Incarnation,
  Lineage,
  LogIndex,
  Term,
  type LogId,
  type PeerId,
} from '../../../../common/model/ids.ts';
import type {
  AppendOutcome,
  AppendRequest,
  AppendResponse,
  DisruptedLeader,
  HeartbeatRequest,
  HeartbeatResponse,
  Message,
} from '../../core/message.ts';
import { LINEAGE_LENGTH_MAX } from '../../../../common/model/lineage-path.ts';
import { parsePeerId } from '../../../../common/model/peer-id.ts';
import {
  electionsFrom,
  snapshotMetaFromMessage,
  snapshotMetaToMessage,
} from '../../encoding/configuration-payload.ts';
import { decodeRecords, RECORD_HEADER_BYTES, recordsOf } from '../../encoding/record.ts';
import type { AddressedMessage } from '../transport.ts';

/** Data from the network is not a valid message. The message is dropped and counted. */
export class WireError extends Error {
  override readonly name = 'WireError';
}

/** The message kinds that are sent on the stream of their request. */
export type Response = Extract<Message, { readonly type: `${string}Response` }>;

/** The fields that all messages of a batch share. */
export type BatchEnvelope = Pick<AddressedMessage, 'group' | 'clusterId' | 'lineage'> &
  Pick<Message, 'from' | 'fromIncarnation' | 'to' | 'toIncarnation'>;

/** The maximum length of a received group name, cluster ID or incarnation. */
const NAME_LENGTH_MAX = 256;
const COPY_ID_LENGTH_MAX = 64;

export function isResponse(message: Message): message is Response {
  switch (message.type) {
    case 'voteResponse':
    case 'appendResponse':
    case 'heartbeatResponse':
    case 'installSnapshotResponse':
    case 'readIndexResponse':
      return true;
    case 'voteRequest':
    case 'appendRequest':
    case 'heartbeatRequest':
    case 'installSnapshotRequest':
    case 'timeoutNow':
    case 'readIndexRequest':
      return false;
    default:
      return unreachable(message);
  }
}

/** Converts a message to its generated protobuf type. */
export function messageToWire(message: Message): wire.PeerMessage {
  return { term: message.term, body: bodyToWire(message) };
}

/** The generated encoders read only their own fields, so most messages are passed as they are. */
function bodyToWire(message: Message): wire.PeerMessage['body'] {
  const { type } = message;
  switch (type) {
    case 'appendRequest':
      return { $case: type, appendRequest: appendRequestToWire(message) };
    case 'appendResponse':
      return { $case: type, appendResponse: { ...message.outcome, readonly: message.readonly } };
    case 'heartbeatRequest':
      return { $case: type, heartbeatRequest: message };
    case 'heartbeatResponse':
      return { $case: type, heartbeatResponse: heartbeatResponseToWire(message) };
    case 'voteRequest':
      return { $case: type, voteRequest: message };
    case 'voteResponse':
      return { $case: type, voteResponse: message };
    case 'installSnapshotRequest': {
      const meta = snapshotMetaToMessage(message.meta);
      return { $case: type, installSnapshotRequest: { meta, copyId: message.copyId } };
    }
    case 'installSnapshotResponse':
      return { $case: type, installSnapshotResponse: message };
    case 'timeoutNow':
      return { $case: type, timeoutNow: { transferId: message.transferId } };
    case 'readIndexRequest':
      return { $case: type, readIndexRequest: message };
    case 'readIndexResponse':
      return { $case: type, readIndexResponse: message };
    default:
      return unreachable(message);
  }
}

function appendRequestToWire(request: AppendRequest): wire.AppendRequest {
  const { previous, commitIndex, entries, elections = [] } = request;
  // An entry caches its record, so it is encoded once for the log and all followers.
  const records = recordsOf(entries);
  return { previous, commitIndex, records, elections: [...elections] };
}

function heartbeatResponseToWire(response: HeartbeatResponse): wire.HeartbeatResponse {
  const followerLeaseMs = Math.floor(response.followerLeaseMs);
  const unreachableVoters = [...(response.unreachableVoters ?? [])];
  return { ...response, followerLeaseMs, unreachableVoters };
}

/** @throws WireError if a field is missing or too long, or a peer ID is invalid. */
export function envelopeFromWire(batch: wire.PeerBatch): BatchEnvelope {
  const { lineage, toIncarnation } = batch;
  return {
    group: name(batch.group, 'group'),
    clusterId: shortText(batch.clusterId, 'cluster id'),
    lineage:
      lineage === undefined ? undefined : Lineage(name(lineage, 'lineage', LINEAGE_LENGTH_MAX)),
    from: peer(batch.from),
    fromIncarnation: Incarnation(name(batch.fromIncarnation, 'sender incarnation')),
    to: peer(batch.to),
    toIncarnation:
      toIncarnation === undefined
        ? undefined
        : Incarnation(name(toIncarnation, 'receiver incarnation')),
  };
}

/**
 * Validates a decoded message and converts it to the core's type.
 *
 * @throws WireError, RangeError, or RaftError EIO for corrupt records.
 */
export function messageFromWire(envelope: BatchEnvelope, message: wire.PeerMessage): Message {
  const { from, fromIncarnation, to, toIncarnation } = envelope;
  const header = { term: Term(message.term), from, fromIncarnation, to, toIncarnation };
  const { body } = message;
  if (body === undefined) throw new WireError('unknown message kind');
  switch (body.$case) {
    case 'appendRequest':
      return appendRequest(header, body.appendRequest);
    case 'appendResponse':
      return appendResponse(header, body.appendResponse);
    case 'heartbeatRequest':
      return heartbeatRequest(header, body.heartbeatRequest);
    case 'heartbeatResponse':
      return heartbeatResponse(header, body.heartbeatResponse);
    case 'readIndexRequest':
      return { ...header, type: body.$case, ...readIndexFields(body.readIndexRequest) };
    case 'readIndexResponse': {
      const index = LogIndex(body.readIndexResponse.index);
      return { ...header, type: body.$case, ...readIndexFields(body.readIndexResponse), index };
    }
    default:
      return infrequentFromWire(header, body);
  }
}

/** The fields that every message has. */
type Header = Pick<Message, 'term' | 'from' | 'fromIncarnation' | 'to' | 'toIncarnation'>;

type InfrequentBody = Extract<
  wire.PeerMessage['body'],
  {
    $case:
      | 'voteRequest'
      | 'voteResponse'
      | 'installSnapshotRequest'
      | 'installSnapshotResponse'
      | 'timeoutNow';
  }
>;

function infrequentFromWire(header: Header, body: InfrequentBody): Message {
  switch (body.$case) {
    case 'voteRequest':
      return { type: body.$case, ...header, ...voteRequest(body.voteRequest) };
    case 'voteResponse':
      return { type: body.$case, ...header, ...voteResponse(body.voteResponse) };
    case 'installSnapshotRequest':
      return { type: body.$case, ...header, ...installSnapshot(body.installSnapshotRequest) };
    case 'installSnapshotResponse': {
      const { accepted, matchIndex } = body.installSnapshotResponse;
      return { type: body.$case, ...header, accepted, matchIndex: LogIndex(matchIndex) };
    }
    case 'timeoutNow':
      return { type: body.$case, ...header, transferId: counter(body.timeoutNow.transferId) };
    default:
      return unreachable(body);
  }
}

function appendRequest(header: Header, request: wire.AppendRequest): AppendRequest {
  const previous = logId(request.previous, 'previous entry');
  const entries = decodeRecords(request.records, LogIndex(previous.index + 1));
  checkEntries(entries, { previous, term: header.term, recordsBytes: request.records.length });
  const commitIndex = LogIndex(request.commitIndex);
  return {
    ...header,
    type: 'appendRequest',
    previous,
    entries,
    commitIndex,
    ...electionsFrom(request.elections),
  };
}

/** Checks that entry terms never decrease and do not exceed the leader's term (§5.3). */
function checkEntries(
  entries: readonly LogEntry[],
  expected: { readonly previous: LogId; readonly term: Term; readonly recordsBytes: number },
): void {
  let term = expected.previous.term;
  let bytes = 0;
  for (const { id, record } of entries) {
    if (id.term < term) throw new WireError(`the term decreases at entry ${id.index}`);
    term = id.term;
    bytes += record?.length ?? RECORD_HEADER_BYTES;
  }
  if (term > expected.term) throw new WireError('an entry has a higher term than its leader');
  if (bytes !== expected.recordsBytes)
    throw new WireError('unexpected bytes after the last record');
}

function appendResponse(header: Header, response: wire.AppendResponse): AppendResponse {
  const outcome = appendOutcome(response);
  return { ...header, type: 'appendResponse', outcome, readonly: response.readonly };
}

function appendOutcome({ matchIndex, previousIndex, hint }: wire.AppendResponse): AppendOutcome {
  if (matchIndex !== undefined) return { accepted: true, matchIndex: LogIndex(matchIndex) };
  if (previousIndex === undefined) throw new WireError('an append response without an outcome');
  return {
    accepted: false,
    previousIndex: LogIndex(previousIndex),
    hint: logId(hint, 'hint'),
  };
}

function heartbeatRequest(header: Header, request: wire.HeartbeatRequest): HeartbeatRequest {
  const { commitTerm, conflict } = request;
  return {
    ...header,
    type: 'heartbeatRequest',
    commitIndex: LogIndex(request.commitIndex),
    round: counter(request.round),
    transferId: counter(request.transferId),
    commitTerm: Term(commitTerm),
    ...(conflict !== undefined && { conflict: logId(conflict, 'conflicting entry') }),
  };
}

function heartbeatResponse(header: Header, response: wire.HeartbeatResponse): HeartbeatResponse {
  const { regressed, impaired, lastLog, committed, lastElectionId, committedElectionId } = response;
  const unreachableVoters = response.unreachableVoters.map(peer);
  return {
    ...header,
    type: 'heartbeatResponse',
    round: counter(response.round),
    transferId: counter(response.transferId),
    readonly: response.readonly,
    installing: response.installing,
    followerLeaseMs: counter(response.followerLeaseMs),
    hasSpace: response.hasSpace,
    ...(regressed !== undefined && { regressed }),
    ...(impaired !== undefined && { impaired }),
    lastLog: logId(lastLog, 'last entry'),
    ...(committed !== undefined && { committed: logId(committed, 'committed entry') }),
    ...(lastElectionId !== undefined && { lastElectionId }),
    ...(committedElectionId !== undefined && { committedElectionId }),
    ...(unreachableVoters.length > 0 && { unreachableVoters }),
  };
}

function voteRequest({ preVote, lastLog, triggered, disrupted }: wire.VoteRequest) {
  return {
    preVote,
    lastLog: logId(lastLog, 'last entry'),
    triggered,
    ...(disrupted !== undefined && { disrupted: disruptedLeader(disrupted) }),
  };
}

function voteResponse(response: wire.VoteResponse) {
  const { preVote, requestTerm, granted, rejectedByLease, disrupted } = response;
  return {
    preVote,
    requestTerm: Term(requestTerm),
    granted,
    rejectedByLease,
    ...(disrupted !== undefined && { disrupted: disruptedLeader(disrupted) }),
  };
}

function installSnapshot({ meta, copyId }: wire.InstallSnapshotRequest) {
  if (copyId === '' || copyId.length > COPY_ID_LENGTH_MAX) {
    throw new WireError('an install-snapshot request has an invalid copy ID');
  }
  if (meta === undefined) throw new WireError('the snapshot meta is missing');
  return { meta: snapshotMetaFromMessage(meta), copyId };
}

function readIndexFields({ requestId, epoch }: wire.ReadIndexRequest) {
  return { requestId: counter(requestId), epoch: counter(epoch) };
}

function disruptedLeader({ leader, term }: wire.DisruptedLeader): DisruptedLeader {
  return { leader: peer(leader), term: Term(term) };
}

function logId(id: wire.LogId | undefined, what: string): LogId {
  if (id === undefined) throw new WireError(`the ${what} is missing`);
  return { term: Term(id.term), index: LogIndex(id.index) };
}

function counter(value: number): number {
  if (!Number.isSafeInteger(value) || value < 0) throw new WireError('a counter is out of range');
  return value;
}

/** Parses a received peer ID. Requires the canonical form, so that IDs compare as strings. */
export function peer(text: string): PeerId {
  const parsed = parsePeerId(text);
  if (!parsed.ok) throw new WireError(parsed.reason);
  if (parsed.peer !== text) throw new WireError('a peer id is not in canonical form');
  return parsed.peer;
}

/** Validates a required name. Throws WireError if it is empty or too long. */
export function name(text: string, what: string, lengthMax = NAME_LENGTH_MAX): string {
  if (text === '') throw new WireError(`the ${what} is missing`);
  return shortText(text, what, lengthMax);
}

function shortText(text: string, what: string, lengthMax = NAME_LENGTH_MAX): string {
  if (text.length > lengthMax) throw new WireError(`the ${what} is too long`);
  return text;
}
