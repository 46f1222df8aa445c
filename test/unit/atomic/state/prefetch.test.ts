import { expect, it, jest } from '@jest/globals';
import fc from 'fast-check';
import { AtomicState } from '../../../../server/atomic/state/atomic-state.ts';
import { decodeCommand, encodeBatch } from '../../../../server/atomic/state/command.ts';
import { CounterMap } from '../../../../server/atomic/state/counter-map.ts';
import { PREFETCH_COUNTERS, prefetchEntries } from '../../../../server/atomic/state/prefetch.ts';
import { hashOfId } from '../../../../server/atomic/state/state-hash.ts';
import { LogIndex, Term } from '../../../../server/raft/index.ts';
import { EntryIterator } from '../../../../server/raft/node/entry-iterator.ts';
import { writes } from '../../../support/atomic-writes.ts';

function runOf(dataOf: (at: number) => Uint8Array): EntryIterator<undefined> {
  const entries = Array.from({ length: PREFETCH_COUNTERS + 1 }, (_, at) => {
    const id = { term: Term(1), index: LogIndex(at + 1) };
    return { kind: 'data', id, data: dataOf(at) } as const;
  });
  return new EntryIterator(entries, () => undefined);
}

it.each([undefined, { sessionId: 1, sequence: 1, lowestPending: 1 }])(
  'prefetches the counters of the following entries, with write id %j',
  (writeId) => {
    const counters = new CounterMap();
    const touch = jest.spyOn(counters, 'touch');
    const run = runOf((at) =>
      encodeBatch([{ ...writes([['exchange', BigInt(at), 7n]]), writeId }]),
    );
    prefetchEntries(run, counters);
    const hashes = Int32Array.from({ length: PREFETCH_COUNTERS }, (_, at) => hashOfId(at + 1, 0));
    expect(touch).toHaveBeenCalledWith(hashes, PREFETCH_COUNTERS);
    expect(run.index()).toBe(1);
  },
);

it('tolerates malformed batches', () => {
  const [batch = 0] = encodeBatch([]);
  fc.assert(
    fc.property(fc.uint8Array({ maxLength: 60, size: 'max' }), (rest) => {
      const counters = new CounterMap();
      const run = runOf(() => Uint8Array.of(batch, ...rest));
      prefetchEntries(run, counters);
      expect(counters.size).toBe(0);
    }),
  );
});

it('prefetches every counter of a batch exactly once', () => {
  const ids = Array.from({ length: 2 * PREFETCH_COUNTERS + 5 }, (_, id) => id);
  const command = decodeCommand(
    encodeBatch([writes(ids.map((id) => ['exchange', BigInt(id), 7n]))]),
  );
  const state = new AtomicState();
  const touched: number[] = [];
  jest.spyOn(state.counters, 'touch').mockImplementation((hashes, count) => {
    touched.push(...hashes.subarray(0, count));
  });
  state.applyBatch(command.type === 'batch' ? command.sections : [], 1, undefined);
  expect(touched).toEqual(ids.map((id) => hashOfId(id, 0) | 0));
});
