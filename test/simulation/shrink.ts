import { simulate, RUN_MS, type SimulationOptions } from './simulation.ts';
import { cpuSeconds } from './cpu-time.ts';
import { planFaults } from './faults/fault-plan.ts';
import { drawSettings, type Settings } from './settings.ts';

/** The options that are minimized. */
export type Size = {
  readonly forMs: number;
  readonly clients: number;
  /** The numbers of the faults needed to reproduce the failure. */
  readonly faults: readonly number[];
};

type Goal = {
  /** The checker that must still fail. */
  readonly foundBy: string | undefined;
  /** The search starts no further run after this much CPU time. */
  readonly cpuSecondsMax: number;
  readonly onRun: (size: Size, fails: boolean) => void;
};

/**
 * Reduces the time, clients and faults of a failing run while the same checker still fails (delta
 * debugging). Each fault has its own seed, so removing one does not change the others.
 */
export async function shrink(failing: SimulationOptions, goal: Goal): Promise<Size> {
  const settings: Settings = { ...drawSettings(failing.seed), ...failing.settings };
  const forMs = failing.forMs ?? RUN_MS;
  const faults = planFaults(settings, forMs)
    .map(({ number }) => number)
    .filter((number) => failing.faults?.has(number) !== false);
  const search = new Search(failing, goal);
  let size: Size = { forMs, clients: settings.clients, faults };
  size = await search.withLessTime(size);
  size = await search.withFewerFaults(size);
  size = await search.withFewerClients(size);
  return search.withFewerFaults(size);
}

class Search {
  readonly #startedAt = cpuSeconds();
  readonly #failing: SimulationOptions;
  readonly #goal: Goal;

  constructor(failing: SimulationOptions, goal: Goal) {
    this.#failing = failing;
    this.#goal = goal;
  }

  async withLessTime(size: Size): Promise<Size> {
    let passesMs = 0;
    let smallest = size;
    while (smallest.forMs - passesMs > 1_000) {
      const forMs = Math.ceil((passesMs + smallest.forMs) / 2_000) * 1_000;
      if (forMs === smallest.forMs) break;
      const shorter = { ...smallest, forMs };
      if (await this.#fails(shorter)) smallest = shorter;
      else passesMs = forMs;
    }
    return smallest;
  }

  async withFewerClients(size: Size): Promise<Size> {
    for (const clients of [1, 2, 3, 5]) {
      if (clients >= size.clients) break;
      const fewer = { ...size, clients };
      if (await this.#fails(fewer)) return fewer;
    }
    return size;
  }

  /** Tries removing half of the faults, then quarters, and so on down to single faults. */
  async withFewerFaults(size: Size): Promise<Size> {
    let smallest = size;
    for (let part = Math.ceil(size.faults.length / 2); part >= 1; part = Math.floor(part / 2)) {
      for (let from = 0; from < smallest.faults.length;) {
        const faults = smallest.faults.toSpliced(from, part);
        const fewer = { ...smallest, faults };
        if (await this.#fails(fewer)) smallest = fewer;
        else from += part;
      }
    }
    return smallest;
  }

  async #fails(size: Size): Promise<boolean> {
    if (cpuSeconds() - this.#startedAt >= this.#goal.cpuSecondsMax) return false;
    const { forMs, clients, faults } = size;
    const { foundBy } = await simulate({
      ...this.#failing,
      forMs,
      faults: new Set(faults),
      settings: { ...this.#failing.settings, clients },
    });
    const fails = foundBy !== undefined && foundBy === this.#goal.foundBy;
    this.#goal.onRun(size, fails);
    return fails;
  }
}
