import { describe, expect, it } from '@jest/globals';
import * as fc from 'fast-check';
import type { RowOperation } from '../../../../../common/counters/operation.ts';
import { encodeRows } from '../../../../../common/counters/row-writer.ts';
import { decodeRows } from '../../../../../common/counters/row-reader.ts';
import {
  EntryError,
  decodeCommand,
  encodeCheckpoint,
  encodeDeleteKeyspace,
  encodeRegisterSession,
  encodeTick,
  encodeVerdict,
  encodeWrites,
} from '../../../../../server/atomic/state/command.ts';
import { AtomicResponse } from '../../../../../proto/gen/example/atomic.ts';
import { writes } from '../../../../support/counters/atomic-writes.ts';
import { encodeBraftCommand } from '../../../../support/counters/braft-command.ts';
import { DEFAULT_KEYSPACE } from '../../../../../common/model/keyspace.ts';
import { inDefault } from '../../../../support/counters/default-keyspace.ts';

/** The type and the stamp of an entry of writes. */
const WRITES = '310000000000000000';

const hex = (bytes: Uint8Array): string => Buffer.from(bytes).toString('hex');
const bytes = (text: string): Uint8Array => Uint8Array.from(Buffer.from(text, 'hex'));

/** Returns the operations of each batch of an entry. */
function operationsOf(data: Uint8Array): RowOperation[][] {
  const command = decodeCommand(data);
  return command.type === 'writes' ? command.batches.map(({ rows }) => decodeRows(rows)) : [];
}

describe('braft commands', () => {
  it.each([
    [{ type: 'compareExchange', id: 5n, expectedValue: 0n, newValue: 9n }, '03080510001809'],
    [{ type: 'get', id: 5n }, '010805'],
    [{ type: 'compareExchange', id: 5n, expectedValue: 1n, newValue: 3n }, '03080510011803'],
    [{ type: 'exchange', id: 6n, value: 4n }, '0208061004'],
    [{ type: 'exchange', id: 0n, value: 0n }, '0208001000'],
  ] as const)('encodes and decodes %p as braft does', (command, expected) => {
    expect(hex(encodeBraftCommand(command))).toBe(expected);
    const { id, ...fields } = command;
    expect(operationsOf(bytes(expected))).toMatchObject([[{ key: id, ...fields }]]);
  });

  it('writes required fields of a response when they are false or 0', () => {
    const response = { success: false, id: 5n, newValue: 0n, oldValue: 0n };
    expect(hex(AtomicResponse.encode(response).finish())).toBe('0800100518002000');
  });
});

describe('decodeCommand', () => {
  it.each([
    ['nothing', ''],
    ['the operation 0', '00'],
    ['an unknown operation', '63'],
    ['plain text', '7465787400'],
    ['a get without id', '01'],
    ['an exchange without value', '020806'],
    ['a compare-exchange without new value', '0308051000'],
    ['a truncated request', '0108'],
    ['writes without a header', '3100'],
    ['writes without their batch', `${WRITES}01000000`],
    ['writes with trailing bytes', `${WRITES}0000000000`],
    ['a batch with unknown flags', `${WRITES}0100000001610000000080`],
    ['a batch longer than the entry', `${WRITES}010000000161ffffffff00`],
    ['a first batch without a keyspace', `${WRITES}01000000000000000000`],
    ['an invalid name of a keyspace', '380141'],
    ['a checkpoint with trailing bytes', '3300'],
    ['a truncated verdict', '3400'],
    ['a truncated registration', '3501610000'],
  ])('rejects %s', (_, text) => {
    expect(() => decodeCommand(bytes(text))).toThrow(EntryError);
  });

  it.each([16, 24, 33, 39])('rejects the type %i of 0.1.0', (type) => {
    expect(() => decodeCommand(Uint8Array.of(type))).toThrow(/npm run migrate/);
  });

  it('rejects writes that are truncated or hold an invalid row', () => {
    const writeId = { sessionId: 3, sequence: 2, lowestPending: 1 };
    const rows = encodeRows([{ type: 'add', key: 'a', delta: 1n }]);
    const data = encodeWrites(1, [
      { keyspace: 'shop', rows, writeId, fingerprint: 5, requestId: 'r' },
    ]);
    for (let end = 0; end < data.length; end++) {
      expect(() => decodeCommand(data.subarray(0, end))).toThrow(EntryError);
    }
    expect(() => decodeCommand(data.with(-rows.bytes.length, 99))).toThrow(/code 99 is unknown/);
  });

  it('tells names with the same hash apart, and still checks them', () => {
    for (const keyspace of ['an', 'c0', 'an', 'an', 'c0']) {
      expect(decodeCommand(encodeDeleteKeyspace(keyspace))).toMatchObject({ keyspace });
    }
    const invalid = bytes(`3802${hex(Buffer.from('bO'))}`);
    for (let n = 0; n < 2; n++) expect(() => decodeCommand(invalid)).toThrow(/not a valid name/);
  });

  it.each(['default', 'defaulx', 'xefault', 'defaul', 'defaults'])(
    'tells the keyspace %s from similar ones, and rejects a part of it',
    (keyspace) => {
      const data = encodeDeleteKeyspace(keyspace);
      expect(decodeCommand(data)).toEqual({ type: 'deleteKeyspace', keyspace });
      expect(() => decodeCommand(data.subarray(0, -1))).toThrow(/truncated/);
    },
  );

  it('does not encode an entry that no member could decode', () => {
    const rows = encodeRows([{ type: 'get', key: 1n }]);
    expect(() => encodeWrites(1, inDefault([{ rows, requestId: '' }]))).toThrow(/1 to 64/);
    expect(() => encodeWrites(1, inDefault([{ rows, requestId: 'é'.repeat(33) }]))).toThrow(
      /1 to 64/,
    );
    expect(() => encodeTick(-1, { from: 0, to: 0 })).toThrow(RangeError);
    expect(() => encodeTick(Number.NaN, { from: 0, to: 0 })).toThrow(RangeError);
  });

  it('round-trips encoded commands', () => {
    const registration = { sessionId: 2 ** 53 - 1, isMember: true, sessionsMax: 2 ** 32 - 1 };
    expect(decodeCommand(encodeRegisterSession(DEFAULT_KEYSPACE, registration))).toEqual({
      type: 'registerSession',
      keyspace: DEFAULT_KEYSPACE,
      ...registration,
    });
    expect(decodeCommand(encodeCheckpoint())).toEqual({ type: 'checkpoint' });
    expect(decodeCommand(encodeVerdict(2 ** 40 + 1, 2n ** 64n - 1n))).toEqual({
      type: 'verdict',
      index: 2 ** 40 + 1,
      hash: 2n ** 64n - 1n,
    });
  });

  it('finds the rows of every batch at any buffer offset', async () => {
    const operation = fc.tuple(
      fc.constantFrom('exchange' as const, 'cas' as const),
      fc.bigInt({ min: -(2n ** 63n), max: 2n ** 63n - 1n }),
    );
    const section = fc.array(operation, { minLength: 1, maxLength: 5 });
    await fc.assert(
      fc.property(fc.array(section, { maxLength: 4 }), fc.nat(9), (sections, shift) => {
        const encoded = encodeWrites(
          0,
          inDefault(sections.map((ops) => writes(ops.map(([k, id]) => [k, id, id])))),
        );
        const data = Buffer.concat([Buffer.alloc(shift), encoded]).subarray(shift);
        const found = operationsOf(data).map((each) => each.map(({ type, key }) => [type, key]));
        const typeOf = { exchange: 'exchange', cas: 'compareExchange' };
        expect(found).toEqual(sections.map((ops) => ops.map(([k, id]) => [typeOf[k], id])));
      }),
    );
  });
});
