import { FleetingMap } from '../../common/scheduling/fleeting-map.ts';
import { LinkedList } from '../../common/scheduling/linked-list.ts';
import { AtomicError } from '../errors/atomic-error.ts';
import type { LineageGuard } from '../routing/lineage-guard.ts';
import { briefly } from '../waiting/briefly.ts';
import { waitFor } from '../waiting/wait-for.ts';
import { UsageReporter, type ReportSender } from './usage-reporter.ts';

/** A client's settlements that the group has not answered yet. */
export class Settlements {
  /** How often the group's history has changed. */
  lineageChanges = 0;
  /** The reservations that have recorded usage, and have not begun to settle it. */
  readonly unsettled = new LinkedList<{ release(): Promise<void> }>();
  /** The running settlements that would lose usage if they were dropped. */
  readonly owed = new LinkedList<Promise<unknown>>();
  readonly reporter: UsageReporter;
  isClosed = false;
  /** By reservation ID. The promises never reject. */
  readonly #running = new FleetingMap<string, Promise<unknown>>();
  /** Those whose callers no longer wait. */
  readonly #postponed = new Set<Promise<unknown>>();
  readonly #postponedMax: number;

  constructor(guard: Pick<LineageGuard, 'onChange'>, sender: ReportSender, postponedMax: number) {
    this.reporter = new UsageReporter(sender);
    this.#postponedMax = postponedMax;
    guard.onChange(() => {
      this.lineageChanges++;
      this.reporter.reportAgain();
    });
  }

  get isFull(): boolean {
    return this.#postponed.size >= this.#postponedMax;
  }

  add(id: string, settlement: Promise<unknown>): void {
    const earlier = this.#running.get(id);
    const forget = (): void => {
      if (this.#running.get(id) === ended) this.#running.delete(id);
    };
    const remove = (): unknown => {
      this.#postponed.delete(settlement);
      if (earlier !== undefined) return earlier.then(forget);
      forget();
      return undefined;
    };
    const ended = settlement.then(remove, remove);
    this.#running.set(id, ended);
  }

  /** Counts a running settlement towards the limit. Returns false if it already counts. */
  postpone(settlement: Promise<unknown>): boolean {
    if (this.#postponed.has(settlement)) return false;
    this.#postponed.add(settlement);
    return true;
  }

  has(id: string): boolean {
    return this.#running.get(id) !== undefined;
  }

  /** Waits for the settlements of an ID, which would otherwise end its next reservation. */
  waitFor(id: string, limits: Parameters<typeof waitFor>[1]): Promise<unknown> {
    const running = this.#running.get(id) ?? Promise.resolve();
    const cause = 'the group has not yet settled the previous reservation with this ID';
    return waitFor(running, limits, (end) => new AtomicError(end, `${cause}; use a new ID`));
  }

  /**
   * Settles what was spent. Waits `timeoutMs` for usage, which outlasts a failover, and briefly for
   * the other settlements. Returns undefined if there are none.
   */
  close(timeoutMs: number): Promise<unknown> | undefined {
    this.isClosed = true;
    const usage = [...this.unsettled.items().map((bill) => bill.release()), ...this.owed.items()];
    if (usage.length + this.#running.size === 0) return undefined;
    const others = briefly(Promise.all(this.#running.values()));
    return Promise.all([briefly(Promise.allSettled(usage), timeoutMs), others]);
  }
}
