import { BinaryReader, WireType } from '@bufbuild/protobuf/wire';
import * as wire from '../../../../proto/gen/raft/v1/raft.ts';
import { Incarnation, Lineage } from '../../../../proto/model/ids.ts';
import { readPeerMessage } from './message-reader.ts';
import type { AddressedMessage, ReceiveRefusal } from '../transport.ts';
import type { Hello, ReceivedBatch, ReceivedFrame, RefusedNotice } from './wire-frame.ts';
import type { BatchEnvelope } from './wire.ts';
import { WireError } from './wire-error.ts';
import { WireReader } from './wire-reader.ts';
import { envelopeFromWire, messageFromWire, name, peer } from './wire.ts';

/** More nodes than one process can have. */
const HELLO_NODES_MAX = 1024;
const ENVELOPES_CACHED_MAX = 64;
/** No envelope of ours is longer; a longer one is not kept. */
const ENVELOPE_BYTES_MAX = 4_096;
/**
 * Fields of a frame and of what is right inside it. No frame of ours comes near; an empty one takes
 * two bytes on the wire and a hundred times that in memory.
 */
const FIELDS_MAX = 131_072;
/** Faults named; what follows so many of them is not read. */
const FAULTS_MAX = 64;
const REASONS: readonly string[] = [
  'unknownGroup',
  'clusterMismatch',
  'lineageMismatch',
  'incarnationMismatch',
  'notActive',
  'superseded',
] satisfies readonly ReceiveRefusal[];

type KnownEnvelope = { readonly bytes: Uint8Array; readonly envelope: BatchEnvelope };

/** Reads frames; one decoder serves one connection. */
export class FrameDecoder {
  /** Envelopes repeat from frame to frame: they are read once. */
  readonly #envelopes: KnownEnvelope[] = [];
  /** Looked at first: with one group there is no other. */
  #latest: KnownEnvelope | undefined;

  /**
   * Reads one frame. Never throws: what cannot be read is left out and named in `malformed`.
   * Entries hold views of `bytes`, which must not change any more.
   */
  decode(bytes: Uint8Array): ReceivedFrame {
    const malformed: string[] = [];
    const parts = attempt(() => partsOf(bytes), malformed) ?? noParts();
    const { hello } = parts;
    const batches: ReceivedBatch[] = [];
    for (const batch of parts.batches) {
      const read = attempt(() => this.#batchFrom(batch, malformed), malformed);
      if (read !== undefined) batches.push(read);
    }
    const refused: RefusedNotice[] = [];
    for (const notice of parts.refused) {
      refused.push(...(attempt(() => noticesFrom(wire.Refused.decode(notice)), malformed) ?? []));
    }
    return {
      hello: hello && attempt(() => helloFrom(wire.Hello.decode(hello)), malformed),
      batches,
      refused,
      malformed,
    };
  }

  /** @throws WireError when its parts cannot be told apart; a message that cannot be read is only left out. */
  #batchFrom(reader: WireReader, malformed: string[]): ReceivedBatch {
    const start = reader.position;
    let end = start;
    let field = reader.field();
    for (; field !== 0 && field !== MESSAGES; field = reader.field()) {
      reader.skip();
      end = reader.position;
    }
    const envelope = this.#envelopeOf(reader, start, end);
    const { group, clusterId, lineage } = envelope;
    const messages: AddressedMessage[] = [];
    for (; field !== 0; field = reader.field()) {
      if (field !== MESSAGES) {
        reader.skip();
        continue;
      }
      const encoded = reader.nested();
      const message = attempt(() => messageFromWire(envelope, readPeerMessage(encoded)), malformed);
      if (message !== undefined) messages.push({ group, clusterId, lineage, message });
    }
    return { envelope, messages };
  }

  /** What stands before the messages of a batch. */
  #envelopeOf(reader: WireReader, start: number, end: number): BatchEnvelope {
    const latest = this.#latest;
    if (latest !== undefined && reader.holds(latest.bytes, start, end)) return latest.envelope;
    const bytes = reader.slice(start, end);
    const known = this.#envelopes.find((one) => Buffer.compare(one.bytes, bytes) === 0);
    if (known !== undefined) {
      this.#latest = known;
      return known.envelope;
    }
    const envelope = envelopeFromWire(wire.PeerBatch.decode(bytes));
    if (bytes.length > ENVELOPE_BYTES_MAX) return envelope;
    if (this.#envelopes.length >= ENVELOPES_CACHED_MAX) this.#envelopes.length = 0;
    this.#envelopes.push({ bytes: Uint8Array.from(bytes), envelope });
    return envelope;
  }
}

/** The messages' field in a batch: the last one. */
const MESSAGES = 8;

/** The fields of a frame, unread. */
type FrameParts = {
  hello: Uint8Array | undefined;
  readonly batches: WireReader[];
  readonly refused: Uint8Array[];
};

function noParts(): FrameParts {
  return { hello: undefined, batches: [], refused: [] };
}

/** @throws WireError when the frame has too many parts, or none that can be told apart. */
function partsOf(bytes: Uint8Array): FrameParts {
  checkFields(bytes);
  const parts = noParts();
  const reader = new WireReader(bytes);
  for (let field = reader.field(); field !== 0; field = reader.field()) {
    if (field === 1) parts.hello = reader.bytes();
    else if (field === 2) parts.batches.push(reader.nested());
    else if (field === 3) parts.refused.push(reader.bytes());
    else reader.skip();
  }
  return parts;
}

function helloFrom({ formatVersionMin, formatVersionMax, nodes }: wire.Hello): Hello {
  return {
    formatVersionMin,
    formatVersionMax,
    nodes: nodes.slice(0, HELLO_NODES_MAX).map((node) => ({
      group: name(node.group, 'group'),
      peer: peer(node.peer),
      incarnation: Incarnation(name(node.incarnation, 'incarnation')),
    })),
  };
}

/** A reason of a newer version than ours is left out: it says nothing to us. */
function noticesFrom(notice: wire.Refused): RefusedNotice[] {
  const { reason } = notice;
  if (!isRefusal(reason)) return [];
  const { lineage } = notice;
  const about = { group: name(notice.group, 'group'), peer: peer(notice.peer), reason };
  return [{ ...about, ...(lineage !== undefined && { lineage: Lineage(lineage) }) }];
}

function isRefusal(reason: string): reason is ReceiveRefusal {
  return REASONS.includes(reason);
}

/** Looks at a frame before memory is spent on it. @throws WireError when it has too many parts. */
function checkFields(bytes: Uint8Array): void {
  // The shortest field takes a byte for its tag and one for its value.
  if (bytes.length <= 2 * FIELDS_MAX) return;
  const reader = new BinaryReader(bytes);
  let fields = 0;
  const skimTo = (end: number, skimField: (wireType: WireType) => void): void => {
    while (reader.pos < end) {
      if (++fields > FIELDS_MAX) throw new WireError('a frame of too many parts');
      const [, wireType] = reader.tag();
      skimField(wireType);
    }
  };
  const skip = (wireType: WireType): void => {
    reader.skip(wireType);
  };
  skimTo(bytes.length, (wireType) => {
    if (wireType === WireType.LengthDelimited) skimTo(reader.uint32() + reader.pos, skip);
    else skip(wireType);
  });
}

/** Whatever a stranger sends must end here as a counted sentence, not in the loop as a throw. */
function attempt<T>(read: () => T, malformed: string[]): T | undefined {
  if (malformed.length >= FAULTS_MAX) return undefined;
  try {
    return read();
  } catch (error) {
    malformed.push(error instanceof Error ? error.message : String(error));
    return undefined;
  }
}
