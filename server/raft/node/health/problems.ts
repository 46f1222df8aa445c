import type { Problem, ProblemKind } from '../../../../common/model/problem.ts';
import type { Clock } from '../../clock/clock.ts';

/** Long enough for Prometheus and the operator to observe a fault that was repaired at once. */
const RESOLVED_RETENTION_MS = 15 * 60_000;

type Tracked = Omit<Problem, 'active'> & { resolvedAt: number | undefined };

/**
 * The problems of one member, which its status, metrics and the operator report. The node and the
 * application that embeds it share one instance. Not in braft.
 */
export class Problems {
  readonly #clock: Pick<Clock, 'now'>;
  readonly #tracked = new Map<string, Tracked>();

  constructor(clock: Pick<Clock, 'now'>) {
    this.#clock = clock;
  }

  /** Marks a problem as active, or updates its message. */
  raise(kind: ProblemKind, message: string, peer = ''): void {
    this.#tracked.set(`${kind} ${peer}`, { kind, peer, message, resolvedAt: undefined });
  }

  /** Marks a problem as resolved, if it is active. It stays listed for 15 minutes. */
  resolve(kind: ProblemKind, peer = ''): void {
    const tracked = this.#tracked.get(`${kind} ${peer}`);
    if (tracked !== undefined) tracked.resolvedAt ??= this.#clock.now();
  }

  /** Returns the active and the recently resolved problems. */
  list(): readonly Problem[] {
    const oldest = this.#clock.now() - RESOLVED_RETENTION_MS;
    for (const [key, { resolvedAt = Infinity }] of this.#tracked) {
      if (resolvedAt < oldest) this.#tracked.delete(key);
    }
    return [...this.#tracked.values()].map(({ resolvedAt, ...problem }) => ({
      ...problem,
      active: resolvedAt === undefined,
    }));
  }
}
