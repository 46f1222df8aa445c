// Executes every operation on every kind of key, and compares the results with one golden file for each
// data format. The newest file is the source of docs/reference/generated/key-rules.md. To update it:
//
//   UPDATE_GOLDEN=1 npx jest key-rules && npm run generate
import { expect, it } from '@jest/globals';
import { readFileSync, writeFileSync } from 'node:fs';
import { NEWEST_FORMAT } from '../../../../../common/counters/format.ts';
import { packHash } from '../../../../../common/counters/hashes.ts';
import { lockOperations } from '../../../../../common/counters/locks.ts';
import type { RowOperation } from '../../../../../common/counters/operation.ts';
import { isRead, type RowType } from '../../../../../common/counters/operations/table.ts';
import * as statuses from '../../../../../common/counters/results.ts';
import { IF_EXISTS, IF_NO_TTL, REPLACE_TTL } from '../../../../../common/counters/rows.ts';
import { FENCE_KEY, DEFAULT_KEYSPACE } from '../../../../../common/model/keyspace.ts';
import { KEY_OPERATIONS } from '../../../../../server/atomic/state/key-operations.ts';
import { NEVER } from '../../../../../server/atomic/state/table/record.ts';
import { defaultOf } from '../../../../support/counters/default-keyspace.ts';
import { StateLog } from '../../../../support/counters/state-log.ts';

/** A log entry of this format must have the same effect for ever, so its file is never updated. */
const RELEASED_FORMAT = 7;
const NOW_MS = 1_000;
const MINUTE_MS = 60_000;
/** The value of a rate whose bucket is full in a minute. */
const FULL_AT = BigInt(NOW_MS + MINUTE_MS) * 1_000_000n;
const HASH = packHash(new Map([['f', '1']]));

/** An operation without its key, or all rows of one. */
type Sample = Keyless<RowOperation> | ((key: string, value: bigint) => RowOperation[]);
type Keyless<Each> = Each extends unknown ? Omit<Each, 'key'> : never;

const set = (value: bigint, ttlMs?: number): Sample => ({ type: 'exchange', value, ttlMs });
const TEXT: Sample = { type: 'exchange', value: 0n, text: 'a', modifiers: REPLACE_TTL };
const THROTTLE: Sample = { type: 'throttle', count: 1n, periodMs: MINUTE_MS, cost: 1n, burst: 5n };
const reserve =
  (id: string): Sample =>
  (key) => [
    { type: 'reserve', key: id, parts: 1n, ttlMs: 9_000 },
    { type: 'hold', key, amount: 2n, max: 2n * FULL_AT },
  ];
const lock =
  (token: string): Sample =>
  (name) =>
    lockOperations({ name, token, ttlMs: 9_000, permits: 1, database: 0 });
const drawFrom =
  (bound: { min: bigint } | { max: bigint }): Sample =>
  (key) => [
    { type: 'draw', key: 0n, parts: 2n, amount: 1n },
    { type: 'source', key, ...bound },
    { type: 'source', key: 'last' },
  ];
const HOLD = reserve('holder');

/** The steps run in format 7, so that they also make the states that an upgrade can leave. */
const KEYS: Record<string, { steps: Sample[]; name?: string; hasRule?: true }> = {
  absent: { steps: [] },
  counter: { steps: [set(5n)] },
  'counter with a TTL': { steps: [set(5n, MINUTE_MS)] },
  'reserved counter': { steps: [set(3n), HOLD] },
  rate: { steps: [THROTTLE] },
  'held lock': { steps: [lock('holder')] },
  sequence: { steps: [set(5n)], hasRule: true },
  'fencing counter': { steps: [{ type: 'add', delta: 5n }], name: FENCE_KEY },
  text: { steps: [TEXT] },
  hash: { steps: [{ type: 'setHash', packed: HASH }] },
  'absent, under a rule': { steps: [], hasRule: true },
  'text under a rule': { steps: [TEXT], hasRule: true },
  'rate under a rule': { steps: [THROTTLE], hasRule: true },
  'held lock under a rule': { steps: [lock('holder')], hasRule: true },
  'reserved counter under a rule': { steps: [set(3n), HOLD], hasRule: true },
  'counter that holds its expiry time': { steps: [set(FULL_AT, MINUTE_MS)] },
  'rate whose TTL was changed': { steps: [THROTTLE, { type: 'expire', ttlMs: 5_000 }] },
  'rate with a reservation': { steps: [THROTTLE, { type: 'add', delta: -2n }, HOLD] },
};

/** The titles are those of the reference, which omits the internal ones. A new operation does not compile until it has a sample. */
const OPERATIONS: Record<
  Exclude<RowType, 'hold' | 'settlement' | 'source'>,
  Record<string, Sample>
> = {
  get: { '`get`, `GET`': { type: 'get' } },
  memoryUsage: { '`MEMORY USAGE`': { type: 'memoryUsage' } },
  count: { 'internal: `DBSIZE`': { type: 'count' } },
  add: {
    '`add`, `INCR`': { type: 'add', delta: 1n },
    '`add` of a negative amount, `DECR`': { type: 'add', delta: -1n },
    '`add` with a TTL': { type: 'add', delta: 1n, ttlMs: 9_000 },
    '`add` beyond its bound': { type: 'add', delta: 1n, max: 0n },
    '`add` that saturates': { type: 'add', delta: 1n, max: 0n, saturate: true },
    'internal: `add` that saturates in its direction': {
      type: 'add',
      delta: 1n,
      max: 0n,
      saturate: true,
      keepsDirection: true,
    },
  },
  draw: {
    '`draw` from a source that counts up': drawFrom({ max: 9n }),
    '`draw` from a source that counts down': drawFrom({ min: -9n }),
    'internal: `draw` that does not reach the source': (key) => [
      { type: 'draw', key: 0n, parts: 2n, amount: 1n },
      { type: 'source', key: 'first' },
      { type: 'source', key, min: 0n, ttlMs: 9_000 },
    ],
  },
  once: { 'internal: a marker': { type: 'once', hashStart: 5n, hashEnd: 0n, ttlMs: 9_000 } },
  exchange: {
    '`exchange`': set(7n),
    'internal: `exchange` for 0': set(0n),
    '`create`, `exchange` with `ifAbsent`': { type: 'exchange', value: 7n, ifAbsent: true },
    '`SET NX PX`': {
      type: 'exchange',
      value: 7n,
      ifAbsent: true,
      ttlMs: 9_000,
      modifiers: REPLACE_TTL,
    },
    '`SET` of a number': { type: 'exchange', value: 7n, modifiers: REPLACE_TTL },
    '`SET` of a text': TEXT,
    '`SET XX KEEPTTL`': { type: 'exchange', value: 7n, modifiers: IF_EXISTS },
  },
  compareExchange: {
    '`compareExchange` that matches': (key, expectedValue) => [
      { type: 'compareExchange', key, expectedValue, newValue: 7n },
    ],
    '`compareExchange` that does not match': {
      type: 'compareExchange',
      expectedValue: -1n,
      newValue: 7n,
    },
    '`SET IFEQ` with a text': {
      type: 'compareExchange',
      expectedValue: 0n,
      expectedText: 'a',
      newValue: 7n,
    },
  },
  setHash: { '`RENAME` of a hash to the key': { type: 'setHash', packed: HASH } },
  delete: {
    '`delete`, `DEL`': { type: 'delete' },
    '`delete` with a matching `expectedValue`': (key, expectedValue) => [
      { type: 'delete', key, expectedValue },
    ],
    '`delete` with another `expectedValue`': { type: 'delete', expectedValue: -1n },
    '`DELIFEQ` with a text': { type: 'delete', expectedText: 'a' },
  },
  expire: {
    '`expire`, `EXPIRE`': { type: 'expire', ttlMs: 9_000 },
    '`expire` without a TTL, `PERSIST`': { type: 'expire' },
    '`EXPIRE NX`': { type: 'expire', ttlMs: 9_000, modifiers: IF_NO_TTL },
    '`EXPIRE` with 0': { type: 'expire', ttlMs: 0 },
    'internal: an expiry that equals the value': { type: 'expire', ttlMs: MINUTE_MS },
  },
  throttle: { '`throttle`, `CL.THROTTLE`': THROTTLE },
  setRate: {
    'internal: the last step of renaming a rate': {
      type: 'setRate',
      ticksPerMs: 1n,
      ticksPerToken: 1_000n,
    },
  },
  reserve: { '`reserve`, `ATOMIC.RESERVE`': reserve('other') },
  lock: { '`lock`, `ATOMIC.LOCK`': lock('other') },
  settle: {
    'internal: a settlement of 9': () => [
      { type: 'settle', key: 'holder', parts: 1n },
      { type: 'settlement', key: 0n, amount: 9n },
    ],
  },
  report: {
    'internal: a report of 9': () => [
      { type: 'report', key: 'holder', parts: 1n },
      { type: 'settlement', key: 0n, amount: 9n },
    ],
  },
  extend: { 'internal: an extension': () => [{ type: 'extend', key: 'holder', ttlMs: 99 }] },
};

const STATUS_NAMES = new Map<unknown, string>(
  Object.entries(statuses).map(([name, status]) => [status, name]),
);

/** Returns the status, the reported value, and the key afterwards. */
function execute(sample: Sample, kind: (typeof KEYS)[string], format: number): string {
  const { steps, name: key = 'k', hasRule = false } = kind;
  const log = new StateLog().configure();
  log.nowMs = NOW_MS;
  const stored = () => defaultOf(log.state).counters.describe(key, 0);
  const run = (each: Sample) =>
    log.write(typeof each === 'function' ? each(key, stored()?.value ?? 0n) : [{ ...each, key }]);
  const image = { lineage: 'test', rules: [], removed: [] };
  log.state.restoreOpened({ ...image, format: RELEASED_FORMAT });
  steps.forEach(run);
  const range = { floor: 0n, ceiling: 100n, highest: 5n, isRecorded: true, openings: 0 };
  const rule = { keyspace: DEFAULT_KEYSPACE, prefix: key, step: 100, token: 't', ...range };
  const rules = hasRule ? [{ ...rule, state: 'open' } as const] : [];
  log.state.restoreOpened({ ...image, format, rules });

  const describe = (): string => {
    const found = stored();
    if (found === undefined) return 'absent';
    const ttl = found.expiresAt === NEVER ? '' : ` for ${found.expiresAt - NOW_MS} ms`;
    const holds = found.holds === 0 ? '' : ` with ${found.holds} held`;
    const value = found.text === '' ? found.value : JSON.stringify(found.text);
    const rate = found.ticks === undefined ? '' : ` at ${found.ticks.join('/')}`;
    return `${found.isLock ? 'lock' : found.kind} ${value}${rate}${ttl}${holds}`;
  };
  const before = describe();
  const [result] = run(sample);
  const after = describe() === before ? 'unchanged' : describe();
  return `${STATUS_NAMES.get(result?.status)} | ${result?.value} | ${after}`;
}

function linesOf(format: number): string[] {
  return Object.values(OPERATIONS)
    .flatMap((samples) => Object.entries(samples))
    .flatMap(([title, sample]) =>
      Object.entries(KEYS).map(
        ([key, kind]) => `${title} | ${key} | ${execute(sample, kind, format)}`,
      ),
    );
}

const fileOf = (format: number): string => `test/fixtures/key-rules/format-${format}.txt`;
const goldenLines = (format: number): string[] =>
  readFileSync(fileOf(format), 'utf8').trimEnd().split('\n');

it('replays the operations of the released format as that release did', () => {
  // A later operation is never in a log of that format.
  const golden = goldenLines(RELEASED_FORMAT);
  const titleOf = (line: string) => line.split(' | ')[0];
  const titles = new Set(golden.map(titleOf));
  expect(linesOf(RELEASED_FORMAT).filter((line) => titles.has(titleOf(line)))).toEqual(golden);
});

it('treats each kind of key as the golden file of the newest format says', () => {
  const lines = linesOf(NEWEST_FORMAT);
  if (process.env['UPDATE_GOLDEN'] !== undefined && NEWEST_FORMAT > RELEASED_FORMAT) {
    writeFileSync(fileOf(NEWEST_FORMAT), `${lines.join('\n')}\n`);
  }
  expect(lines).toEqual(goldenLines(NEWEST_FORMAT));
});

it("logs only the result of a script's repeated writes, except those that store a rate or an event", () => {
  const kept = Object.entries(KEY_OPERATIONS)
    .filter(([type, { isReplaceable }]) => !isReplaceable && !isRead({ type: type as RowType }))
    .map(([type]) => type);
  expect(kept).toEqual(['throttle', 'once', 'setRate']);
});
