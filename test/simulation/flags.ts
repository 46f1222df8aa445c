import { Command, InvalidArgumentError, Option } from 'commander';
import { wholeNumber } from '../../server/cli/commands/arguments.ts';
import type { Commit } from './report/record.ts';
import { RUN_MS } from './simulation.ts';

export type Flags = {
  /** From `--seeds`, `--seed` or `--commit-seeds`. */
  readonly seeds: Range;
  readonly shrinkSeconds: number;
  readonly cpuMinutes?: number;
  readonly for: number;
  readonly faults?: ReadonlySet<number>;
  readonly clients?: number;
  readonly recovery: boolean;
  readonly trace: boolean;
  readonly coreTrace: boolean;
  readonly json: boolean;
  readonly record: boolean;
};

export type Range = { readonly from: number; readonly to: number };

const SEED_MAX = 2 ** 31;
const RUN_SECONDS = RUN_MS / 1_000;

/** Parses the arguments of `npm run simulate --`. Ends the process if they are invalid. */
export function readFlags(commit: Commit | undefined): Flags {
  const command: Command = commandLine().parse();
  const { seed, commitSeeds, ...flags } = command.opts<
    Flags & { seed?: number; commitSeeds?: number }
  >();
  if (flags.record && commit?.isChanged !== false) {
    command.error('--record needs a Git checkout without changes; commit them first');
  }
  if (seed !== undefined) return { ...flags, seeds: { from: seed, to: seed } };
  if (commitSeeds === undefined) return flags;
  if (commit === undefined) {
    command.error('--commit-seeds needs Git and a checkout; choose the seeds with --seeds instead');
  }
  // Seven digits keep the seeds below `SEED_MAX`.
  const from = Number.parseInt(commit.name.slice(0, 7), 16);
  return { ...flags, seeds: { from, to: from + commitSeeds - 1 } };
}

function commandLine(): Command {
  return new Command('npm run simulate --')
    .description(
      'Runs Raft groups on simulated clocks, disks and networks with injected faults. Each run is determined by its seed. If a run violates an invariant, prints how to reproduce it, continues with the next seed, and fails at the end.',
    )
    .addOption(
      new Option('--seeds <A..B>', 'seeds to run, both inclusive')
        .argParser(range)
        .default({ from: 1, to: 100 }, '1..100'),
    )
    .option('--seed <n>', 'run only this seed', wholeNumber(0, SEED_MAX))
    .addOption(
      new Option('--commit-seeds <n>', 'run this many seeds, derived from the HEAD commit')
        .argParser(wholeNumber(1, 1_000_000))
        .conflicts(['seed', 'seeds']),
    )
    .option(
      '--shrink-seconds <n>',
      'CPU time for finding a smaller run after each violation; 0 skips that',
      wholeNumber(0, 86_400),
      60,
    )
    .option(
      '--cpu-minutes <n>',
      'continue after the last seed until this much CPU time is used',
      wholeNumber(1, 10_000),
    )
    .option(
      '--for <seconds>',
      'simulated time before the faults are healed',
      wholeNumber(1, 86_400),
      RUN_SECONDS,
    )
    .option('--faults <n,n...>', 'inject only the faults with these numbers, or "none"', numbers)
    .option('--clients <n>', 'override the number of clients', wholeNumber(1, 1_000))
    .option('--recovery', 'make each group lose its majority and recover', false)
    .option('--trace', 'print every message, fault and response', false)
    .option('--core-trace', 'print every step of every core, as a line of JSON', false)
    .option('--json', 'print the report as JSON', false)
    .option('--record', 'replace the result in docs/reference/proof.md', false);
}

/** The inputs that determine a run. */
export type Replay = {
  readonly seed: number;
  readonly forMs: number;
  readonly recovery: boolean;
  readonly clients?: number | undefined;
  readonly faults?: Iterable<number> | undefined;
};

/** Returns the flags that reproduce a run. */
export function flagsText({ seed, forMs, recovery, clients, faults }: Replay): string {
  const seconds = forMs / 1_000;
  return [
    `--seed ${String(seed)}`,
    ...(seconds === RUN_SECONDS ? [] : [`--for ${String(seconds)}`]),
    ...(clients === undefined ? [] : [`--clients ${String(clients)}`]),
    ...(faults === undefined ? [] : [`--faults ${[...faults].join(',') || 'none'}`]),
    ...(recovery ? ['--recovery'] : []),
  ].join(' ');
}

function range(text: string): Range {
  const [, from, to] = /^(\d+)\.\.(\d+)$/.exec(text)?.map(Number) ?? [];
  if (from === undefined || to === undefined || from > to) {
    throw new InvalidArgumentError('expected two numbers as in 1..100');
  }
  return { from, to };
}

function numbers(text: string): ReadonlySet<number> {
  if (text === 'none') return new Set();
  if (!/^\d+(,\d+)*$/.test(text)) throw new InvalidArgumentError('expected numbers as in 3,17');
  return new Set(text.split(',').map(Number));
}
