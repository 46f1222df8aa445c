import { describe, expect, it } from '@jest/globals';
import * as fc from 'fast-check';
import {
  INT64_MAX,
  INT64_MIN,
  TTL_MS_MAX,
  canonicalKey,
  type Operation,
  type RowOperation,
} from '../../../../common/counters/operation.ts';
import { RowError, decodeRows, parseRows } from '../../../../common/counters/row-reader.ts';
import { encodeRows } from '../../../../common/counters/row-writer.ts';
import { problemOf } from '../../../support/counters/client-operation.ts';
import { MEMBER_ONLY_ROWS } from '../../../support/counters/member-only-rows.ts';

const int64 = fc.bigInt({ min: INT64_MIN, max: INT64_MAX });
const optional = <Value>(value: fc.Arbitrary<Value>) => fc.option(value, { nil: undefined });
const key = fc.oneof(int64, int64.map(String), fc.string({ unit: 'binary', minLength: 1 }));
const ttlMs = optional(fc.integer({ min: 1, max: TTL_MS_MAX }));
const bound = optional(int64);
const operation: fc.Arbitrary<Operation> = fc.oneof(
  fc.record({ type: fc.constant('get'), key }),
  fc.record({
    type: fc.constant('add'),
    key,
    delta: int64,
    min: bound,
    max: bound,
    ttlMs,
    saturate: fc.boolean(),
    keepsDirection: fc.boolean(),
  }),
  fc.record({ type: fc.constant('exchange'), key, value: int64, ttlMs, ifAbsent: fc.boolean() }),
  fc.record({ type: fc.constant('compareExchange'), key, expectedValue: int64, newValue: int64 }),
  fc.record({ type: fc.constant('delete'), key, expectedValue: bound }),
  fc.record({ type: fc.constant('expire'), key, ttlMs }),
);
const valid = operation.filter((each) => problemOf(each) === undefined);

function isMemberOnly(row: RowOperation): boolean {
  if (
    ['count', 'setRate', 'setHash', 'memoryUsage'].includes(row.type) ||
    row.modifiers !== undefined
  )
    return true;
  if (row.type === 'compareExchange') return row.ttlMs !== undefined;
  if (row.type === 'expire' && row.marginMs !== undefined) return true;
  return 'ttlMs' in row && row.ttlMs === 0;
}

describe('canonicalKey', () => {
  it.each(['0', '7', '-3', String(INT64_MIN), String(INT64_MAX)])('reads %s as an ID', (name) => {
    expect(canonicalKey(name)).toBe(BigInt(name));
  });

  it.each(['07', '-0', '+1', '1.0', ' 1', '1\n', String(INT64_MAX + 1n)])('keeps %j', (name) => {
    expect(canonicalKey(name)).toBe(name);
  });
});

describe('rows', () => {
  it('decode to the operations that were encoded', async () => {
    await fc.assert(
      fc.property(fc.array(valid), (operations) => {
        const decoded = decodeRows(parseRows(encodeRows(operations).bytes, 'client'));
        expect(decoded).toEqual(
          operations.map((each) => ({ ...each, key: canonicalKey(each.key) })),
        );
      }),
    );
  });

  // Members of different builds must agree on these bytes.
  it.each<[Operation, string]>([
    [{ type: 'get', key: -2n }, '01 0000 00 feffffffffffffff'],
    [
      { type: 'exchange', key: 'a', value: 1n, ttlMs: 2, ifAbsent: true },
      '02 0100 07 010061 0100000000000000 0200000000000000',
    ],
    [
      { type: 'add', key: 'a', delta: 1n, min: 2n, max: 3n, ttlMs: 4 },
      '04 0100 0f 010061 0100000000000000 0200000000000000 0300000000000000 0400000000000000',
    ],
    [{ type: 'delete', key: 'a', expectedValue: 1n }, '05 0100 01 010061 0100000000000000'],
  ])('have a stable encoding: case %#', (each, hex) => {
    expect(encodeRows([each]).bytes).toEqual(Buffer.from(hex.replaceAll(' ', ''), 'hex'));
  });

  it('hold a batch that is larger than the initial buffer', () => {
    const get: Operation = { type: 'get', key: 'n'.repeat(512) };
    const operations = Array.from({ length: 100 }, () => get);
    expect(decodeRows(encodeRows(operations))).toEqual(operations);
  });

  it('are rejected when truncated', async () => {
    await fc.assert(
      fc.property(valid, fc.nat(), (each, cut) => {
        const { bytes } = encodeRows([each]);
        const truncated = bytes.subarray(0, 1 + (cut % (bytes.length - 1)));
        expect(() => parseRows(truncated, 'client')).toThrow(RowError);
      }),
    );
  });

  it.each<[Operation, string]>([
    [{ type: 'get', key: '' }, 'key'],
    [{ type: 'get', key: 'é'.repeat(257) }, 'key'],
    [{ type: 'add', key: 'a', delta: 1n, min: 1n, max: -1n }, 'min'],
    [{ type: 'expire', key: 'a', ttlMs: 0 }, 'ttlMs'],
    [{ type: 'expire', key: 'a', ttlMs: -1 }, 'ttlMs'],
    [{ type: 'expire', key: 'a', ttlMs: TTL_MS_MAX + 1 }, 'ttlMs'],
  ])('follow the same rules as operations: case %#', (invalid, field) => {
    expect(problemOf(invalid)).toMatch(`${field}: `);
    expect(() => parseRows(encodeRows([invalid]).bytes, 'client')).toThrow(RowError);
  });

  it.each([
    ['an unknown code', [0, 1, 0, 0, 1, 0, 0x61], 'code 0'],
    ['an unknown flag', [1, 1, 128, 0, 1, 0, 0x61], 'flags 32769'],
    ['an unknown field', [1, 1, 0, 1, 1, 0, 0x61], 'field bits 1'],
    ['a missing field', [4, 1, 0, 0, 1, 0, 0x61], 'field bits 0'],
    ['a name that is not UTF-8', [1, 1, 0, 0, 1, 0, 0xff], 'UTF-8'],
    ['an ID that is encoded as a name', [1, 1, 0, 0, 1, 0, 0x37], 'decimal'],
  ])('are rejected with %s', (_, bytes, text) => {
    expect(() => parseRows(Uint8Array.from(bytes), 'client')).toThrow(text);
  });
});

describe('member-only rows', () => {
  // Members of different builds must agree on these bytes.
  it.each<[keyof typeof MEMBER_ONLY_ROWS, string]>([
    ['setHash', '11 0100 02 010061 0600 010066 010031'],
    ['count', '07 0000 00 0000000000000000'],
    ['exchange if it exists', '02 0300 01 010061 0200000000000000'],
    ['exchange that replaces the TTL', '02 4100 01 010061 0200000000000000'],
    ['linked exchange', '02 0101 01 010061 0200000000000000'],
    [
      'compare-exchange with a TTL',
      '03 0100 07 010061 0200000000000000 0300000000000000 0900000000000000',
    ],
    ['compare-exchange with modifiers', '03 4300 03 010061 0200000000000000 0300000000000000'],
    ['add that replaces the TTL', '04 4100 01 010061 0200000000000000'],
    ['expire if it has a TTL', '06 0500 01 010061 0900000000000000'],
    ['expire if it has no TTL', '06 0900 01 010061 0900000000000000'],
    ['expire if later', '06 1100 01 010061 0900000000000000'],
    ['expire if earlier, with a margin', '06 2100 03 010061 0900000000000000 0500000000000000'],
    ['TTL of 0', '06 0100 01 010061 0000000000000000'],
    ['exchange of a text', '02 0100 09 010061 0200000000000000 0200ff00'],
    [
      'compare-exchange of texts',
      '03 0100 1b 010061 0200000000000000 0300000000000000 0000 010062',
    ],
    ['delete of a text', '05 0100 02 010061 010062'],
    ['add in database 15', '04 013c 01 010061 0200000000000000'],
  ])('have a stable encoding that clients may not send: %s', (name, hex) => {
    const bytes = Buffer.from(hex.replaceAll(' ', ''), 'hex');
    expect(encodeRows([MEMBER_ONLY_ROWS[name]]).bytes).toEqual(bytes);
    expect(decodeRows(parseRows(bytes, 'member'))).toMatchObject([MEMBER_ONLY_ROWS[name]]);
    expect(() => parseRows(bytes, 'client')).toThrow(RowError);
  });

  it('are the only valid rows that a client cannot build, and all have one encoding', async () => {
    const accepts = (bytes: Uint8Array, source: 'client' | 'member'): boolean => {
      try {
        return parseRows(bytes, source).count === 1;
      } catch {
        return false;
      }
    };
    const flags = fc.oneof(
      fc.constant(0),
      fc.integer({ min: 1, max: 15 }).map((bit) => 1 << bit),
    );
    const property = fc.property(
      fc.nat(8),
      flags,
      fc.nat(31),
      fc.nat(1),
      (code, flag, fieldBits, value) => {
        for (let values = 0; values <= 5; values++) {
          const bytes = Buffer.alloc(4 + 8 + 8 * values);
          bytes.set([code, flag & 0xff, flag >> 8, fieldBits]);
          for (let at = 4; at < bytes.length; at += 8) bytes.writeUInt8(value, at);
          const [row] = accepts(bytes, 'member') ? decodeRows({ bytes, count: 1 }) : [];
          if (row !== undefined) expect(encodeRows([row]).bytes).toEqual(bytes);
          expect(accepts(bytes, 'client')).toBe(row !== undefined && !isMemberOnly(row));
        }
      },
    );
    await fc.assert(property, { numRuns: 2_000 });
  });

  it.each([-1, TTL_MS_MAX + 1])('are rejected with a margin of %d ms', (marginMs) => {
    const { bytes } = encodeRows([{ type: 'expire', key: 'a', marginMs }]);
    expect(() => parseRows(bytes, 'member')).toThrow('margin');
  });
});
