import { describe, expect, it } from '@jest/globals';
import fc from 'fast-check';
import {
  INT64_MAX,
  INT64_MIN,
  TTL_MS_MAX,
  canonicalKey,
  type Operation,
} from '../../../../proto/counters/operation.ts';
import {
  RowError,
  decodeRows,
  isMemberOnly,
  parseRows,
} from '../../../../proto/counters/row-reader.ts';
import { encodeRows } from '../../../../proto/counters/row-writer.ts';
import { checkOperation } from '../../../../proto/counters/validation.ts';
import { MEMBER_ONLY_ROWS } from '../../../support/member-only-rows.ts';

const int64 = fc.bigInt({ min: INT64_MIN, max: INT64_MAX });
const optional = <Value>(value: fc.Arbitrary<Value>) => fc.option(value, { nil: undefined });
const key = fc.oneof(int64, int64.map(String), fc.string({ unit: 'binary', minLength: 1 }));
const ttlMs = optional(fc.integer({ min: 1, max: TTL_MS_MAX }));
const bound = optional(int64);
const operation: fc.Arbitrary<Operation> = fc.oneof(
  fc.record({ type: fc.constant('get'), key }),
  fc.record({ type: fc.constant('add'), key, delta: int64, min: bound, max: bound, ttlMs }),
  fc.record({ type: fc.constant('exchange'), key, value: int64, ttlMs, ifAbsent: fc.boolean() }),
  fc.record({ type: fc.constant('compareExchange'), key, expectedValue: int64, newValue: int64 }),
  fc.record({ type: fc.constant('delete'), key, expectedValue: bound }),
  fc.record({ type: fc.constant('expire'), key, ttlMs }),
);
const valid = operation.filter((each) => checkOperation(each) === undefined);

describe('canonicalKey', () => {
  it.each(['0', '7', '-3', String(INT64_MIN), String(INT64_MAX)])('reads %s as an ID', (name) => {
    expect(canonicalKey(name)).toBe(BigInt(name));
  });

  it.each(['07', '-0', '+1', '1.0', ' 1', '1\n', String(INT64_MAX + 1n)])('keeps %j', (name) => {
    expect(canonicalKey(name)).toBe(name);
  });
});

describe('rows', () => {
  it('decode to the operations that were encoded', () => {
    fc.assert(
      fc.property(fc.array(valid), (operations) => {
        const decoded = decodeRows(parseRows(encodeRows(operations).bytes, 'client'));
        expect(decoded).toEqual(
          operations.map((each) => ({ ...each, key: canonicalKey(each.key) })),
        );
      }),
    );
  });

  it('hold a batch that is larger than the initial buffer', () => {
    const get: Operation = { type: 'get', key: 'n'.repeat(512) };
    const operations = Array.from({ length: 100 }, () => get);
    expect(decodeRows(encodeRows(operations))).toEqual(operations);
  });

  it('are rejected when truncated', () => {
    fc.assert(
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
    expect(checkOperation(invalid)?.field).toBe(field);
    expect(() => parseRows(encodeRows([invalid]).bytes, 'client')).toThrow(RowError);
  });

  it.each([
    ['an unknown kind', [7, 1, 0, 1, 0, 0x61], 'kind 7'],
    ['an unknown flag', [1, 1, 1, 1, 0, 0x61], 'flags 257'],
    ['a name that is not UTF-8', [1, 1, 0, 1, 0, 0xff], 'UTF-8'],
    ['an ID that is encoded as a name', [1, 1, 0, 1, 0, 0x37], 'decimal'],
  ])('are rejected with %s', (_, bytes, text) => {
    expect(() => parseRows(Uint8Array.from(bytes), 'client')).toThrow(text);
  });
});

describe('member-only rows', () => {
  // Members of different builds must agree on these bytes.
  it.each<[keyof typeof MEMBER_ONLY_ROWS, string]>([
    ['count', '07 0000 0000000000000000'],
    ['exchange if it exists', '02 8300 010061 0200000000000000'],
    ['exchange that replaces the TTL', '02 0310 010061 0200000000000000'],
    ['linked exchange', '02 0340 010061 0200000000000000'],
    [
      'compare-exchange with a TTL',
      '03 2700 010061 0300000000000000 0200000000000000 0900000000000000',
    ],
    ['compare-exchange with modifiers', '03 8710 010061 0300000000000000 0200000000000000'],
    ['add that replaces the TTL', '04 0310 010061 0200000000000000'],
    ['saturating add', '04 0320 010061 0200000000000000'],
    ['expire if it has a TTL', '06 2101 010061 0900000000000000'],
    ['expire if it has no TTL', '06 2102 010061 0900000000000000'],
    ['expire if later', '06 2104 010061 0900000000000000'],
    ['expire if earlier, with a margin', '06 2308 010061 0500000000000000 0900000000000000'],
    ['TTL of 0', '06 2100 010061 0000000000000000'],
  ])('have a stable encoding that clients may not send: %s', (name, hex) => {
    const bytes = Buffer.from(hex.replaceAll(' ', ''), 'hex');
    expect(encodeRows([MEMBER_ONLY_ROWS[name]]).bytes).toEqual(bytes);
    expect(decodeRows(parseRows(bytes, 'member'))).toMatchObject([MEMBER_ONLY_ROWS[name]]);
    expect(() => parseRows(bytes, 'client')).toThrow(RowError);
  });

  it('are exactly the valid rows that clients may not send', () => {
    const accepts = (bytes: Uint8Array, source: 'client' | 'member'): boolean => {
      try {
        return parseRows(bytes, source).count === 1;
      } catch {
        return false;
      }
    };
    const flagSets = fc.uniqueArray(fc.nat(15), { maxLength: 4 });
    const property = fc.property(fc.nat(8), flagSets, fc.nat(1), (kind, bits, field) => {
      const flags = bits.reduce((all, bit) => all | (1 << bit), 0) & ~1;
      const fields = 1 + bits.filter((bit) => bit >= 1 && bit <= 5).length;
      const bytes = Buffer.alloc(3 + 8 * fields);
      bytes.writeUInt8(kind);
      bytes.writeUInt16LE(flags, 1);
      for (let at = 3; at < bytes.length; at += 8) bytes.writeUInt8(field, at);
      const isValid = accepts(bytes, 'member');
      const rows = { bytes, count: 1 };
      expect(accepts(bytes, 'client')).toBe(isValid && !isMemberOnly(rows));
      if (isValid) expect(encodeRows(decodeRows(rows)).bytes).toEqual(bytes);
    });
    fc.assert(property, { numRuns: 2_000 });
  });

  it.each([-1, TTL_MS_MAX + 1])('are rejected with a margin of %d ms', (marginMs) => {
    const { bytes } = encodeRows([{ type: 'expire', key: 'a', marginMs }]);
    expect(() => parseRows(bytes, 'member')).toThrow('margin');
  });
});
