import { BinaryReader, WireType } from '@bufbuild/protobuf/wire';
import * as wire from '../../../../proto/gen/raft/v1/raft.ts';
import { Incarnation, Lineage } from '../../../../proto/model/ids.ts';
import { readPeerMessage } from './message-reader.ts';
import type { AddressedMessage, RejectionReason } from '../transport.ts';
import type { Hello, ReceivedBatch, ReceivedFrame, RejectionNotice } from './wire-frame.ts';
import type { BatchEnvelope } from './wire.ts';
import { WireError } from './wire-error.ts';
import { WireReader } from './wire-reader.ts';
import { envelopeFromWire, messageFromWire, name, peer } from './wire.ts';

/** Further nodes in a Hello are ignored. No process runs this many. */
const HELLO_NODES_MAX = 1024;
const ENVELOPES_CACHED_MAX = 64;
/** Longer envelopes are decoded but not cached. */
const ENVELOPE_BYTES_MAX = 4_096;
/**
 * The maximum number of fields in the first two levels of a frame. An empty field takes two bytes
 * on the wire but about a hundred times as much once decoded.
 */
const FIELDS_MAX = 131_072;
/** After this many errors, the rest of a frame is dropped. */
const ERRORS_MAX = 64;
const REASONS: readonly string[] = [
  'unknownGroup',
  'clusterMismatch',
  'lineageMismatch',
  'incarnationMismatch',
  'notActive',
  'superseded',
] satisfies readonly RejectionReason[];

type KnownEnvelope = { readonly bytes: Uint8Array; readonly envelope: BatchEnvelope };

/** Decodes the frames of one stream. */
export class FrameDecoder {
  /** Envelopes repeat in every frame, so decoded ones are cached. */
  readonly #envelopes: KnownEnvelope[] = [];
  /** The most recently used envelope. With a single group it is the only one. */
  #latest: KnownEnvelope | undefined;

  /**
   * Decodes one frame. Never throws: invalid parts are dropped and described in `malformed`.
   * Entries are views of `bytes`, which must not be modified afterwards.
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
    const rejections: RejectionNotice[] = [];
    for (const notice of parts.rejections) {
      rejections.push(
        ...(attempt(() => noticesFrom(wire.Rejection.decode(notice)), malformed) ?? []),
      );
    }
    return {
      hello: hello && attempt(() => helloFrom(wire.Hello.decode(hello)), malformed),
      batches,
      rejections,
      malformed,
    };
  }

  /** Decodes a batch and drops its invalid messages. Throws WireError if the framing is invalid. */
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

  /** Decodes the envelope, which consists of the fields before a batch's messages. */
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

/** The field number of the messages in a PeerBatch. It is the last field. */
const MESSAGES = 8;

/** The fields of a frame before decoding. */
type FrameParts = {
  hello: Uint8Array | undefined;
  readonly batches: WireReader[];
  readonly rejections: Uint8Array[];
};

function noParts(): FrameParts {
  return { hello: undefined, batches: [], rejections: [] };
}

/** @throws WireError if the frame has too many fields or invalid framing. */
function partsOf(bytes: Uint8Array): FrameParts {
  checkFields(bytes);
  const parts = noParts();
  const reader = new WireReader(bytes);
  for (let field = reader.field(); field !== 0; field = reader.field()) {
    if (field === 1) parts.hello = reader.bytes();
    else if (field === 2) parts.batches.push(reader.nested());
    else if (field === 3) parts.rejections.push(reader.bytes());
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

/** Ignores a rejection with an unknown reason, which a newer version may send. */
function noticesFrom(notice: wire.Rejection): RejectionNotice[] {
  const { reason } = notice;
  if (!isRejectionReason(reason)) return [];
  const { lineage } = notice;
  const about = { group: name(notice.group, 'group'), peer: peer(notice.peer), reason };
  return [{ ...about, ...(lineage !== undefined && { lineage: Lineage(lineage) }) }];
}

function isRejectionReason(reason: string): reason is RejectionReason {
  return REASONS.includes(reason);
}

/**
 * Counts the fields of a large frame before decoding it. Throws WireError if there are too many.
 */
function checkFields(bytes: Uint8Array): void {
  // The shortest field takes a byte for its tag and one for its value.
  if (bytes.length <= 2 * FIELDS_MAX) return;
  const reader = new BinaryReader(bytes);
  let fields = 0;
  const skimTo = (end: number, skimField: (wireType: WireType) => void): void => {
    while (reader.pos < end) {
      if (++fields > FIELDS_MAX) throw new WireError('the frame has too many fields');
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

/** Records an error from untrusted input in `malformed` instead of throwing it. */
function attempt<T>(read: () => T, malformed: string[]): T | undefined {
  if (malformed.length >= ERRORS_MAX) return undefined;
  try {
    return read();
  } catch (error) {
    malformed.push(error instanceof Error ? error.message : String(error));
    return undefined;
  }
}
