// Entries of the formats 5 and 6 must have the effect that they had in 0.5.0, the last release that wrote them.
import { expect, it } from '@jest/globals';
import * as fc from 'fast-check';
import { join } from 'node:path';
import type { RowOperation } from '../../common/counters/operation.ts';
import { FENCE_KEY } from '../../common/model/keyspace.ts';
import { encodeConfigure, encodeSequenceChange } from '../../server/atomic/state/command.ts';
import type { SequenceChange } from '../../server/atomic/state/sequences/sequence-encoding.ts';
import type { AtomicStateMachine } from '../../server/atomic/state-machine.ts';
import type { replayState } from '../../server/data-dir/offline-backup.ts';
import { SEED, SETTINGS, StateLog } from '../support/counters/state-log.ts';
import { sourcesOf } from '../support/releases/commit-build.ts';
import { STORED_HASHES } from '../support/releases/stored-hashes.ts';

const sources = await sourcesOf('3075cc10');
const old = {
  ...(await import(join(sources, 'server/atomic/state-machine.ts'))),
  ...(await import(join(sources, 'server/data-dir/offline-backup.ts'))),
} as { AtomicStateMachine: typeof AtomicStateMachine; replayState: typeof replayState };

const PREFIX = { keyspace: 'default', prefix: 'seq' };
const RULE = { ...PREFIX, step: 100 };
const key = fc.constantFrom('a', 'seq:1', 'seq:2', FENCE_KEY);
const id = fc.constantFrom('x', 'y');
const value = fc.constantFrom(0n, 1n, 2n, 50n, 101n, 500n, -1n, 2n ** 45n, 2n ** 62n);
const ttlMs = fc.constantFrom(undefined, undefined, 2, 1_000);
const rows: fc.Arbitrary<RowOperation[]> = fc.oneof(
  fc.tuple(fc.record({ type: fc.constantFrom('get', 'delete'), key })),
  fc.tuple(fc.record({ type: fc.constant('add'), key, delta: value, ttlMs })),
  fc.tuple(fc.record({ type: fc.constant('exchange'), key, value, ttlMs, ifAbsent: fc.boolean() })),
  fc.tuple(fc.record({ type: fc.constant('expire'), key, ttlMs })),
  fc.tuple(
    fc.record({ type: fc.constant('compareExchange'), key, expectedValue: value, newValue: value }),
  ),
  fc
    .tuple(key, fc.constantFrom(3n, 6n))
    .map(([key, count]) => [{ type: 'throttle' as const, key, count, periodMs: 3_000, cost: 1n }]),
  fc.tuple(id, key, fc.constantFrom(3, 1_000)).map(([id, key, ttlMs]): RowOperation[] => [
    { type: 'reserve', key: id, parts: 1n, ttlMs },
    { type: 'hold', key, amount: 2n, max: 2n ** 62n + 9n },
  ]),
  id.map((id): RowOperation[] => [
    { type: 'settle', key: id, parts: 1n },
    { type: 'settlement', key: 0n, amount: 1n },
  ]),
);
const change = fc.constantFrom<SequenceChange>(
  { type: 'open', lineage: 'second', token: 't', rules: [RULE] },
  { type: 'setRules', token: 't', rules: [RULE] },
  { type: 'setRules', token: 't', rules: [] },
  { type: 'close', token: 't' },
  { type: 'grant', ...PREFIX, token: 't', from: 0n, to: 100n, isRecorded: true },
  { type: 'grant', ...PREFIX, token: 't', from: 100n, to: 600n, isRecorded: true },
);

it.each(STORED_HASHES)('0.5.0 gives $directory the stored hash', async ({ directory, hash }) => {
  const { state } = await old.replayState(directory, { group: undefined, allowStale: false });
  expect(state.hash()).toBe(hash);
});

it.each([5, 6])('entries of format %i give the results and the hashes of 0.5.0', async (format) => {
  const entry = format === 5 ? rows : fc.oneof({ weight: 4, arbitrary: rows }, change);
  const property = fc.property(fc.array(entry, { minLength: 30, maxLength: 60 }), (entries) => {
    const [now, before] = [new StateLog(), new StateLog(new old.AtomicStateMachine())];
    const opening: SequenceChange = { type: 'open', lineage: 'first', token: 't', rules: [] };
    for (const log of [now, before]) log.apply(encodeConfigure(SEED, SETTINGS));
    for (const each of format === 5 ? entries : [opening, ...entries]) {
      const [actual, expected] = [now, before].map((log) => {
        log.nowMs++;
        const result = Array.isArray(each)
          ? log.write(each)
          : log.apply(encodeSequenceChange(each));
        return { result, hash: log.state.hash() };
      });
      expect(actual).toEqual(expected);
    }
  });
  await fc.assert(property, { numRuns: 300, seed: format });
});
