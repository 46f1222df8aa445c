import { describe, expect, it } from '@jest/globals';
import * as fc from 'fast-check';
import { KeyedHashing, type Hashing } from '../../../../../../server/atomic/state/table/hashing.ts';
import { NO_RECORD } from '../../../../../../server/atomic/state/table/key-chunk.ts';
import { ViewMemory } from '../../../../../../server/atomic/state/table/chunk-view.ts';
import {
  KeyTable,
  type FrozenTable,
} from '../../../../../../server/atomic/state/table/key-table.ts';
import {
  KEY_AT,
  NEVER,
  expiryOf,
  int64At,
  keyText,
  recordEnd,
  setExpiry,
  setHeader,
  setKey,
  valueAt,
} from '../../../../../../server/atomic/state/table/record.ts';
import { int64Column } from '../../../../../support/counters/atomic-writes.ts';

const KEYED = new KeyedHashing({ low: 1, high: -2 });
/** Gives keys few distinct hashes, whose probe sequences wrap around the end of a chunk. */
const CLUSTERED: Hashing = {
  ofKey: (words, at) => KEYED.ofKey(words, at) | 0x0fff_fff0,
};

/** Returns a record whose value is `valueWords` copies of `value`. */
function recordOf(key: string | bigint, value = 0, expiresAt = NEVER, valueWords = 2): Int32Array {
  const bytes = typeof key === 'string' ? Buffer.from(key) : int64Column([key]);
  const words = new Int32Array(KEY_AT + Math.ceil(bytes.length / 4) + valueWords);
  setHeader(words, typeof key === 'string' ? bytes.length : 0, valueWords);
  setExpiry(words, 0, expiresAt);
  setKey(words, bytes, 0, bytes.length);
  return words.fill(value, valueAt(words, 0));
}

function contents({ chunks }: Pick<FrozenTable, 'chunks'>): Int32Array[] {
  return Array.from(chunks, (chunk) =>
    Array.from(chunk.sortedSlots(), (slot) => {
      const at = chunk.recordAt(slot);
      return chunk.words.slice(at, recordEnd(chunk.words, at));
    }),
  ).flat();
}

const textOf = (records: Iterable<Int32Array>): string => Array.from(records, String).join('\n');

/** A run of consecutive keys that are stored or removed, or a sweep. */
const change = fc.record({
  action: fc.constantFrom('set', 'set', 'remove', 'sweep'),
  first: fc.nat(2_000),
  count: fc.nat(2_500),
  valueWords: fc.constantFrom(2, 2, 7, 90),
  timeMs: fc.nat(4),
  range: fc.tuple(fc.nat(16), fc.nat(16)).map((ends) => ends.map((end) => end * (2 ** 28 - 1))),
});
type Change = typeof change extends fc.Arbitrary<infer Value> ? Value : never;

function applyChange(table: KeyTable, model: Map<string, Int32Array>, each: Change): void {
  for (let number = each.first; number < each.first + each.count; number++) {
    const record = recordOf(`key${number}`, each.count, number % 5, each.valueWords);
    const name = keyText(record, 0);
    if ((table.find(record) !== NO_RECORD) !== model.has(name)) throw new Error(`find ${name}`);
    if (each.action === 'set') {
      table.put(record);
      model.set(name, record);
    } else {
      table.remove();
      model.delete(name);
    }
  }
}

function sweepModel(model: Map<string, Int32Array>, hashing: Hashing, each: Change): number {
  const [from = 0, to = 0] = each.range;
  const before = model.size;
  for (const [name, record] of model) {
    const position = hashing.ofKey(record, 0) >>> 0;
    const expiresAt = expiryOf(record, 0);
    const isDue = expiresAt !== NEVER && expiresAt <= each.timeMs;
    if (isDue && position >= from && position < to) model.delete(name);
  }
  return before - model.size;
}

describe('KeyTable', () => {
  it.each([
    ['spread', KEYED],
    ['clustered', CLUSTERED],
  ])('behaves like a Map and keeps frozen views unchanged: %s hashes', async (_, hashing) => {
    const changes = fc.array(change, { minLength: 6, maxLength: 10 });
    const property = fc.property(changes, (plan) => {
      const table = new KeyTable(hashing);
      const model = new Map<string, Int32Array>();
      const views = plan.map((each, at) => {
        const [from = 0, to = 0] = each.range;
        if (each.action !== 'sweep') applyChange(table, model, each);
        else expect(table.sweep({ from, to }, each.timeMs)).toBe(sweepModel(model, hashing, each));
        const frozen = table.freeze();
        const chunks = [...table.chunks()];
        const spareBytes = chunks.length === 1 ? 6_000 : 400 * chunks.length;
        expect(table.allocatedBytes).toBeLessThan(table.logicalBytes + spareBytes);
        if (at % 3 !== 0) frozen.release();
        return at % 3 === 0 ? { frozen, expected: textOf(contents({ chunks })) } : undefined;
      });
      for (const { frozen, expected } of views.filter((view) => view !== undefined)) {
        expect(textOf(contents(frozen)) === expected).toBe(true);
      }
      // A table with another history and another layout has the same order and hash.
      const other = new KeyTable(hashing, 20_000);
      for (const record of [...model.values()].reverse()) other.set(record);
      expect(textOf(contents(table.freeze())) === textOf(contents(other.freeze()))).toBe(true);
      expect([table.size, table.expiring, table.digest.hash.value()]).toEqual([
        model.size,
        [...model.values()].filter((record) => expiryOf(record, 0) !== NEVER).length,
        other.digest.hash.value(),
      ]);
    });
    await fc.assert(property, { numRuns: 8 });
  });

  it.each([
    ['spread', KEYED],
    ['clustered', CLUSTERED],
  ])(
    'finds exactly the expired records between writes and removals: %s hashes',
    async (_, hashing) => {
      const table = new KeyTable(hashing);
      const model = new Map<string, number>();
      const draws = await fc.sample(fc.noBias(fc.tuple(fc.nat(4_000), fc.nat(100))), {
        numRuns: 20_000,
      });
      for (const [step, [number, ttlMs]] of draws.entries()) {
        const timeMs = 1 + Math.floor(step / 100);
        const name = `key${number}`;
        table.set(recordOf(name, 0, timeMs + ttlMs));
        model.set(name, timeMs + ttlMs);
        if (step % 100 !== 99) continue;
        const due = [...model].filter(([, at]) => at <= timeMs).map(([key]) => key);
        expect(table.hasExpired(timeMs)).toBe(due.length > 0);
        const expired = [...table.expired(timeMs)];
        expect(expired.map((record) => keyText(record, 0)).sort()).toEqual(due.sort());
        for (const record of expired) {
          table.find(record);
          table.remove();
          model.delete(keyText(record, 0));
        }
        expect(table.hasExpired(timeMs)).toBe(false);
      }
    },
  );

  it('reuses the space of a key that is stored and removed again and again', () => {
    const table = new KeyTable(KEYED, 100);
    for (let key = 0n; key < 100n; key++) table.set(recordOf(key));
    const lock = recordOf('lock');
    const arena = table.found;
    for (let round = 0; round < 1_000; round++) {
      table.set(lock);
      table.find(lock);
      table.remove();
    }
    expect(table.found).toBe(arena);
  });

  it('sorts IDs by hash and then as unsigned numbers', () => {
    const hashing: Hashing = {
      ofKey: (words, at) => (int64At(words, at + KEY_AT) % 2n === 0n ? 7 : KEYED.ofKey(words, at)),
    };
    const hashOf = (id: bigint) => BigInt(hashing.ofKey(recordOf(id), 0) >>> 0);
    const rank = (id: bigint): bigint => (hashOf(id) << 64n) | BigInt.asUintN(64, id);
    // The colliding IDs overflow one chunk.
    const ids = Array.from({ length: 5_000 }, (_, at) => BigInt(at - 2_500));
    const table = new KeyTable(hashing);
    for (const id of ids) table.set(recordOf(id));
    const ranks = contents(table.freeze()).map((record) => rank(int64At(record, KEY_AT)));
    expect(ranks).toEqual(ids.map(rank).sort((a, b) => Number(a - b)));
  });

  it('places IDs differently under another seed', () => {
    const records = Array.from({ length: 2_000 }, (_, id) => recordOf(BigInt(id)));
    const hashes = (hashing: Hashing) => records.map((record) => hashing.ofKey(record, 0));
    const other = new KeyedHashing({ low: 1, high: -1 });
    expect(new Set([...hashes(KEYED), ...hashes(other)]).size).toBe(4_000);
  });

  it('compares keys in full when their hashes are equal', () => {
    const table = new KeyTable({ ...CLUSTERED, ofKey: () => 0 });
    const keys = [0n, 97n, 2n ** 32n, 'a', 'a\0', 'a\0\0\0\0\0\0\0', 'abcde', 'abcdf', 'bbcde'];
    for (const key of keys) table.set(recordOf(key));
    expect(table.size).toBe(keys.length);
  });

  it('has a hash that changes with every word of a record, and returns when it is restored', () => {
    const table = new KeyTable(KEYED);
    const empty = table.digest.hash.value();
    const hashes = [recordOf('a'), recordOf('b'), recordOf('a', 1), recordOf('a', 0, 1)].map(
      (record) => {
        table.set(record);
        const hash = table.digest.hash.value();
        table.find(record);
        table.remove();
        return hash;
      },
    );
    expect(new Set([empty, ...hashes]).size).toBe(5);
    expect(table.digest.hash.value()).toBe(empty);
  });
});

describe('a frozen view', () => {
  const KEYS = 50_000;

  /** Returns the view's memory after the writes, relative to the table's, and checks its content. */
  function shareAfter(write: (table: KeyTable) => void): number {
    const table = new KeyTable(KEYED, KEYS);
    for (let id = 0n; id < KEYS; id++) table.set(recordOf(id));
    const { allocatedBytes } = table;
    const expected = textOf(contents({ chunks: table.chunks() }));
    const memory = new ViewMemory();
    const frozen = table.freeze(memory);
    write(table);
    const { bytes } = memory;
    expect(textOf(contents(frozen)) === expected).toBe(true);
    write(table);
    expect(memory.bytes).toBe(0);
    return bytes / allocatedBytes;
  }

  it('takes little memory for updates, deletes and inserts in every chunk', () => {
    const share = shareAfter((table) => {
      for (let id = 0n; id < KEYS / 100; id++) {
        table.set(recordOf(id, 1));
        // The newest records, whose space the inserts reuse.
        table.find(recordOf(BigInt(KEYS) - id));
        table.remove();
        table.set(recordOf(-1n - id));
      }
    });
    expect(share).toBeLessThan(0.05);
  });

  it('takes at most one chunk for a key that is written all the time', () => {
    const share = shareAfter((table) => {
      for (let value = 0; value < KEYS; value++) table.set(recordOf(1n, value));
    });
    expect(share).toBeLessThanOrEqual(1 / 64);
  });

  it('counts the chunks that the table has replaced', () => {
    const share = shareAfter((table) => {
      for (let id = 0n; id < KEYS / 10; id++) table.set(recordOf(id, 1, NEVER, 90));
    });
    expect(share).toBeGreaterThan(1);
  });
});

describe('a violated invariant', () => {
  it('is reported if a record is put without a find of its key', () => {
    const table = new KeyTable(KEYED);
    table.set(recordOf('a'));
    table.find(recordOf('a'));
    expect(() => table.put(recordOf('b'))).toThrow('holds another key');
  });

  it('is reported if a record is shorter than its header says', () => {
    const truncated = recordOf('a').subarray(0, -1);
    expect(() => new KeyTable(KEYED).set(truncated)).toThrow('cannot copy 6 words from 0 of 5');
  });

  it('is reported if a key does not fit in its record', () => {
    expect(() => setKey(new Int32Array(KEY_AT + 1), new Uint8Array(5), 0, 5)).toThrow('0..5');
  });
});
