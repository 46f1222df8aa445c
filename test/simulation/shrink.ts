import { simulate, RUN_MS, type SimulationOptions, type SimulationResult } from './simulation.ts';
import { planFaults } from './faults/fault-plan.ts';
import { drawSettings, type Settings } from './settings.ts';

/** The smallest failing run that was found. */
export type Shrunk = {
  readonly forMs: number;
  readonly clients: number;
  /** The numbers of the faults needed to reproduce the failure. */
  readonly faults: readonly number[];
  readonly runs: number;
};

/** The options that are minimized. */
type Size = Pick<Shrunk, 'forMs' | 'clients' | 'faults'>;

/**
 * Reduces the time, clients and faults of a failing run while the same checker still fails (delta
 * debugging). Each fault has its own seed, so removing one does not change the others.
 */
export async function shrink(
  failing: SimulationOptions,
  { foundBy }: SimulationResult,
  runsMax = 200,
): Promise<Shrunk> {
  const settings: Settings = { ...drawSettings(failing.seed), ...failing.settings };
  const forMs = failing.forMs ?? RUN_MS;
  const faults = planFaults(settings, forMs).map(({ number }) => number);
  const search = new Search(failing, { foundBy, runsMax });
  let size: Size = { forMs, clients: settings.clients, faults };
  size = await search.withLessTime(size);
  size = await search.withFewerFaults(size);
  size = await search.withFewerClients(size);
  size = await search.withFewerFaults(size);
  return { ...size, runs: search.runs };
}

type Goal = { readonly foundBy: string | undefined; readonly runsMax: number };

class Search {
  runs = 0;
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

  async #fails({ forMs, clients, faults }: Size): Promise<boolean> {
    if (this.runs >= this.#goal.runsMax) return false;
    this.runs++;
    const { foundBy } = await simulate({
      ...this.#failing,
      forMs,
      faults: new Set(faults),
      settings: { ...this.#failing.settings, clients },
    });
    return foundBy !== undefined && foundBy === this.#goal.foundBy;
  }
}
