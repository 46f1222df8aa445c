import { afterEach, beforeEach, expect, it } from '@jest/globals';
import { cpSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { cellsOf, CLIENTS, SHAPES } from '../../bench/clients/cells.ts';
import { FEATURES } from '../../bench/clients/features.ts';
import type { Row } from '../../bench/comparison/workloads.ts';
import { snapshotsBetween, type Latency } from '../../bench/modes/latency.ts';
import {
  recordClients,
  recordLatency,
  recordPauses,
  recordThroughput,
} from '../../bench/recording/record.ts';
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

/** Returns two rounds of 15 s. Our servers get 600 calls a second, and others 1,000. */
function runOf(rows: readonly Row[], source: string) {
  const distinct = new Map(rows.map((row) => [`${row.workload} ${row.setup}`, row]));
  const figures = { p50Us: 500, p99Us: 2_000, longestGapMs: 250, serverCpuUs: [1_000] };
  const slots = [...distinct.values()].flatMap((row) => {
    const operations = row.setup === 'own' ? 9_000 : 15_000;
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

/** Every row has 600 calls a second, and misses its targets against the others' 1,000. */
function clientsOf(source: string) {
  const cells = cellsOf({ clients: CLIENTS, features: FEATURES, shapes: SHAPES }).map((cell) => {
    const calls = cell.system === 'own' ? 600 : 1_000;
    const slot = { calls, seconds: 1, cpuSeconds: 0.5, serverCpuUs: [1_000, 500, 500] };
    return { ...cell, slots: [slot, slot] };
  });
  return { source, cells, faults: [] };
}

it('puts the Redis port and stock gRPC beside their peers in the README and its picture', async () => {
  await recordThroughput(runOf(THROUGHPUT_ROWS, 'Commit aaaa'), root);
  expect(read(README)).toMatch(/`INCR` +\| 600\/s.*Valkey, synced.*\| 0\.6 /);
  expect(read(README)).toMatch(/stock gRPC client +\| 600\/s.*etcd.*\| 0\.6 /);
  expect(read(PICTURE).match(/>600\/s/g)).toHaveLength(3);
});

it('puts each client beside its peer in the README, and publishes a missed target', async () => {
  await recordClients(clientsOf('Commit dddd'), root);
  expect(read(README)).toMatch(/Go +\| 600\/s.*go-redis on Valkey: 1,000\/s.*\| 0\.6 /);
  expect(read(REFERENCE)).toMatch(/Go: Add .*\| 0\.8\.0 +\| 0\.6 .*1\.3: missed/);
});

it('records each part with its own commit, and keeps the text of the documents', async () => {
  await recordThroughput(runOf(THROUGHPUT_ROWS, 'Commit aaaa'), root);
  await recordPauses(runOf(PAUSE_ROWS, 'Commit bbbb'), root);
  await recordLatency(LATENCY, root);
  await recordClients(clientsOf('Commit dddd'), root);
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
  const source = 'Commit aaaa; steal time: 3.21 %.';
  await recordThroughput(runOf(THROUGHPUT_ROWS, source), root);
  await recordPauses(runOf(PAUSE_ROWS, source), root);
  // The parts keep the order that the page has.
  const both = /: (throughput, pauses|pauses, throughput)\.$/;
  expect(read(REFERENCE).match(/aaaa.*/g)).toEqual([expect.stringMatching(both)]);
  expect(read(REFERENCE).match(/Steal time: 3\.21 %/g)).toHaveLength(2);
});

it.each([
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
