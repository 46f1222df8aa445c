import { Command, InvalidArgumentError } from 'commander';
import { wholeNumber } from '../../../server/cli/commands/arguments.ts';
import { PAGES } from '../report/recorded-tables.ts';
import { MUTANTS } from './all-mutants.ts';
import { hunt, runUnmodified, type Hunt } from './hunt.ts';
import type { Mutant } from './mutant.ts';
import { recordedSeeds, updatePage } from './table.ts';

type Flags = {
  readonly only: readonly string[];
  readonly cpuMinutes: number;
  readonly explain: boolean;
  readonly unmodified: boolean;
};

const NAMES = MUTANTS.map(({ name }) => name);
const WIDTH = Math.max(...NAMES.map(({ length }) => length));

function lineOf(name: string, { seed, cpuSeconds, foundBy = 'NOT FOUND' }: Hunt): string {
  const figures = `seed ${String(seed).padStart(4)} ${cpuSeconds.toFixed(1).padStart(6)} s`;
  return `${name.padEnd(WIDTH)} ${figures}  ${foundBy}`;
}

/** Collects repeated options such as `--only vote --only lease`. */
function names(part: string, before: readonly string[]): readonly string[] {
  if (NAMES.some((name) => name.includes(part))) return [...before, part];
  throw new InvalidArgumentError('no mutant name contains this text');
}

function commandLine(): Command {
  return new Command('npm run mutants --')
    .description('Injects bugs one at a time and reports which seed and checker detect each.')
    .option(
      '--only <text>',
      'run only mutants whose names contain this text; can be repeated',
      names,
      [],
    )
    .option('--cpu-minutes <n>', 'CPU time limit per mutant', wholeNumber(1, 10_000), 5)
    .option('--unmodified', 'run the recorded seeds and their settings without the bugs', false)
    .option('--explain', "also print the checker's message", false);
}

/** Returns whether every mutant is detected by its recorded seed, on which `--unmodified` relies. */
async function huntAll(
  mutants: readonly Mutant[],
  { cpuMinutes, explain }: Flags,
): Promise<boolean> {
  const seeds = recordedSeeds();
  let found = 0;
  let stale = 0;
  for (const mutant of mutants) {
    const recorded = seeds.get(mutant.name);
    const ended = await hunt(mutant, cpuMinutes * 60, recorded);
    const isFound = ended.foundBy !== undefined;
    if (isFound) found++;
    console.log(lineOf(mutant.name, ended));
    if (explain || !isFound) console.log(`  ${ended.reason}`);
    if (isFound && ended.seed !== recorded) {
      stale++;
      console.log(`  STALE: the recorded seed was ${recorded ?? 'missing'}`);
    }
    updatePage(NAMES, new Map([[mutant.name, ended]]));
  }
  console.log(`${found} of ${mutants.length} mutants detected`);
  if (stale > 0) {
    console.log(`${stale} of them needed a new seed; commit the updated ${PAGES.mutants}`);
  }
  return found === mutants.length && stale === 0;
}

/** Returns whether the product passes the run that detects each mutant. */
async function checkUnmodified(mutants: readonly Mutant[]): Promise<boolean> {
  const seeds = recordedSeeds();
  let runs = 0;
  let failures = 0;
  for (const mutant of mutants) {
    const { name } = mutant;
    const seed = seeds.get(name);
    if (seed === undefined) {
      failures++;
      console.log(
        `a mutant has no recorded seed; find one with: npm run mutants -- --only "${name}"`,
      );
      continue;
    }
    const { violation, isRepeated } = await runUnmodified(mutant, seed);
    if (isRepeated) continue;
    runs++;
    console.log(`seed ${seed} with the settings of "${name}": ${violation ?? 'passed'}`);
    if (violation === undefined) continue;
    failures++;
    console.log(`  replay with: npm run mutants -- --unmodified --only "${name}"`);
  }
  console.log(`${runs} distinct runs for ${mutants.length} mutants, ${failures} failures`);
  return failures === 0;
}

async function main(): Promise<void> {
  const flags = commandLine().parse().opts<Flags>();
  const { only, unmodified } = flags;
  const isChosen = (name: string) => only.length === 0 || only.some((part) => name.includes(part));
  const chosen = MUTANTS.filter(({ name }) => isChosen(name));
  // The library creates an error for every rejection, and capturing its stack is expensive.
  Error.stackTraceLimit = 0;
  const hasPassed = await (unmodified ? checkUnmodified(chosen) : huntAll(chosen, flags));
  if (!hasPassed) process.exitCode = 1;
}

await main();
