import { afterEach, beforeEach, expect, it } from '@jest/globals';
import { cpSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { Row } from '../../bench/comparison/workloads.ts';
import { snapshotsBetween, type Latency } from '../../bench/modes/latency.ts';
import { recordLatency, recordPauses, recordThroughput } from '../../bench/recording/record.ts';
import { PAUSE_ROWS, THROUGHPUT_ROWS } from '../../bench/recording/summary.ts';

const README = 'README.md';
const REFERENCE = 'docs/reference/performance.md';
const PICTURE = 'docs/pictures/performance.svg';
const FILES = [README, REFERENCE, PICTURE];

let root: string;
beforeEach(() => {
  root = mkdtempSync(join(tmpdir(), 'atomicraft-record-'));
  for (const file of FILES) cpSync(file, join(root, file));
});
afterEach(() => {
  rmSync(root, { recursive: true });
});

const read = (file: string): string => readFileSync(join(root, file), 'utf8');
const changedFiles = () => FILES.filter((file) => read(file) !== readFileSync(file, 'utf8'));

/** Returns two rounds of 15 s. Callers at all our members make 600 calls a second, and others 1,000. */
function runOf(rows: readonly Row[], source: string) {
  const distinct = new Map(rows.map((row) => [`${row.workload} ${row.setup}`, row]));
  const figures = { p50Us: 500, p99Us: 2_000, longestGapMs: 250, serverCpuUs: [1_000] };
  const slots = [...distinct.values()].flatMap((row) => {
    const operations = row.setup === 'own' && row.workload.startsWith('spread') ? 9_000 : 15_000;
    const slot = { ...row, ...figures, operations, seconds: 15, failures: 0, discrepancy: 0 };
    return [1, 2].map((round) => ({ ...slot, start: 1, round }));
  });
  const memory = (['own', 'valkey', 'etcd'] as const).map(
    (system) => ({ start: 1, part: 'resp', system, resident: 100, anonymous: 50 }) as const,
  );
  return { source, slots, warmUps: [], memory };
}

const LATENCY: Latency = {
  source: 'Commit cccc',
  perSecond: 2_000,
  keys: 100_000,
  seconds: 300,
  p50Us: 3_000,
  p99Us: 9_000,
  p999Us: 41_250,
  maxUs: 80_000,
  snapshots: [9, 10, 9],
};

it('gives the README and its picture the figures of callers at all members', async () => {
  await recordThroughput(runOf(THROUGHPUT_ROWS, 'Commit aaaa'), root);
  expect(read(README)).toMatch(/writes reach 0\.60 [^]*Reads reach 0\.60,/);
  expect(read(PICTURE).match(/>600\/s/g)).toHaveLength(3);
  expect(read(REFERENCE)).toMatch(/`INCR`, at the leader +\| 1,000\/s/);
});

it('records each part with its own commit, and keeps the text of the documents', async () => {
  await recordThroughput(runOf(THROUGHPUT_ROWS, 'Commit aaaa'), root);
  await recordPauses(runOf(PAUSE_ROWS, 'Commit bbbb'), root);
  await recordLatency(LATENCY, root);
  expect(read(REFERENCE)).toMatch(/^- Commit aaaa on .*: throughput\.$/m);
  expect(read(REFERENCE)).toMatch(/^- Commit bbbb on .*: pauses\.$/m);
  expect(read(REFERENCE)).toMatch(/^- Commit cccc on .*: latency\.$/m);
  expect(read(REFERENCE)).toContain('9 + 10 + 9 snapshots');
  expect(read(README)).toContain('with 28 snapshots, 99.9 % of the calls took at most 41.3 ms');
  expect(read(README)).not.toContain('Commit');
  const textOf = (page: string) => page.replaceAll(/<!-- bench: .*?<!-- bench: end -->/gs, '');
  for (const page of [README, REFERENCE]) {
    expect(textOf(read(page))).toBe(textOf(readFileSync(page, 'utf8')));
    expect(read(page)).not.toMatch(/NaN|∞/);
  }
});

it('names a commit and its machine once, however many parts they measured', async () => {
  const source = 'Commit aaaa; steal time: 3 %.';
  await recordThroughput(runOf(THROUGHPUT_ROWS, source), root);
  await recordPauses(runOf(PAUSE_ROWS, source), root);
  expect(read(REFERENCE).match(/aaaa.*/g)).toEqual([expect.stringMatching(/throughput, pauses/)]);
  expect(read(REFERENCE).match(/Steal time: 3 %/g)).toHaveLength(2);
});

it.each([
  ['throughput', THROUGHPUT_ROWS, recordThroughput],
  ['pauses', PAUSE_ROWS, recordPauses],
] as const)('refuses the %s if any row has less than 30 s', async (_, rows, record) => {
  const run = runOf(rows, 'Commit aaaa');
  for (const short of run.slots) {
    const slots = run.slots.map((slot) => (slot === short ? { ...slot, seconds: 14.9 } : slot));
    await expect(record({ ...run, slots }, root)).rejects.toThrow('measured for 29.9 s');
  }
  await expect(record({ ...run, slots: [] }, root)).rejects.toThrow('measured for 0.0 s');
  expect(changedFiles()).toEqual([]);
});

it.each([
  [{ seconds: 299 }, 'measured for 299 s'],
  [{ snapshots: [9, 0, 9] }, 'took no snapshot'],
  [{ snapshots: [] }, 'took no snapshot'],
])('refuses a latency with %j', async (change, message) => {
  await expect(recordLatency({ ...LATENCY, ...change }, root)).rejects.toThrow(message);
  expect(changedFiles()).toEqual([]);
});

it('counts no snapshot that may have been completed before or after the timed calls', () => {
  const scrapes = [
    { fromMs: 9, toMs: 11, indexes: [0, 0] },
    { fromMs: 12, toMs: 13, indexes: [5, 5] },
    { fromMs: 14, toMs: 15, indexes: [7, 5] },
    { fromMs: 16, toMs: 17, indexes: [9, 5] },
    { fromMs: 19, toMs: 21, indexes: [11, 11] },
  ];
  expect(snapshotsBetween(10, 20, scrapes)).toEqual([2, 0]);
  expect(snapshotsBetween(30, 40, scrapes)).toEqual([0, 0]);
});
