import { describe, expect, it } from '@jest/globals';
import { checkColumns } from '../../../../proto/counters/columns.ts';
import { writes } from '../../../support/atomic-writes.ts';

const TWO = writes([
  ['exchange', 1n, 5n],
  ['exchange', 2n, 5n],
]);
const EMPTY = new Uint8Array(0);

describe('checkColumns', () => {
  it.each([
    ['a get among writes', { kinds: Uint8Array.of(2, 1) }, /^kinds/],
    ['missing IDs', { ids: EMPTY }, /^ids/],
    ['truncated IDs of gets', { kinds: Uint8Array.of(1, 1), ids: TWO.ids.subarray(1) }, /^ids/],
    ['missing expected values', { expectedValues: EMPTY }, /^expected_values/],
    ['missing new values', { newValues: EMPTY }, /new_values/],
  ])('rejects %s', (_name, change, message) => {
    expect(checkColumns({ ...TWO, ...change })).toMatch(message);
  });
});
