import { Command, InvalidArgumentError } from 'commander';
import { wholeNumber } from '../../../server/cli/commands/arguments.ts';
import { MUTANTS } from './all-mutants.ts';
import { hunt, type Hunt } from './hunt.ts';
import { recordedSeeds, updatePage } from './table.ts';

type Flags = {
  readonly only: readonly string[];
  readonly cpuMinutes: number;
  readonly explain: boolean;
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
    .option('--explain', "also print the checker's message", false);
}

async function main(): Promise<void> {
  const { only, cpuMinutes, explain } = commandLine().parse().opts<Flags>();
  const isChosen = (name: string) => only.length === 0 || only.some((part) => name.includes(part));
  const chosen = MUTANTS.filter(({ name }) => isChosen(name));
  // The library creates an error for every rejection, and capturing its stack is expensive.
  Error.stackTraceLimit = 0;
  const seeds = recordedSeeds();
  let found = 0;
  for (const mutant of chosen) {
    const ended = await hunt(mutant, cpuMinutes * 60, seeds.get(mutant.name));
    const isFound = ended.foundBy !== undefined;
    if (isFound) found++;
    console.log(lineOf(mutant.name, ended));
    if (explain || !isFound) console.log(`  ${ended.reason}`);
    updatePage(NAMES, new Map([[mutant.name, ended]]));
  }
  console.log(`${found} of ${chosen.length} mutants detected`);
  if (found < chosen.length) process.exitCode = 1;
}

await main();
