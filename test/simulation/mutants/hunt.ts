import { simulate } from '../simulation.ts';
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

function* seedsAfter(first: number): Generator<number, never> {
  yield first;
  for (let seed = 1; ; seed++) if (seed !== first) yield seed;
}

/**
 * Runs `firstSeed` and then consecutive seeds from 1, until one detects the mutant or the CPU time
 * limit is reached.
 */
export async function hunt(
  { bug, settings }: Mutant,
  cpuSecondsMax: number,
  firstSeed = 1,
): Promise<Hunt> {
  const world = { forMs: RUN_MS, settings: { ...MUTANT_SETTINGS, ...settings } };
  const startedAt = process.cpuUsage();
  const cpuSeconds = (): number => {
    const { user, system } = process.cpuUsage(startedAt);
    return (user + system) / 1_000_000;
  };
  const seeds = seedsAfter(firstSeed);
  let seed = 0;
  const ended = (foundBy: string | undefined, reason: string): Hunt => {
    return { seed, cpuSeconds: cpuSeconds(), foundBy, reason };
  };
  while (cpuSeconds() < cpuSecondsMax) {
    seed = seeds.next().value;
    const { violation, foundBy } = await simulate({ ...world, seed, bug });
    if (violation === undefined) continue;
    const found = ended(foundBy, violation);
    // The violation counts only if the same seed passes without the injected bug.
    const { violation: baselineViolation } = await simulate({ ...world, seed });
    if (baselineViolation === undefined) return found;
    return ended(
      undefined,
      `seed ${seed} also fails without the injected bug: ${baselineViolation}`,
    );
  }
  return ended(undefined, `no checker reported a violation in seeds 1..${seed}`);
}
