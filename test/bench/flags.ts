import { Command, InvalidArgumentError, Option } from 'commander';
import { seconds, wholeNumber } from '../../server/cli/commands/arguments.ts';
import { BASELINE, CLIENTS, SHAPES, type Selection } from './clients/cells.ts';
import { FEATURES } from './clients/features.ts';
import { PARTS, WORKLOAD_NAMES, type Part, type Workload } from './comparison/workloads.ts';
import { TIMINGS, type Timing } from './modes/timing.ts';
import { RECORDED_PARTS, type RecordedPart } from './recording/parts.ts';

export type Flags = Omit<Selection, 'clients'> &
  Partial<Timing> & {
    readonly clients?: Selection['clients'];
    readonly only?: readonly (Part | Workload)[];
    readonly baseline?: string;
    readonly starts: number;
    readonly record?: true | RecordedPart;
    readonly latency?: true;
    readonly turns?: RegExp;
    readonly json?: string;
    readonly markdown?: string;
  };

/** With fewer, the error is too wide to show most regressions. */
const BASELINE_STARTS = 8;

/** Returns a parser for a list such as `incr,get`, with each word one of `choices`. */
function words<Word extends string>(choices: readonly Word[]): (text: string) => readonly Word[] {
  return (text) =>
    [...new Set(text.split(','))].map((word) => {
      const choice = choices.find((one) => one === word);
      if (choice === undefined) throw new InvalidArgumentError(`expected ${choices.join(', ')}`);
      return choice;
    });
}

function pattern(text: string): RegExp {
  try {
    return new RegExp(text, 'i');
  } catch {
    throw new InvalidArgumentError("expected a regular expression, such as 'extend|command'.");
  }
}

function positiveSeconds(text: string): number {
  const value = seconds(text);
  if (value === 0) throw new InvalidArgumentError('expected more than 0 seconds.');
  return value;
}

/** Each of these flags requires `--clients`. */
const CLIENTS_FLAGS = ['features', 'shapes'];
const COMPARISON_FLAGS = ['only', 'baseline', 'starts'];

/** Returns the mutually exclusive modes that replace the comparison. */
function modeOptions(): readonly Option[] {
  const modes = [
    new Option(
      '--record [part]',
      'measure the published figures, and write them into README.md, docs/reference/performance.md and their picture; default: all parts',
    ).choices(RECORDED_PARTS),
    new Option(
      '--clients [list]',
      `time every feature through these clients, beside the clients and servers of ${BASELINE.version}, and beside ioredis, go-redis and redis-py on a synced Valkey; requires Go and Python`,
    )
      .preset(CLIENTS.join(','))
      .argParser(words(CLIENTS)),
    new Option(
      '--latency',
      'measure the 99.9th percentile of INCR at a fixed rate in one slot, and count the snapshots meanwhile; requires Go',
    ).conflicts('rounds'),
    new Option(
      '--turns [cases]',
      'send the most expensive requests of every kind, and measure the CPU time for which a server responds to nothing; a regular expression selects cases by name',
    )
      .preset('.')
      .argParser(pattern),
  ];
  return modes.map((mode) => {
    const others = modes.filter((one) => one !== mode).map((one) => one.attributeName());
    return mode.conflicts([...others, ...COMPARISON_FLAGS]);
  });
}

function clientsOptions(): readonly Option[] {
  return [
    new Option('--features <list>', 'the calls of --clients')
      .argParser(words(FEATURES))
      .default(FEATURES, FEATURES.join(',')),
    new Option('--shapes <list>', 'the callers and keys of --clients')
      .argParser(words(SHAPES))
      .default(SHAPES, SHAPES.join(',')),
  ];
}

function defaultsOf(name: keyof Timing): string {
  return `(default: ${TIMINGS.comparison[name]} in the comparison, ${TIMINGS.clients[name]} with --clients, ${TIMINGS.latency[name]} with --latency)`;
}

function commandLine(): Command {
  const command = new Command('npm run bench --')
    .description(
      'Benchmark three real servers on this machine, with TLS, a password, and every write synced to disk. By default, compares them with Valkey and etcd in under ten minutes; this requires Go. Fails for a failed call or a wrong total. Each flag from --record to --turns selects a different measurement. docs/reference/performance.md describes the method.',
    )
    .option(
      '--only <list>',
      `parts (${PARTS.join(', ')}) or workloads (${WORKLOAD_NAMES.join(', ')}) of the comparison to run`,
      words([...PARTS, ...WORKLOAD_NAMES]),
    )
    .option(
      '--baseline <commit>',
      "compare with this commit (0.8.0 or later) instead of Valkey and etcd, and fail for a regression beyond the run's error",
    )
    .option(
      '--starts <n>',
      `run the comparison this many times with fresh processes (default: 1, or ${BASELINE_STARTS} with --baseline)`,
      wholeNumber(1, 100),
    );
  for (const option of [...modeOptions(), ...clientsOptions()]) command.addOption(option);
  return command
    .option(
      '--rounds <n>',
      `number of measurements (slots) of each workload ${defaultsOf('rounds')}`,
      wholeNumber(1, 1_000),
    )
    .option(
      '--slot-seconds <n>',
      `duration of one measurement ${defaultsOf('slotSeconds')}`,
      positiveSeconds,
    )
    .option(
      '--warm-up-seconds <n>',
      `unmeasured load before each measurement, or with --clients the least for each group before the first ${defaultsOf('warmUpSeconds')}`,
      seconds,
    )
    .option('--json <file>', 'write the results to this file')
    .option('--markdown <file>', 'write the tables to this file');
}

/** Parses the command line. Exits the process if the flags are invalid. */
export function readFlags(): Flags {
  const command = commandLine().parse();
  const isSet = (name: string): boolean => command.getOptionValueSource(name) === 'cli';
  for (const option of command.options) {
    const name = option.attributeName();
    if (!CLIENTS_FLAGS.includes(name) || !isSet(name) || isSet('clients')) continue;
    const flag = `--${option.name()}`;
    command.error(`error: ${flag} requires --clients; add that or remove ${flag}`);
  }
  if (!isSet('starts')) command.setOptionValue('starts', isSet('baseline') ? BASELINE_STARTS : 1);
  const flags = command.opts<Flags>();
  if (flags.baseline !== undefined && flags.starts < 2) {
    command.error('error: --baseline cannot estimate its error from one start; raise --starts');
  }
  return flags;
}
