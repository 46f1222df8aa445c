import type { LogOutput } from '../../common/process/log-output.ts';
import type { Clock, Logger, Problems } from '../raft/index.ts';

/** ConnectionLimit stays active for this long after the last rejected connection. */
const LIMIT_ACTIVE_MS = 30_000;
/** The interval of the warning about dropped lines, which also shows whether the output works. */
const WARNING_INTERVAL_MS = 10_000;

type ResourceDependencies = {
  readonly clock: Pick<Clock, 'now'>;
  readonly logger: Logger;
  readonly output: Pick<LogOutput, 'droppedLines' | 'failure'>;
  /** Returns the problem lists of all groups, which share the resources of the process. */
  readonly problems: () => readonly Problems[];
};

/** Raises and resolves the problems ConnectionLimit and LogLinesDropped. */
export class ResourceProblems {
  readonly #deps: ResourceDependencies;
  #limitedAt = -Infinity;
  #warnedAt = -Infinity;
  #reportedLines = 0;

  constructor(deps: ResourceDependencies) {
    this.#deps = deps;
  }

  /** Records that a limit has closed or rejected a connection. */
  connectionLimited(reason: string): void {
    this.#limitedAt = this.#deps.clock.now();
    for (const problems of this.#deps.problems()) problems.raise('ConnectionLimit', reason);
  }

  /** Call it periodically. */
  update(): void {
    const { clock, output } = this.#deps;
    const now = clock.now();
    const isUnreported = output.failure !== undefined || output.droppedLines > this.#reportedLines;
    if (isUnreported && now - this.#warnedAt >= WARNING_INTERVAL_MS) {
      this.#warnedAt = now;
      this.#reportDroppedLines();
    }
    for (const problems of this.#deps.problems()) {
      if (output.failure === undefined) problems.resolve('LogLinesDropped');
      if (now - this.#limitedAt >= LIMIT_ACTIVE_MS) problems.resolve('ConnectionLimit');
    }
  }

  #reportDroppedLines(): void {
    const { logger, output } = this.#deps;
    const { droppedLines, failure = 'it has recovered since' } = output;
    const message =
      `standard output did not accept log lines (${failure}), so the server dropped them; ` +
      'check the program or the file that receives the log';
    for (const problems of this.#deps.problems()) problems.raise('LogLinesDropped', message);
    logger.warn('dropped log lines', { lines: droppedLines - this.#reportedLines });
    // If this warning was dropped too, the next one reports these lines again.
    if (output.failure === undefined) this.#reportedLines = droppedLines;
  }
}
