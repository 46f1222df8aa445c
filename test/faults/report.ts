import type { ReadConsistency } from '../../client/api/call-types.ts';
import { amountsText, recordResult } from '../simulation/report/recorded-tables.ts';
import { commit } from '../simulation/report/record.ts';
import { PARTITIONS, type Counts } from './tally.ts';

/** Result of a fault run. */
export type Report = {
  readonly seed: number;
  readonly servers: number;
  /** Read consistency that the clients used. */
  readonly consistency: ReadConsistency;
  /** False if the run used loopback and the host disk, and so had no network or disk faults. */
  readonly isPrivate: boolean;
  readonly minutes: number;
  /** Operations that completed and were checked. */
  readonly operations: number;
  /** Operations that definitely had no effect. */
  readonly failed: number;
  readonly unknown: number;
  readonly faults: Counts;
  /** Responses by client package and kind of call. */
  readonly packageCalls: Readonly<Record<string, number>>;
  readonly porcupine: {
    /** Responses that it accepted, including the final reads. Each key of a transaction counts. */
    readonly checked: number;
    /** Responses on keys that only our checker covers. */
    readonly uncovered: number;
    /** Keys whose search reached its limit. */
    readonly undecided: number;
    readonly seconds: number;
  };
  /** Description of the violation, or empty if there was none. */
  readonly violation: string;
};

/** Minimum run length in which each common fault is expected many times. */
const COVERAGE_MINUTES_MIN = 3;

/** Returns why the run has not passed, or '' if it has. */
export function failureOf({ violation, porcupine: { undecided } }: Report): string {
  if (violation !== '' || undecided === 0) return violation;
  return `undecided: Porcupine reached its limit on ${undecided} of the keys`;
}

export function reportText(report: Report): string {
  const { seed, servers, consistency, minutes, operations, failed, unknown, faults, porcupine } =
    report;
  const failure = failureOf(report);
  const rows: (readonly [string, number])[] = [
    ['operations completed and checked', operations],
    ['operations rejected without effect', failed],
    ['operations with unknown outcome', unknown],
    ['responses that Porcupine accepted', porcupine.checked],
    ['responses on keys that Porcupine does not cover', porcupine.uncovered],
    ['keys that Porcupine could not decide', porcupine.undecided],
    ['seconds that Porcupine took', Math.ceil(porcupine.seconds)],
    ...Object.entries(report.packageCalls),
    ...Object.entries(faults),
    ['partitions in total', partitionsOf(faults)],
  ];
  return [
    ...rows.map(([name, count]) => `${count.toLocaleString('en').padStart(11)}  ${name}`),
    `seed ${String(seed)}, ${String(servers)} servers, ${consistency} reads, ${minutes.toFixed(1)} minutes: ` +
      (failure === '' ? 'no lost write, no stale read' : failure),
  ].join('\n');
}

/**
 * Returns why a run without violations is inconclusive, or '' if it had enough coverage or was too
 * short to require it.
 */
export function missingCoverage(run: Omit<Report, 'violation'>): string {
  const { minutes, isPrivate, operations, faults, packageCalls, porcupine } = run;
  if (minutes < COVERAGE_MINUTES_MIN) return '';
  const counts = {
    responses: operations,
    'responses that Porcupine accepted': porcupine.checked,
    ...packageCalls,
    kills: faults.kills ?? 0,
    pauses: pausesOf(faults),
    ...(isPrivate && { partitions: partitionsOf(faults) }),
  };
  const missing = Object.entries(counts).filter(([, count]) => count === 0);
  return missing.length === 0
    ? ''
    : `inconclusive: no ${missing.map(([name]) => name).join(', no ')}`;
}

/** Replaces the run with as many servers in docs/reference/proof.md. */
export function record(report: Report): void {
  const { seed, servers, minutes, operations, unknown, faults, porcupine, violation } = report;
  const amounts = amountsText({
    minutes,
    faults: sum(Object.values(faults)),
    responses: operations,
    unknown,
    'accepted by Porcupine': porcupine.checked,
    undecided: porcupine.undecided,
    violations: violation === '' ? 0 : 1,
  });
  const run = `${String(servers)} servers under faults`;
  recordResult(run, commit().name, `Seed ${String(seed)}: ${amounts}`);
}

function partitionsOf(faults: Counts): number {
  return sum(PARTITIONS.map((name) => faults[name] ?? 0));
}

function pausesOf(faults: Counts): number {
  return (faults.pauses ?? 0) + (faults['pauses of 60 s'] ?? 0);
}

function sum(numbers: readonly number[]): number {
  return numbers.reduce((total, number) => total + number, 0);
}
