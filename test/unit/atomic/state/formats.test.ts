import { describe, expect, it } from '@jest/globals';
import { createHash } from 'node:crypto';
import { encodeRows } from '../../../../proto/counters/row-writer.ts';
import { MonotonicMs } from '../../../../proto/model/ids.ts';
import { AtomicStateMachine } from '../../../../server/atomic/state-machine.ts';
import {
  encodeBatch,
  encodeCloseSession,
  encodeConfigure,
  encodeRegisterForwarder,
  encodeRegisterSession,
  encodeTick,
  encodeWrites,
} from '../../../../server/atomic/state/command.ts';
import { systemClock } from '../../../../server/raft/index.ts';
import { EntryIterator } from '../../../../server/raft/node/entry-iterator.ts';
import { writes } from '../../../support/atomic-writes.ts';
import { format1Log } from '../../../support/format-1-log.ts';
import { SEED, SETTINGS, StateLog, increment } from '../../../support/state-log.ts';

const sha256 = (bytes: Uint8Array): string => createHash('sha256').update(bytes).digest('hex');

function format1State(): StateLog {
  const log = new StateLog();
  for (const data of format1Log()) log.apply(data);
  return log;
}

describe('format version 1', () => {
  // The last build that had only format version 1 (commit eef3211) produced these values.
  it('has the entries, the hash and the snapshot of earlier versions', async () => {
    expect(sha256(Buffer.concat(format1Log()))).toBe(
      '21262df4f1c27de072f94f4a7f4067b12cb71ecf079c55763074422c78e02733',
    );
    const log = format1State();
    expect(log.state.hash()).toBe(0xa5ab313c53853085n);
    await log.restart();
    expect(sha256(await log.snapshot())).toBe(
      'f16df0c90355664ddd7a56b4334d310fffef1d2d1fe83533fdd8b0bf4f0d0f85',
    );
  });

  it.each([
    ['writes', encodeWrites(1, [{ rows: encodeRows([increment('a')]) }])],
    ['a tick', encodeTick(1, { from: 0, to: 0 })],
    ['a forwarder', encodeRegisterForwarder()],
    ['the release of a session', encodeCloseSession(1)],
  ])('stops at %s of format version 2', (_, data) => {
    expect(() => new StateLog().apply(data)).toThrow(/no earlier entry has activated/);
  });
});

describe('format version 2', () => {
  // Members of different versions must agree on these. A change requires a new format version.
  it('keeps its entries, its hash and its snapshot stable', async () => {
    const log = format1State();
    const id = (offset: number) => ({
      sessionId: log.index + offset,
      sequence: 1,
      lowestPending: 1,
    });
    const rows = encodeRows([increment('page-views', 9_000), increment(7n), increment('b', 1)]);
    const batch = { rows, transaction: true, requestId: 'r', writeId: id(2) };
    const entries = [
      encodeConfigure(SEED, SETTINGS),
      encodeRegisterSession({ sessionsMax: 3, resultsMax: 60 }),
      encodeRegisterForwarder(),
      encodeWrites(2 ** 40, [batch, { rows }]),
      encodeTick(2 ** 40 + 1, { from: 0, to: 2 ** 32 }),
      encodeCloseSession(4),
    ];
    for (const data of entries) log.apply(data);
    expect([
      sha256(Buffer.concat(entries)),
      log.state.hash().toString(16),
      sha256(await log.snapshot()),
    ]).toEqual([
      '7e231bd448018010685fbd8755eda6c12fe7275bf009db7e4c392d9ed911e30e',
      'c764558d2f2bf932',
      '67f17d7d42061d1e64d3cbf4f9f29f7b7879c192b3b00d93f7c9d0ca1a9b702b',
    ]);
  });

  it('covers the time, the settings, TTLs, request IDs and forwarders with its hash', () => {
    const log = new StateLog();
    const changes = [
      () => undefined,
      () => log.configure(),
      () => log.configure({ memoryBudgetBytes: 2 ** 34 }),
      () => log.configure({ requestWindowMs: 5 }),
      () => log.configure({ requestBytesMax: 500 }),
      () => log.apply(encodeTick(1, { from: 0, to: 0 })),
      () => log.write([increment('a')]),
      () => log.write([{ type: 'expire', key: 'a', ttlMs: 9 }]),
      () => log.write([{ type: 'get', key: 'a' }], { requestId: 'r' }),
      () => log.apply(encodeRegisterForwarder()),
    ];
    const hashes = new Set<bigint>();
    for (const change of changes) {
      change();
      hashes.add(log.state.hash());
    }
    expect(hashes.size).toBe(changes.length);
  });
});

describe('activation', () => {
  it('keeps all counters, and ignores the seed of later entries', () => {
    const log = format1State();
    const all = () => log.names().map((name) => `${name}=${log.state.counters.get(name) ?? ''}`);
    const before = all().sort();
    const hash = log.configure().state.hash();
    expect(all().sort()).toEqual(before);
    log.apply(encodeConfigure(new Uint8Array(8), SETTINGS));
    expect(log.state.hash()).toBe(hash);
  });

  it('returns the stored result of an earlier write, which has no TTL column', async () => {
    const log = new StateLog();
    const sessionId = log.apply(encodeRegisterSession({ sessionsMax: 1, resultsMax: 9 }));
    const writeId = { sessionId, sequence: 1, lowestPending: 1 };
    log.apply(encodeBatch([{ ...writes([['exchange', 1n, 5n]]), writeId }]));
    await log.configure().restart();
    const [result] = log.write([{ type: 'exchange', key: 1n, value: 5n }], { writeId });
    expect(result).toMatchObject({ value: 0n, exists: undefined });
  });

  it('of a large table yields to the event loop, serves reads and then continues', async () => {
    // Every reading of this clock exhausts the turn budget.
    let now = 0;
    const clock = { ...systemClock, now: () => MonotonicMs((now += 10)) };
    const log = new StateLog(new AtomicStateMachine({ clock }));
    for (let id = 1n; id <= 25_000n; id++) log.state.counters.set(id, id);
    const entries = [
      encodeConfigure(SEED, SETTINGS),
      encodeWrites(1, [{ rows: encodeRows([increment(9n)]) }]),
    ].map((data, at) => ({ type: 'data', id: { index: at + 1, term: 1 }, data }));
    const iterator = new EntryIterator(entries as never, () => undefined);
    const applying = log.machine.onApply(iterator);
    await new Promise(setImmediate);
    expect([log.state.formatVersion, log.state.counters.get(9n)]).toEqual([1, 9n]);
    await applying;
    expect([log.state.formatVersion, log.state.counters.get(9n)]).toEqual([2, 10n]);
    expect([log.machine.appliedIndex, log.state.counters.size]).toEqual([2, 25_000]);
  });
});
