import { describe, expect, it } from '@jest/globals';
import { BinaryWriter } from '@bufbuild/protobuf/wire';
import * as fc from 'fast-check';
import * as wire from '../../../../../../proto/gen/raft/v1/raft.ts';
import { Lineage } from '../../../../../../common/model/ids.ts';
import { LINEAGE_LENGTH_MAX } from '../../../../../../common/model/lineage-path.ts';
import type { Message } from '../../../../../../server/raft/core/message.ts';
import { recordOf } from '../../../../../../server/raft/encoding/record.ts';
import type { LastEnvelope } from '../../../../../../server/raft/transport/codec/envelope.ts';
import { decodeFrame } from '../../../../../../server/raft/transport/codec/frame-decoder.ts';
import { encodeFrame } from '../../../../../../server/raft/transport/codec/frame-encoder.ts';
import type { AddressedMessage } from '../../../../../../server/raft/transport/transport.ts';
import { anyAddressed, messagesByType } from '../../../../../support/raft/message-arbitraries.ts';
import {
  addressed,
  append,
  heartbeat,
  peerId,
} from '../../../../../support/raft/transport-host.ts';

const A = peerId('127.0.0.1:21000');
const B = peerId('127.0.0.1:21001');

function received(bytes: Uint8Array, last?: LastEnvelope) {
  const frame = decodeFrame(bytes, last);
  return { ...frame, messages: frame.batches.flatMap(({ messages }) => messages) };
}

/** Returns the message without its cached records, for comparison. */
function plain({ message, ...address }: AddressedMessage): unknown {
  if (message.type !== 'appendRequest') return { ...address, message };
  const entries = message.entries.map((entry) =>
    entry.kind === 'data'
      ? { kind: entry.kind, id: entry.id, data: Buffer.from(entry.data).toString('hex') }
      : { kind: entry.kind, id: entry.id },
  );
  return { ...address, message: { ...message, entries } };
}

describe('a message on the wire', () => {
  it.each(Object.entries(messagesByType))('survives a round trip: %s', async (_, arbitrary) => {
    await fc.assert(
      fc.property(arbitrary as fc.Arbitrary<Message>, (message) => {
        const sent = { group: 'g', clusterId: 'c', lineage: Lineage('l'), message };
        const { messages, malformed } = received(encodeFrame({ messages: [sent] }));
        expect(malformed).toEqual([]);
        expect(messages.map(plain)).toEqual([plain(sent)]);
      }),
      { numRuns: 200 },
    );
  });

  it('shares a frame with messages of any group, type and direction', async () => {
    const byPair = (list: readonly AddressedMessage[]): Map<string, unknown[]> => {
      const pairs = new Map<string, unknown[]>();
      for (const each of list) {
        const key = pairOf(each);
        pairs.set(key, [...(pairs.get(key) ?? []), plain(each)]);
      }
      return pairs;
    };
    await fc.assert(
      fc.property(fc.array(anyAddressed, { maxLength: 12 }), (sent) => {
        const { messages, malformed } = received(encodeFrame({ messages: sent }));
        expect(malformed).toEqual([]);
        // The order between two nodes of one group is kept.
        expect(byPair(messages)).toEqual(byPair(sent));
      }),
      { numRuns: 200 },
    );
  });

  it('carries entries as their storage records', () => {
    const message = append(A, B, 7, 100);
    const bytes = encodeFrame({ messages: [addressed(message)] });
    const entry = message.type === 'appendRequest' ? message.entries[0] : undefined;
    expect(entry).toBeDefined();
    if (entry !== undefined) expect(bytes.includes(Buffer.from(recordOf(entry)))).toBe(true);
    // Outside the buffer pool, which a copy would share.
    const own = new Uint8Array(bytes);
    const [back] = received(own).messages;
    const copy = back?.message.type === 'appendRequest' ? back.message.entries[0] : undefined;
    expect(copy?.record?.buffer).toBe(own.buffer);
  });

  it('shares one envelope with the other messages of its batch', () => {
    const encode = (count: number): number =>
      encodeFrame({
        messages: Array.from({ length: count }, (_, round) =>
          addressed(heartbeat(A, B, round + 1)),
        ),
      }).length;
    expect(encode(11) - encode(1)).toBeLessThanOrEqual(10 * 10);
  });
});

function pairOf({ group, message }: AddressedMessage): string {
  return `${group} ${message.from} ${message.to}`;
}

const HEARTBEAT = { commitTerm: 1, commitIndex: 0, round: 1, transferId: 0 };
const ENVELOPE = {
  group: 'g',
  clusterId: 'c',
  lineage: 'l',
  from: A as string,
  fromIncarnation: 'i',
  to: B as string,
  toIncarnation: undefined,
};

function frameWith(
  body: wire.PeerMessage['body'],
  { term = 3, ...envelope }: Partial<wire.PeerBatch> & { readonly term?: number } = {},
): Uint8Array {
  const good: wire.PeerMessage = {
    term: 3,
    body: { $case: 'heartbeatRequest', heartbeatRequest: HEARTBEAT },
  };
  const batch = { ...ENVELOPE, ...envelope, messages: [{ term, body }, good] };
  const other = { ...ENVELOPE, messages: [good] };
  return wire.PeerFrame.encode(wire.PeerFrame.fromPartial({ batches: [batch, other] })).finish();
}

function appendBody(records: Uint8Array, previousTerm = 3): wire.PeerMessage['body'] {
  const previous = { term: previousTerm, index: 6 };
  return {
    $case: 'appendRequest',
    appendRequest: { previous, commitIndex: 0, records, elections: [] },
  };
}

function recordsWith(change: (records: Uint8Array) => Uint8Array): Uint8Array {
  const message = append(A, B, 7, 100);
  const [entry] = message.type === 'appendRequest' ? message.entries : [];
  return change(entry === undefined ? new Uint8Array() : Uint8Array.from(recordOf(entry)));
}

function flipped(records: Uint8Array, at: number): Uint8Array {
  records[at] = (records[at] ?? 0) ^ 1;
  return records;
}

const heartbeatBody: wire.PeerMessage['body'] = {
  $case: 'heartbeatRequest',
  heartbeatRequest: HEARTBEAT,
};
const idAt = (index: number): wire.LogId => ({ term: 1, index });

describe('an envelope on a stream', () => {
  const batchWith = (envelope: Partial<wire.PeerBatch>, term = 3): wire.PeerBatch => {
    return { ...ENVELOPE, ...envelope, messages: [{ term, body: heartbeatBody }] };
  };
  const frameOf = (...batches: wire.PeerBatch[]): Uint8Array =>
    wire.PeerFrame.encode({ hello: undefined, batches, rejections: [] }).finish();
  const omitted = wire.PeerBatch.create({ messages: batchWith({}).messages });

  it('is restored for any sequence of frames, groups and nodes', async () => {
    const streams = fc
      .array(anyAddressed, { minLength: 1, maxLength: 3 })
      .chain((pool) => fc.array(fc.array(fc.constantFrom(...pool), { maxLength: 4 })));
    await fc.assert(
      fc.property(streams, (frames) => {
        const [sender, receiver] = [{}, {}];
        for (const messages of frames) {
          const complete = encodeFrame({ messages });
          expect(wire.PeerFrame.decode(complete).batches.map(({ group }) => group)).not.toContain(
            '',
          );
          const frame = received(encodeFrame({ messages }, sender), receiver);
          expect(frame.malformed).toEqual([]);
          expect(frame.messages.map(plain)).toEqual(received(complete).messages.map(plain));
        }
      }),
    );
  });

  it('is sent again if its frame could not be encoded', () => {
    const sender = {};
    expect(() => encodeFrame({ messages: [addressed(heartbeat(A, B, 0.5))] }, sender)).toThrow(
      '0.5',
    );
    const frame = { messages: [addressed(heartbeat(A, B))] };
    expect(encodeFrame(frame, sender)).toEqual(encodeFrame(frame));
  });

  const other = batchWith({ fromIncarnation: 'j' });
  const unknownMessages = (length: number): wire.PeerBatch => {
    return { ...omitted, messages: Array.from({ length }, () => ({ term: 3, body: undefined })) };
  };

  it.each<[string, Uint8Array]>([
    ['a truncated frame', frameOf(other).subarray(0, -1)],
    ['an invalid tag', Buffer.concat([Buffer.of(0), frameOf(other)])],
    ['an invalid envelope', frameOf(batchWith({ from: 'x' }), omitted)],
    ['a batch behind too many errors', frameOf(unknownMessages(64), other)],
    ...Object.keys(ENVELOPE).map((field): [string, Uint8Array] => [
      `an envelope with only ${field}`,
      frameOf({ ...omitted, [field]: 'x' }),
    ]),
  ])('is forgotten after %s', (_, bytes) => {
    const receiver = {};
    received(frameOf(batchWith({})), receiver);
    for (const frame of [bytes, frameOf(omitted)]) {
      expect(received(frame, receiver)).toMatchObject({ messages: [], hasLostBatches: true });
    }
  });

  it('is kept after a message of an unknown kind', () => {
    const receiver = {};
    expect(received(frameOf(other, unknownMessages(1)), receiver).hasLostBatches).toBe(false);
    expect(received(frameOf(omitted), receiver).messages[0]?.message.fromIncarnation).toBe('j');
  });

  it.each<Partial<wire.PeerBatch>>([
    { group: 'h' },
    { clusterId: '' },
    { lineage: undefined },
    { from: B },
    { fromIncarnation: 'j' },
    { to: A },
    { toIncarnation: 'k' },
  ])('is sent only when it changes: %j', (change) => {
    const [sender, receiver] = [{}, {}];
    for (const envelope of [{}, change, {}, change]) {
      for (const bytes of [frameOf(batchWith(envelope)), frameOf(omitted)]) {
        const { batches, messages } = received(bytes, receiver);
        expect(batches[0]?.envelope).toEqual({ ...ENVELOPE, ...envelope });
        expect(encodeFrame({ messages }, sender)).toEqual(Buffer.from(bytes));
      }
    }
  });

  it('takes a field of the envelope that follows the messages', () => {
    const late = wire.PeerBatch.encode(wire.PeerBatch.create({ toIncarnation: 'late' })).finish();
    const batch = Buffer.concat([wire.PeerBatch.encode(batchWith({})).finish(), late]);
    const bytes = new BinaryWriter().uint32(0x12).bytes(batch).finish();
    expect(received(bytes).batches[0]?.envelope.toIncarnation).toBe('late');
  });

  it('has the bytes of the generated encoder for integers of every length', () => {
    for (let bits = 1; bits <= 52; bits++) {
      for (const term of [2 ** bits - 1, 2 ** bits]) {
        const bytes = frameOf(batchWith({}, term));
        const { messages } = received(bytes);
        expect(messages[0]?.message.term).toBe(term);
        expect(encodeFrame({ messages })).toEqual(Buffer.from(bytes));
      }
    }
  });
});

describe('an invalid message', () => {
  it.each<[string, wire.PeerMessage['body'], Parameters<typeof frameWith>[1]?]>([
    ['a negative term', heartbeatBody, { term: -1 }],
    ['an unknown type', undefined],
    [
      'a missing log id',
      {
        $case: 'appendRequest',
        appendRequest: {
          previous: undefined,
          commitIndex: 0,
          records: new Uint8Array(),
          elections: [],
        },
      },
    ],
    [
      'a negative index',
      {
        $case: 'installSnapshotResponse',
        installSnapshotResponse: { accepted: true, matchIndex: -5 },
      },
    ],
    [
      'a negative round',
      { $case: 'heartbeatRequest', heartbeatRequest: { ...HEARTBEAT, round: -1 } },
    ],
    [
      'an append response without outcome',
      { $case: 'appendResponse', appendResponse: { readonly: false } },
    ],
    [
      'an append rejection without hint',
      { $case: 'appendResponse', appendResponse: { readonly: false, previousIndex: 4 } },
    ],
    ['a flipped bit in a record header', appendBody(recordsWith((bytes) => flipped(bytes, 3)))],
    ['a flipped bit in a payload', appendBody(recordsWith((bytes) => flipped(bytes, 60)))],
    ['a truncated record', appendBody(recordsWith((bytes) => bytes.subarray(0, 50)))],
    [
      'zeros after the last record',
      appendBody(recordsWith((bytes) => Buffer.concat([bytes, Buffer.alloc(24)]))),
    ],
    [
      'an entry with a lower term than its predecessor',
      appendBody(
        recordsWith((bytes) => bytes),
        4,
      ),
      { term: 9 },
    ],
    [
      'an entry with a higher term than the leader',
      appendBody(
        recordsWith((bytes) => bytes),
        1,
      ),
      { term: 2 },
    ],
    [
      'no snapshot meta',
      { $case: 'installSnapshotRequest', installSnapshotRequest: { meta: undefined, copyId: 'x' } },
    ],
    [
      'no copy id',
      {
        $case: 'installSnapshotRequest',
        installSnapshotRequest: {
          meta: wire.InstallSnapshotRequest.fromPartial({
            meta: { lastIncludedIndex: 1, lastIncludedTerm: 1 },
          }).meta,
          copyId: '',
        },
      },
    ],
    [
      'an invalid peer id in the snapshot meta',
      {
        $case: 'installSnapshotRequest',
        installSnapshotRequest: {
          meta: wire.InstallSnapshotRequest.fromPartial({
            meta: { lastIncludedIndex: 1, lastIncludedTerm: 1, peers: ['../x'] },
          }).meta,
          copyId: 'x',
        },
      },
    ],
    [
      'an invalid peer id as the disrupted leader',
      {
        $case: 'voteRequest',
        voteRequest: {
          preVote: true,
          triggered: false,
          lastLog: idAt(1),
          disrupted: { leader: 'x', term: 1 },
        },
      },
    ],
  ])('is dropped and reported while the others are kept: %s', (_, body, envelope = {}) => {
    const { messages, malformed } = received(frameWith(body, envelope));
    expect(malformed).toHaveLength(1);
    expect(malformed[0]).not.toBe('');
    expect(messages).toHaveLength(2);
  });

  it.each<[string, Partial<wire.PeerBatch>]>([
    ['no group', { group: '' }],
    ['a group name of 257 characters', { group: 'g'.repeat(257) }],
    ['an invalid sender id', { from: 'localhost' }],
    ['a sender not in canonical form', { from: '127.0.0.1:21000' }],
    ['a receiver with a witness role above 1', { to: '127.0.0.1:21001:0:7' }],
    ['no sender incarnation', { fromIncarnation: '' }],
    ['an empty lineage', { lineage: '' }],
    ['a lineage that is too long', { lineage: 'l'.repeat(LINEAGE_LENGTH_MAX + 1) }],
    ['a huge receiver incarnation', { toIncarnation: 'x'.repeat(1_000) }],
  ])('is dropped with its batch while the other batch is kept: %s', (_, envelope) => {
    const { messages, malformed } = received(frameWith(heartbeatBody, envelope));
    expect(malformed).toHaveLength(1);
    expect(messages).toHaveLength(1);
  });

  it('is not assumed for the longest lineage that resets can create', () => {
    const lineage = 'l'.repeat(LINEAGE_LENGTH_MAX);
    expect(received(frameWith(heartbeatBody, { lineage })).malformed).toEqual([]);
  });

  it('never makes the decoder throw', async () => {
    const good = encodeFrame({ messages: [addressed(append(A, B, 7, 40))] });
    await fc.assert(
      fc.property(fc.nat(good.length - 1), fc.nat(255), fc.nat(good.length), (at, byte, length) => {
        const bytes = Buffer.from(good.subarray(0, length));
        if (at < bytes.length) bytes[at] = byte;
        expect(() => decodeFrame(bytes)).not.toThrow();
      }),
      { numRuns: 2_000 },
    );
    await fc.assert(
      fc.property(fc.uint8Array({ maxLength: 200 }), (bytes) => {
        expect(() => decodeFrame(bytes)).not.toThrow();
      }),
      { numRuns: 2_000 },
    );
  });

  it.each([
    ['batches', '', '1200'],
    ['messages of one batch', '12', '4200'],
    ['nodes in a Hello', '0a', '1a00'],
  ])('invalidates the whole frame if it has too many empty %s', (_, within, part) => {
    const parts = Buffer.from(part.repeat(200_000), 'hex');
    const length = new BinaryWriter().uint32(parts.length).finish();
    const head = within === '' ? [] : [Buffer.from(within, 'hex'), length];
    const bytes = Buffer.concat([...head, parts]);
    const { batches, hello, malformed } = received(bytes);
    expect(malformed).toEqual(['the frame has too many fields']);
    expect({ batches, hello }).toEqual({ batches: [], hello: undefined });
  });

  it('stops the decoder after 64 errors in one frame', () => {
    const { malformed } = received(Buffer.from('1200'.repeat(1_000), 'hex'));
    expect(malformed).toHaveLength(64);
  });

  it('is reported if an integer exceeds the safe range', () => {
    // field 2 (batches) > field 8 (messages) > field 1 (term) = 2^63 - 1
    const bytes = Buffer.from('120c420a08ffffffffffffffff7f', 'hex');
    const { messages, malformed } = received(bytes);
    expect(messages).toEqual([]);
    expect(malformed).toHaveLength(1);
  });
});
