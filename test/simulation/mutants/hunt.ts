import { isDeepStrictEqual } from 'node:util';
import { cpuSeconds } from '../cpu-time.ts';
import { drawSettings, type Settings } from '../settings.ts';
import { simulateCatching } from '../uncaught-errors.ts';
import { MUTANT_SETTINGS, type Mutant } from './mutant.ts';

/** The result of searching for one mutant. */
export type Hunt = {
  /** The last seed that was run. */
  readonly seed: number;
  readonly cpuSeconds: number;
  /** The checker that detected the mutant, or undefined if none did. */
  readonly foundBy: string | undefined;
  /** The checker's message, or the reason why the mutant does not count as detected. */
  readonly reason: string;
};

const RUN_MS = 30_000;

/** The runs of the unmodified code so far. Many mutants have the same seed and settings. */
const baselines: { readonly settings: Settings; readonly violation: string | undefined }[] = [];

function runOf({ settings }: Mutant, seed: number) {
  return {
    seed,
    forMs: RUN_MS,
    settings: { ...drawSettings(seed), ...MUTANT_SETTINGS, ...settings },
  };
}

/** Runs a mutant's settings without its bug, unless an equal run has already happened. */
export async function runUnmodified(
  mutant: Mutant,
  seed: number,
): Promise<{ readonly violation: string | undefined; readonly isRepeated: boolean }> {
  const run = runOf(mutant, seed);
  const earlier = baselines.find(({ settings }) => isEqual(settings, run.settings));
  if (earlier !== undefined) return { violation: earlier.violation, isRepeated: true };
  const { violation } = await simulateCatching(run);
  baselines.push({ settings: run.settings, violation });
  return { violation, isRepeated: false };
}

/** The order of the kinds affects which faults are drawn. */
function isEqual(first: Settings, second: Settings): boolean {
  return isDeepStrictEqual([first, ...first.faultKinds], [second, ...second.faultKinds]);
}

function* seedsAfter(first: number): Generator<number, never> {
  yield first;
  for (let seed = 1; ; seed++) if (seed !== first) yield seed;
}

/**
 * Runs `firstSeed` and then consecutive seeds from 1, until one detects the mutant or the CPU time
 * limit is reached.
 */
export async function hunt(mutant: Mutant, cpuSecondsMax: number, firstSeed = 1): Promise<Hunt> {
  const startedAt = cpuSeconds();
  const seeds = seedsAfter(firstSeed);
  let seed = 0;
  const ended = (foundBy: string | undefined, reason: string): Hunt => {
    return { seed, cpuSeconds: cpuSeconds() - startedAt, foundBy, reason };
  };
  while (cpuSeconds() - startedAt < cpuSecondsMax) {
    seed = seeds.next().value;
    const { violation, foundBy } = await simulateCatching({
      ...runOf(mutant, seed),
      bug: mutant.bug,
    });
    if (violation === undefined) continue;
    const found = ended(foundBy, violation);
    // The violation counts only if the same seed passes without the injected bug.
    const { violation: baselineViolation } = await runUnmodified(mutant, seed);
    if (baselineViolation === undefined) return found;
    return ended(
      undefined,
      `seed ${seed} also fails without the injected bug: ${baselineViolation}`,
    );
  }
  return ended(undefined, `no checker reported a violation in seeds 1..${seed}`);
}
