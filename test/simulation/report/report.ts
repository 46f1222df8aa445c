import { createHash } from 'node:crypto';
import { PROCEDURE_EVENTS } from '../procedures/events.ts';
import type { SimulationResult } from '../simulation.ts';
import { LOCK_EVENTS } from '../locks/events.ts';

const BRANCH_WIDTH = 10;
const MS_PER_HOUR = 3_600_000;
const SUMMED = [
  'faults',
  'completed',
  'leaderChanges',
  'memberChanges',
  'toleranceChecks',
  'staleMajorities',
] as const;

/** The aggregated results of many runs. */
export type Report = {
  readonly firstSeed: number;
  readonly seeds: number;
  /** The number of runs with enough faults and activity to be meaningful. */
  readonly counted: number;
  readonly violations: readonly { readonly seed: number; readonly violation: string }[];
  readonly simulatedHours: number;
  readonly faults: number;
  /** Simulated hours of the counted runs. */
  readonly countedHours: number;
  readonly countedFaults: number;
  readonly faultsByKind: Readonly<Record<string, number>>;
  readonly completed: number;
  readonly leaderChanges: number;
  readonly memberChanges: number;
  /** The number of runs that stopped as many members as the leader reported to tolerate. */
  readonly toleranceChecks: number;
  /** The number of runs that ended with a majority that had lost writes. */
  readonly staleMajorities: number;
  readonly runsWithProcedures: number;
  /** How often each rare branch of the core was taken, and each event of procedures and locks occurred. */
  readonly branches: Readonly<Record<string, number>>;
  /** Hash of all traces in order. The same seeds and code give the same hash. */
  readonly hash: string;
};

/** Aggregates results as runs finish. */
export class Tally {
  readonly #hash = createHash('sha256');
  readonly #violations: { seed: number; violation: string }[] = [];
  readonly #faultsByKind: Record<string, number> = {};
  readonly #sums = {
    faults: 0,
    completed: 0,
    leaderChanges: 0,
    memberChanges: 0,
    toleranceChecks: 0,
    staleMajorities: 0,
  };
  readonly #events = new Map([...PROCEDURE_EVENTS, ...LOCK_EVENTS].map((event) => [event, 0]));
  #runsWithProcedures = 0;
  #firstSeed = 0;
  #seeds = 0;
  #counted = 0;
  #simulatedMs = 0;
  #countedMs = 0;
  #countedFaults = 0;

  add({ seed, violation, counted, simulatedMs, traceHash, ...result }: SimulationResult): void {
    if (this.#seeds++ === 0) this.#firstSeed = seed;
    this.#simulatedMs += simulatedMs;
    if (counted) {
      this.#counted++;
      this.#countedMs += simulatedMs;
      this.#countedFaults += result.faults;
    }
    if (violation !== undefined) this.#violations.push({ seed, violation });
    this.#hash.update(`${String(seed)} ${traceHash}\n`);
    if (result.procedureEvents.length > 0) this.#runsWithProcedures++;
    for (const event of [...result.procedureEvents, ...result.lockEvents]) {
      this.#events.set(event, (this.#events.get(event) ?? 0) + 1);
    }
    for (const name of SUMMED) this.#sums[name] += result[name];
    for (const [kind, count] of Object.entries(result.faultsByKind)) {
      this.#faultsByKind[kind] = (this.#faultsByKind[kind] ?? 0) + count;
    }
  }

  /** The number of failed runs. */
  get violations(): number {
    return this.#violations.length;
  }

  report(branches: Report['branches']): Report {
    return {
      firstSeed: this.#firstSeed,
      branches: { ...branches, ...Object.fromEntries(this.#events) },
      runsWithProcedures: this.#runsWithProcedures,
      seeds: this.#seeds,
      counted: this.#counted,
      violations: this.#violations,
      simulatedHours: hoursOf(this.#simulatedMs),
      ...this.#sums,
      countedHours: hoursOf(this.#countedMs),
      countedFaults: this.#countedFaults,
      faultsByKind: this.#faultsByKind,
      hash: this.#hash.copy().digest('hex').slice(0, 16),
    };
  }
}

function hoursOf(simulatedMs: number): number {
  return Math.round((simulatedMs / MS_PER_HOUR) * 100) / 100;
}

/** Formats a report as human-readable text. */
export function reportText(report: Report, cpuSeconds: number): string {
  const { seeds, counted, violations, simulatedHours, faults, completed, hash } = report;
  const kinds = Object.entries(report.faultsByKind)
    .sort(([, a], [, b]) => b - a)
    .map(([kind, count]) => `${kind} ${String(count)}`)
    .join(', ');
  const perMinute = (simulatedHours / cpuSeconds) * 60;
  return [
    `${String(seeds)} seeds, ${String(counted)} counted, with ${String(report.countedHours)} simulated hours and ${String(report.countedFaults)} faults; ${String(violations.length)} violations`,
    `${String(simulatedHours)} simulated hours in total, ${perMinute.toFixed(1)} per CPU minute`,
    `${String(faults)} faults (${kinds})`,
    `${String(completed)} operations completed, ${String(report.leaderChanges)} leader changes, ${String(report.memberChanges)} membership changes`,
    `${String(report.toleranceChecks)} runs stopped as many members as the reported fault tolerance`,
    `${String(report.staleMajorities)} runs ended with a stale majority`,
    `${String(report.runsWithProcedures)} runs had procedures`,
    ...Object.entries(report.branches).map(
      ([branch, count]) => `${String(count).padStart(BRANCH_WIDTH)}  ${branch}`,
    ),
    ...violations.map(({ seed }) => `seed ${String(seed)} has failed`),
    `hash ${hash}`,
  ].join('\n');
}
