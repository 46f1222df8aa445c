import { expect, it } from '@jest/globals';
import { NEWEST_FORMAT } from '../../../../../common/counters/format.ts';
import { RowReader } from '../../../../../common/counters/row-reader.ts';
import { encodeRows } from '../../../../../common/counters/row-writer.ts';
import { Counters } from '../../../../../server/atomic/state/counters.ts';
import { KeyedHashing } from '../../../../../server/atomic/state/table/hashing.ts';
import { KeyTable } from '../../../../../server/atomic/state/table/key-table.ts';
import { Results } from '../../../../../server/atomic/state/results.ts';

const ADD = encodeRows([{ type: 'add', key: 'a', delta: 1n }]);
const GET = encodeRows([{ type: 'get', key: 'a' }]);

it.each<[string, (counters: Counters) => void]>([
  [
    'ends 1 rows too early',
    (counters) => counters.execute(new RowReader(ADD.bytes), 2, new Results(2), 0),
  ],
  [
    '1 results at 1: there are 1',
    (counters) => counters.executeAtomically(ADD, new Results(1), 1, 'atAnyFailure'),
  ],
  ['1 rows, but its count is 2', (counters) => counters.read({ ...GET, count: 2 }, 0)],
  ['row 0 of a read is the write add', (counters) => counters.read(ADD, 0)],
])('the counters report a violated invariant: %s', (message, call) => {
  const hashing = new KeyedHashing({ low: 1, high: 2 });
  const tables = {
    counters: new KeyTable(hashing),
    reservations: new KeyTable(hashing),
    settlements: new KeyTable(hashing),
  };
  expect(() =>
    call(
      new Counters(tables, {
        timeMs: 0,
        format: NEWEST_FORMAT,
        requestWindowMs: 0,
        quota: { keyBytesMax: Infinity, memoryBytes: Infinity },
        sequences: [],
      }),
    ),
  ).toThrow(message);
});
