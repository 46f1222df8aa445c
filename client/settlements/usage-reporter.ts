import { performance } from 'node:perf_hooks';
import { FleetingMap } from '../../common/scheduling/fleeting-map.ts';
import type { Failure } from '../../common/counters/failure.ts';
import { HOLDS_MAX } from '../../common/counters/operations/reservation-rows.ts';
import { REPORT_ROWS_MAX, reportOperations } from '../../common/counters/reservations.ts';
import { NOT_RECORDED } from '../../common/counters/results.ts';
import { encodeRows } from '../../common/counters/row-writer.ts';
import { DIALECT } from '../api/arguments.ts';
import { errorOf } from '../errors/failure.ts';
import { warn } from '../errors/warning.ts';
import type { ClientRoute } from '../pipeline/client-route.ts';
import { untraced } from '../tracing/spans.ts';
import type { Report, Usage } from './usage.ts';

/** Usage waits this long for its settlement, so that a short request needs no report. */
const DELAY_MS = 1_000;
const CHECK_MS = 200;
/** A group that rejects reports, for example in an older data format, will do so for a while. */
const PAUSE_MS = 10_000;

export type ReportSender = Pick<ClientRoute['sender'], 'enqueue'>;

/**
 * Sends the usage of a client's open reservations to the group, so that it outlives the process. One
 * report is in flight at a time, and is resent under its write ID until the servers answer.
 */
export class UsageReporter {
  readonly #sender: ReportSender;
  readonly #open = new FleetingMap<string, Usage>();
  /** It runs while a reservation is open, and does not keep the process alive. */
  #timer: NodeJS.Timeout | undefined;
  #state: 'idle' | 'reporting' = 'idle';
  #pausedUntil = 0;
  #hasWarned = false;

  constructor(sender: ReportSender) {
    this.#sender = sender;
  }

  add(usage: Usage): void {
    this.#open.set(usage.id, usage);
    this.#timer ??= untraced(() => setInterval(() => void this.#check(), CHECK_MS).unref());
  }

  /** Call it when the settlement begins, which replaces further reports. */
  delete(usage: Usage): void {
    this.#open.delete(usage.id);
  }

  /** Call it after a recovery. */
  reportAgain(): void {
    for (const usage of this.#open.values()) usage.reportAgain();
  }

  async #check(): Promise<void> {
    if (this.#open.size === 0) {
      clearInterval(this.#timer);
      this.#timer = undefined;
    }
    if (this.#state === 'reporting' || performance.now() < this.#pausedUntil) return;
    this.#state = 'reporting';
    for (const usages of this.#dueUsages(performance.now() - DELAY_MS)) {
      const failure = await this.#report(usages);
      if (failure === undefined) continue;
      this.#pauseAfter(failure);
      break;
    }
    this.#state = 'idle';
  }

  /** Generates the contents of the next reports. A usage that was settled meanwhile is left out. */
  *#dueUsages(time: number): Generator<readonly Usage[]> {
    let usages: Usage[] = [];
    let rows = 0;
    for (const usage of this.#open.values()) {
      if (!usage.isUnreportedAt(time)) continue;
      usages.push(usage);
      rows += 1 + usage.totals.length;
      if (rows + 1 + HOLDS_MAX <= REPORT_ROWS_MAX) continue;
      yield usages;
      usages = [];
      rows = 0;
    }
    if (usages.length > 0) yield usages;
  }

  async #report(usages: readonly Usage[]): Promise<Failure | undefined> {
    const operations = usages.flatMap((usage) =>
      reportOperations(usage.id, usage.beginReport(), DIALECT),
    );
    const { promise, resolve } = Promise.withResolvers<Failure | undefined>();
    const report: Report = { call: undefined, ended: promise };
    for (const usage of usages) usage.report = report;
    report.call = this.#sender.enqueue({
      path: 'endlessWrite',
      rows: encodeRows(operations),
      deadline: Infinity,
      succeeded: ({ statuses }, _position, first) => {
        let at = first;
        for (const usage of usages) {
          usage.endReport(statuses[at] ?? 0);
          at += 1 + usage.totals.length;
        }
        resolve(undefined);
      },
      failed: (failure) => {
        // A group in an older format has recorded no attempt, not even one that has lost its reply.
        const result = errorOf(failure).code === 'upgradePending' ? NOT_RECORDED : failure.outcome;
        for (const usage of usages) usage.endReport(result);
        resolve(failure);
      },
    });
    return promise;
  }

  #pauseAfter(failure: Failure): void {
    const { code, message } = errorOf(failure);
    // The next report starts a new session, and settlements give their own warnings after `close`.
    if (code === 'sessionExpired' || code === 'closed') return;
    this.#pausedUntil = performance.now() + PAUSE_MS;
    if (this.#hasWarned) return;
    this.#hasWarned = true;
    warn(
      'a report of usage has failed, so a process that dies may lose what it has not settled ' +
        `(servers record usage from version 0.9.0 and data format 9 on): ${message}`,
    );
  }
}
