import { Command, InvalidArgumentError, Option } from 'commander';
import { wholeNumber } from '../../server/cli/commands/arguments.ts';
import { RUN_MS } from './simulation.ts';

export type Flags = {
  readonly seed?: number;
  readonly seeds: Range;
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

/** Parses the arguments of `npm run simulate --`. */
export function readFlags(): Flags {
  return new Command('npm run simulate --')
    .description(
      'Runs Raft groups on simulated clocks, disks and networks with injected faults. Each run is determined by its seed. If a run violates an invariant, prints a minimal run that reproduces it and fails.',
    )
    .addOption(
      new Option('--seeds <A..B>', 'seeds to run, both inclusive')
        .argParser(range)
        .default({ from: 1, to: 100 }, '1..100'),
    )
    .option('--seed <n>', 'run only this seed', wholeNumber(0, SEED_MAX))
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
    .option('--record', 'add the report to docs/reference/proof.md', false)
    .parse()
    .opts<Flags>();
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
