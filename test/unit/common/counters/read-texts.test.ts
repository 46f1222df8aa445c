import { expect, it } from '@jest/globals';
import { packTexts, withUnpackedTexts } from '../../../../common/counters/read-texts.ts';
import { encodeRows } from '../../../../common/counters/row-writer.ts';
import { MemorySession } from '../../../support/resp/memory-session.ts';

const session = new MemorySession();
session.call('MSET', 'counter', '1', 'empty', '', 'binary', '\0\xff', 'long', 'x'.repeat(1_024));
session.call('HSET', 'hash', ...Array.from({ length: 128 }, (_, at) => [`${at}`, '']).flat());

function read(keys: readonly string[], withTexts = true) {
  const rows = encodeRows(keys.map((key) => ({ type: 'get', key })));
  return session.counters.read(rows, 0, withTexts).results;
}

it('returns texts only on request, and none for counters', () => {
  expect(read(['long'], false)).not.toHaveProperty('texts');
  expect(read(['counter', 'absent'])).not.toHaveProperty('texts');
});

it.each([
  ['long', 2_048],
  ['hash', 256],
])('returns the key %s at most %i times in one read', (key, count) => {
  expect(read(Array<string>(3_000).fill(key)).texts).toHaveLength(count);
});

it('sends each text to its row, and omits a truncated one', () => {
  const results = read(['counter', 'empty', 'absent', 'binary']);
  const packed = packTexts(results.texts ?? []);
  expect([...packed]).toEqual([0, 0, 2, 0, 0, 255]);
  expect(withUnpackedTexts(results, packed).texts).toEqual([undefined, '', undefined, '\0\xff']);
  for (const length of [2, 3, 4, 5])
    expect(withUnpackedTexts(results, packed.subarray(0, length)).texts).toEqual([undefined, '']);
});
