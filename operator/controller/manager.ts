import type { Logger } from '../../common/logging/logger.ts';
import type { LeaderElection } from './leader-election.ts';
import { unlessAborted } from './clock.ts';

/** Fills stores from the API server until its signal is aborted. Implemented by Reflector. */
export type Source = {
  readonly name: string;
  readonly synced: Promise<void>;
  run(signal: AbortSignal): Promise<void>;
};

/** Runs until `stop` or `lost` is aborted and its work has drained. Implemented by Controller. */
export type Worker = {
  readonly name: string;
  run(stop: AbortSignal, lost: AbortSignal): Promise<void>;
};

export type ManagerOptions = {
  readonly sources: readonly Source[];
  readonly workers: readonly Worker[];
  /** Without an election the workers start as soon as the sources are synced. */
  readonly election?: Pick<LeaderElection, 'run'>;
  readonly logger: Logger;
};

/**
 * Runs the sources, and starts the workers once all sources are synced and this process is the
 * leader. On shutdown the workers drain while the sources still run; the Lease is released after
 * that.
 */
export class Manager {
  readonly #options: ManagerOptions;
  #isSynced = false;

  constructor(options: ManagerOptions) {
    this.#options = options;
  }

  /** Returns why this process is not ready to lead, or undefined if it is ready. */
  problem(): string | undefined {
    return this.#isSynced ? undefined : 'the initial lists from the API server are not complete';
  }

  /**
   * Resolves when `signal` has been aborted and everything has shut down.
   *
   * @throws LeadershipLost, or the error of the first component that failed or exited unexpectedly.
   */
  async run(signal: AbortSignal): Promise<void> {
    const { sources, logger } = this.#options;
    const supervisor = new Supervisor(logger);
    const reading = new AbortController();
    const stop = AbortSignal.any([signal, supervisor.failed]);
    const running = sources.map((source) => supervisor.run(source, reading.signal));
    try {
      await unlessAborted(Promise.all(sources.map(({ synced }) => synced)), stop);
      if (!stop.aborted) {
        this.#isSynced = true;
        logger.info('synced', { sources: sources.length });
        await this.#lead(supervisor, stop);
      }
    } finally {
      reading.abort();
      await Promise.all(running);
    }
    supervisor.failed.throwIfAborted();
  }

  async #lead(supervisor: Supervisor, stop: AbortSignal): Promise<void> {
    const { workers, election } = this.#options;
    const work = async (lost: AbortSignal): Promise<void> => {
      const ending = AbortSignal.any([stop, lost]);
      const run = (worker: Worker): Promise<void> =>
        supervisor.run({ name: worker.name, run: () => worker.run(stop, lost) }, ending);
      await Promise.all(workers.map(run));
    };
    if (election === undefined) await work(new AbortController().signal);
    else await election.run(stop, work);
  }
}

type Component = { readonly name: string; run(signal: AbortSignal): Promise<void> };

/** Supervises long-running components. The first one to fail or exit early stops the others. */
class Supervisor {
  readonly #failed = new AbortController();
  readonly #logger: Logger;

  constructor(logger: Logger) {
    this.#logger = logger;
  }

  /** Aborted, with the error as its reason, when a component fails or exits unexpectedly. */
  get failed(): AbortSignal {
    return this.#failed.signal;
  }

  /** Runs a component until it exits. Never throws. */
  async run(part: Component, signal: AbortSignal): Promise<void> {
    try {
      await part.run(signal);
      if (!signal.aborted) throw new Error(`${part.name} exited unexpectedly`);
    } catch (error) {
      this.#logger.error('an operator component failed', {
        part: part.name,
        error: String(error),
      });
      this.#failed.abort(error instanceof Error ? error : new Error(String(error)));
    }
  }
}
