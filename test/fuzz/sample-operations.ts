import { NEWEST_FORMAT } from '../../common/counters/format.ts';
import { lockOperations } from '../../common/counters/locks.ts';
import type { Operation } from '../../common/counters/operation.ts';
import { encodeRows } from '../../common/counters/row-writer.ts';
import { DATABASE_SHIFT } from '../../common/counters/rows.ts';
import { AtomicState } from '../../server/atomic/state/atomic-state.ts';
import type { WriteBatch } from '../../common/counters/write-batch.ts';
import {
  encodeConfigure,
  encodeRegisterSession,
  encodeSequenceChange,
  encodeWrites,
} from '../../server/atomic/state/command.ts';
import { DEFAULT_KEYSPACE } from '../../common/model/keyspace.ts';
import { inDefault } from '../support/counters/default-keyspace.ts';
import { withoutPauses } from '../support/counters/without-pauses.ts';

/** Every kind of operation, with every optional field. */
export const OPERATIONS: readonly Operation[] = [
  { type: 'get', key: 'a' },
  { type: 'add', key: 'zähler', delta: 1n, min: -5n, max: 5n, ttlMs: 1_000, saturate: true },
  { type: 'exchange', key: 'stock', value: 7n, ttlMs: 50, ifAbsent: true },
  { type: 'compareExchange', key: -77n, expectedValue: 0n, newValue: 1n },
  { type: 'delete', key: '07', expectedValue: 0n },
  { type: 'expire', key: 'stock', ttlMs: 9 },
  { type: 'throttle', key: 'rate', count: 3n, periodMs: 1_000, cost: 2n, burst: 5n },
  { type: 'throttle', key: 'rate', count: 7n, periodMs: 900, cost: -1n, allowDebt: true },
];

const SEED = Uint8Array.of(1, 2, 3, 4, 5, 6, 7, 8);
const modifiers = 15 << DATABASE_SHIFT;
const SESSIONS = [
  { sessionId: 2, isMember: false, sessionsMax: 4 },
  { sessionId: 3, isMember: true, sessionsMax: 4 },
];
const SETTINGS = {
  memoryBudgetBytes: 4_096,
  requestWindowMs: 1_000,
  requestBytesMax: 4_096,
  keyspaceLimits: new Map([['shop', 2_048]]),
};

/** Batches with every kind of ID, for the sessions of `sampleEntries`. */
export const BATCHES: readonly WriteBatch[] = [
  { rows: encodeRows(OPERATIONS), transaction: true, requestId: 'first' },
  {
    rows: encodeRows(OPERATIONS.slice(1, 3)),
    writeId: { sessionId: 2, sequence: 1, lowestPending: 1 },
  },
  {
    rows: encodeRows(OPERATIONS.slice(1, 3)),
    writeId: { sessionId: 3, sequence: 1, lowestPending: 1 },
  },
  {
    rows: encodeRows([
      { type: 'reserve', key: 'job', parts: 2n, ttlMs: 500, keepOnExpiry: true },
      { type: 'hold', key: 'zähler', amount: 1n, max: 9n },
      { type: 'hold', key: 8n, amount: 2n, max: 9n, ttlMs: 700 },
      { type: 'extend', key: 'job', ttlMs: 600 },
      { type: 'report', key: 'job', parts: 1n },
      { type: 'settlement', key: 0n, amount: 2n },
      { type: 'settle', key: 'other', parts: 1n },
      { type: 'settlement', key: 0n, amount: 3n },
      { type: 'reserve', key: 'done', parts: 1n, ttlMs: 500 },
      { type: 'hold', key: 9n, amount: 2n, max: 9n },
      { type: 'settle', key: 'done', parts: 1n },
      { type: 'settlement', key: 0n, amount: 1n },
      { type: 'throttle', key: 'debt', count: 1n, periodMs: 900, cost: 3n, allowDebt: true },
    ]),
  },
  {
    rows: encodeRows([
      { type: 'exchange', key: 'a', value: 0n, text: '' },
      { type: 'exchange', key: 'lock', value: 0n, ttlMs: 900, text: 'token', modifiers },
      {
        type: 'compareExchange',
        key: 'lock',
        expectedValue: 0n,
        newValue: 0n,
        expectedText: 'token',
        newText: 'another \xff\0 token',
        modifiers,
      },
      { type: 'delete', key: 'lock', expectedText: 'token', modifiers },
      { type: 'reserve', key: 'job', parts: 1n, ttlMs: 500, modifiers },
      { type: 'hold', key: 8n, amount: 2n, max: 9n, modifiers },
      ...lockOperations({ name: 'slots', token: 'holder', ttlMs: 500, permits: 2, database: 15 }),
    ]),
  },
];

const LOGGED = [...inDefault(BATCHES), ...BATCHES.map((batch) => ({ ...batch, keyspace: 'shop' }))];

/** Returns the entries from index 1 of a log that fills every table. */
export function sampleEntries(): readonly Uint8Array[] {
  return [
    encodeConfigure(SEED, SETTINGS),
    ...SESSIONS.map((session) => encodeRegisterSession(DEFAULT_KEYSPACE, session)),
    encodeSequenceChange({
      type: 'open',
      format: NEWEST_FORMAT,
      lineage: 'sample',
      token: 'token',
      rules: [],
    }),
    encodeWrites(5, LOGGED),
  ];
}

/** Returns a state like the one that `sampleEntries` produce. */
export function sampleState(): AtomicState {
  const state = new AtomicState();
  withoutPauses(state.configure({ low: 1, high: 2 }, SETTINGS));
  for (const session of SESSIONS) state.register(DEFAULT_KEYSPACE, session, session.sessionId);
  state.restoreOpened({ lineage: 'sample', format: NEWEST_FORMAT, rules: [], removed: [] });
  state.advanceTime(5);
  withoutPauses(state.applyWrites(LOGGED, 5, undefined));
  return state;
}
