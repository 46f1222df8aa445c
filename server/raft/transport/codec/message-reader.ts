import * as wire from '../../../../proto/gen/raft/v1/raft.ts';
import type { WireReader } from './wire-reader.ts';

const NOTHING = new Uint8Array(0);

/**
 * Decodes a PeerMessage. Appends and heartbeats are decoded here; the slower generated code decodes
 * the other kinds.
 *
 * @throws WireError, or an Error from the generated code, if the message is invalid.
 */
export function readPeerMessage(reader: WireReader): wire.PeerMessage {
  let term = 0;
  let body: wire.PeerMessage['body'];
  for (let field = reader.field(); field !== 0; field = reader.field()) {
    if (field === 1) {
      term = reader.integer();
    } else {
      const frequent = readBody(field, reader);
      if (frequent === undefined) return wire.PeerMessage.decode(reader.whole());
      body = frequent;
    }
  }
  return { term, body };
}

function readBody(field: number, reader: WireReader): wire.PeerMessage['body'] {
  switch (field) {
    case 4:
      return { $case: 'appendRequest', appendRequest: readAppendRequest(reader.nested()) };
    case 5:
      return { $case: 'appendResponse', appendResponse: readAppendResponse(reader.nested()) };
    case 6:
      return { $case: 'heartbeatRequest', heartbeatRequest: readHeartbeatRequest(reader.nested()) };
    case 7:
      return {
        $case: 'heartbeatResponse',
        heartbeatResponse: readHeartbeatResponse(reader.nested()),
      };
    default:
      return undefined;
  }
}

function readAppendRequest(reader: WireReader): wire.AppendRequest {
  const request: wire.AppendRequest = { previous: undefined, commitIndex: 0, records: NOTHING };
  for (let field = reader.field(); field !== 0; field = reader.field()) {
    if (field === 1) request.previous = readLogId(reader.nested());
    else if (field === 2) request.commitIndex = reader.integer();
    else if (field === 3) request.records = reader.bytes();
    else reader.skip();
  }
  return request;
}

function readAppendResponse(reader: WireReader): wire.AppendResponse {
  const response: wire.AppendResponse = { readonly: false };
  for (let field = reader.field(); field !== 0; field = reader.field()) {
    if (field === 1) response.readonly = reader.boolean();
    else if (field === 2) response.matchIndex = reader.integer();
    else if (field === 3) response.previousIndex = reader.integer();
    else if (field === 4) response.hint = readLogId(reader.nested());
    else reader.skip();
  }
  return response;
}

function readHeartbeatRequest(reader: WireReader): wire.HeartbeatRequest {
  const request = { commitIndex: 0, round: 0, transferId: 0 };
  for (let field = reader.field(); field !== 0; field = reader.field()) {
    if (field === 1) request.commitIndex = reader.integer();
    else if (field === 2) request.round = reader.integer();
    else if (field === 3) request.transferId = reader.integer();
    else reader.skip();
  }
  return request;
}

function readHeartbeatResponse(reader: WireReader): wire.HeartbeatResponse {
  const response: wire.HeartbeatResponse = {
    round: 0,
    transferId: 0,
    readonly: false,
    installing: false,
    followerLeaseMs: 0,
    hasSpace: false,
  };
  for (let field = reader.field(); field !== 0; field = reader.field()) {
    if (field === 1) response.round = reader.integer();
    else if (field === 2) response.transferId = reader.integer();
    else if (field === 3) response.readonly = reader.boolean();
    else if (field === 4) response.installing = reader.boolean();
    else if (field === 5) response.followerLeaseMs = reader.integer();
    else if (field === 6) response.hasSpace = reader.boolean();
    else reader.skip();
  }
  return response;
}

function readLogId(reader: WireReader): wire.LogId {
  const id = { term: 0, index: 0 };
  for (let field = reader.field(); field !== 0; field = reader.field()) {
    if (field === 1) id.term = reader.integer();
    else if (field === 2) id.index = reader.integer();
    else reader.skip();
  }
  return id;
}
