import { expect } from '@jest/globals';
import type { SequenceStatus } from '../../../common/counters/sequences.ts';
import type { BackupFolder } from '../../../server/backup/store.ts';
import { RangeRecords } from '../../../server/backup/ranges/range-records.ts';

/** The rule of a new group, which knows no earlier range. */
const RULE: SequenceStatus = {
  keyspace: 'default',
  prefix: 'orders',
  step: 1_000,
  state: 'closed',
  token: 'token',
  floor: 0n,
  ceiling: 0n,
  highest: 0n,
  isRecorded: false,
};

/** In each round, all writers take a range at the same moment. None may fail or share a number. */
export async function expectSeparateRanges(
  destination: BackupFolder,
  writers: number,
  rounds: number,
): Promise<void> {
  let end = 0n;
  for (let round = 0; round < rounds; round++) {
    const taking = Array.from({ length: writers }, async (_, at) => {
      const records = new RangeRecords(destination, RULE.keyspace);
      // In odd rounds, the first writer meets the others at a later step.
      if (at === 0 && round % 2 === 1) await records.last();
      const range = await records.take(RULE);
      await records.prune();
      return range;
    });
    for (const { from, to } of (await Promise.all(taking)).sort((a, b) =>
      Number(a.from - b.from),
    )) {
      expect(from).toBeGreaterThanOrEqual(end);
      end = to;
    }
  }
}
