import { Command, InvalidArgumentError, Option } from 'commander';
import { writeFile } from 'node:fs/promises';
import { seconds, wholeNumber } from '../../server/cli/commands/arguments.ts';
import type { LoadKind } from '../../server/cli/load/load.ts';
import { COMPARISON_ROUNDS, COMPARISON_SLOT, measureComparison } from './comparison/rounds.ts';
import { BASELINE_COMMIT } from './comparison/figures.ts';
import {
  PARTS,
  workloadsOf,
  WORKLOAD_NAMES,
  type Part,
  type Workload,
} from './comparison/workloads.ts';
import { measureFailover } from './modes/failover.ts';
import { measureGoals } from './modes/goals.ts';
import { measureChurn, measureNames, measureRequestIds } from './modes/key-memory.ts';
import { measureLoad } from './modes/load.ts';
import { measureLoopDelay } from './modes/loop-delay.ts';
import { measureMemory } from './modes/memory.ts';
import type { ModeOptions, Outcome } from './modes/mode.ts';
import { measureOverload } from './modes/overload.ts';
import { measureRestart } from './modes/restart.ts';
import { DIMENSIONS, measureScale, type Dimension } from './modes/scale.ts';
import { measureTurns } from './modes/turns.ts';
import { measureUsers } from './modes/users.ts';
import { svgOf } from './report/chart.ts';
import { machineLine, requireRealDisk } from './report/machine.ts';

type Flags = {
  readonly inFlight: readonly number[];
  readonly operations: readonly LoadKind[];
  readonly peer?: 'etcd' | 'valkey';
  readonly only?: readonly (Part | Workload)[];
  readonly baseline?: string | false;
  readonly failover?: number;
  readonly signal: 'SIGKILL' | 'SIGTERM';
  readonly restart?: number;
  readonly memory?: number;
  readonly names?: number;
  readonly churn?: number;
  readonly requestIds?: number;
  readonly snapshot?: number;
  readonly scale?: readonly number[];
  readonly of: Dimension;
  readonly overload?: number;
  readonly users?: true;
  readonly turns?: RegExp;
  readonly goals?: true;
  readonly counters: number;
  readonly servers: number;
  readonly rounds: number;
  readonly slotSeconds: number;
  readonly warmUpSeconds: number;
  readonly port: number;
  readonly json?: string;
  readonly markdown?: string;
  readonly svg?: string;
};

const KINDS = ['cas', 'get', 'exchange'] as const;
const IN_FLIGHT_MAX = 100_000;
/** Just below the default limit on the number of counters in a server. */
const COUNTERS_MAX = 16_000_000;
const MILLISECONDS = 1_000;

const print = (line: string): void => {
  process.stdout.write(`${line}\n`);
};

/** Returns a parser for a list such as `1,64,256`, with each number from 1 to `max`. */
const numbers =
  (max: number) =>
  (text: string): readonly number[] =>
    text.split(',').map(wholeNumber(1, max));

/** Returns a parser for a list such as `cas,get`, with each word one of `choices`. */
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

/** Mutually exclusive modes that replace the comparison. */
const MODES = [
  'goals',
  'failover',
  'restart',
  'memory',
  'names',
  'churn',
  'requestIds',
  'snapshot',
  'scale',
  'users',
  'turns',
  'overload',
] as const;
/** Modes that have no equivalent for etcd. */
const OWN_MODES: readonly string[] = [
  'names',
  'churn',
  'requestIds',
  'snapshot',
  'scale',
  'users',
  'turns',
  'overload',
];
/** The comparison with Valkey has fixed workloads. It runs unless one of these or --peer is set. */
const NOT_WITH_VALKEY: readonly string[] = [...MODES, 'inFlight', 'operations', 'servers'];
/** Flags that apply to one mode only. */
const MODE_OF_FLAG = { of: 'scale', signal: 'failover', counters: 'restart' } as const;

function modeOptions(): readonly Option[] {
  const counters = wholeNumber(1, COUNTERS_MAX);
  const times = wholeNumber(1, 10_000);
  return [
    new Option(
      '--goals',
      'check all release performance goals and fail if one is missed; takes half an hour',
    ).conflicts([
      'servers',
      'counters',
      'inFlight',
      'operations',
      'signal',
      'rounds',
      'slotSeconds',
    ]),
    new Option('--failover <times>', 'measure the write outage after the leader stops').argParser(
      times,
    ),
    new Option(
      '--restart <times>',
      'measure the time from restarting all servers to the first read',
    ).argParser(times),
    new Option('--memory <counters>', 'measure server memory with this many counters').argParser(
      counters,
    ),
    new Option(
      '--names <keys>',
      'measure the memory per key for 24-byte names with a TTL',
    ).argParser(counters),
    new Option(
      '--churn <keys>',
      'check that memory stays flat while this many short-lived keys are created',
    ).argParser(wholeNumber(1_000, 1_000_000_000)),
    new Option(
      '--request-ids <seconds>',
      'check that memory stays flat under writes with request ids, for three windows of this length',
    ).argParser(wholeNumber(1, 3_600)),
    new Option(
      '--snapshot <counters>',
      'measure event loop delay during table growth, snapshot creation and snapshot installation',
    ).argParser(counters),
    new Option(
      '--scale <list>',
      'measure throughput at each size of the --of dimension, such as 1000,1000000',
    ).argParser(numbers(COUNTERS_MAX)),
    new Option(
      '--users',
      "compare authenticated with anonymous INCR, a sequence with a plain key, and scripts in 32 keyspaces with one, and measure one caller beside another user's flood; the first build requires Go",
    ),
    new Option(
      '--turns [cases]',
      'send the most expensive requests of every kind, and fail if a server responds to nothing for 250 ms of CPU time; a regular expression selects cases by name',
    )
      .preset('.')
      .argParser(pattern)
      .conflicts('servers'),
    new Option(
      '--overload <times>',
      'measure goodput when the offered load is this multiple of the peak',
    ).argParser(wholeNumber(1, 100)),
  ].map((option) => {
    const name = option.attributeName();
    const others = MODES.filter((mode) => mode !== name);
    return option.conflicts([...others, ...(OWN_MODES.includes(name) ? ['peer'] : [])]);
  });
}

function commandLine(): Command {
  const command = new Command('npm run bench --').description(
    'Benchmark real servers on this machine, with every write synced to disk. By default, compares them with Valkey, etcd and an earlier commit for about 40 minutes, and fails if a goal is missed; this requires Go. --in-flight, --operations, --servers or --peer etcd measure the throughput, latency and CPU time of our client instead. Each flag from --goals to --overload selects a different measurement.',
  );
  for (const option of modeOptions()) command.addOption(option);
  return command
    .addOption(
      new Option('--in-flight <list>', 'numbers of concurrent operations, each on its own counter')
        .argParser(numbers(IN_FLIGHT_MAX))
        .default([1, 64, 256], '1,64,256'),
    )
    .addOption(
      new Option('--operations <list>', KINDS.join(', '))
        .argParser(words(KINDS))
        .default(['cas', 'get'], 'cas,get'),
    )
    .addOption(
      new Option(
        '--peer <system>',
        'etcd: also measure etcd, and our servers with a standard Go client; valkey: the default comparison; the first build requires Go',
      ).choices(['etcd', 'valkey']),
    )
    .addOption(
      new Option(
        '--only <list>',
        `parts (${PARTS.join(', ')}) or workloads (${WORKLOAD_NAMES.join(', ')}) of the comparison to run`,
      ).argParser(words([...PARTS, ...WORKLOAD_NAMES])),
    )
    .option(
      '--baseline <commit>',
      `also measure this commit in the comparison (default: ${BASELINE_COMMIT}, or none with --only)`,
    )
    .option('--no-baseline', 'measure no earlier commit')
    .addOption(
      new Option('--signal <name>', 'signal that stops the leader with --failover')
        .choices(['SIGKILL', 'SIGTERM'])
        .default('SIGKILL'),
    )
    .addOption(
      new Option('--of <what>', 'what --scale varies').choices(DIMENSIONS).default('counters'),
    )
    .option(
      '--counters <n>',
      'number of counters to write before --restart',
      wholeNumber(1, COUNTERS_MAX),
      1_000_000,
    )
    .option('--servers <n>', 'number of servers in the group', wholeNumber(1, 7), 3)
    .option(
      '--rounds <n>',
      `number of measurements (slots) of each workload; ${COMPARISON_ROUNDS} in the comparison, where most rows run in every third`,
      wholeNumber(1, 1_000),
      5,
    )
    .option(
      '--slot-seconds <n>',
      `duration of one measurement; ${COMPARISON_SLOT.durationMs / MILLISECONDS} in the comparison`,
      positiveSeconds,
      8,
    )
    .option(
      '--warm-up-seconds <n>',
      `unmeasured load before each measurement; ${COMPARISON_SLOT.warmUpMs / MILLISECONDS} in the comparison`,
      seconds,
      2,
    )
    .option('--port <n>', 'first port of the servers', wholeNumber(1, 65_000), 29_400)
    .option('--json <file>', 'write the results to this file')
    .option('--markdown <file>', 'write the tables to this file')
    .addOption(
      new Option('--svg <file>', 'write a throughput chart to this file').conflicts(
        MODES.filter((mode) => mode !== 'goals'),
      ),
    );
}

function readFlags(): Flags {
  const command = commandLine().parse();
  const flags = command.opts<Flags>();
  for (const [flag, mode] of Object.entries(MODE_OF_FLAG)) {
    if (command.getOptionValueSource(flag) !== 'cli' || flags[mode] !== undefined) continue;
    command.error(`error: --${flag} requires --${mode}; add --${mode} or remove --${flag}`);
  }
  const isSet = (name: string): boolean => command.getOptionValueSource(name) === 'cli';
  const isDefault = flags.peer === undefined && !NOT_WITH_VALKEY.some(isSet);
  if (isDefault || flags.peer === 'valkey') return comparisonFlags(command);
  for (const flag of ['only', 'baseline'].filter(isSet)) {
    command.error(`error: --${flag} applies only to the default comparison; remove --${flag}`);
  }
  return flags;
}

/** Rejects the flags that do not apply to --peer valkey, and sets its defaults. */
function comparisonFlags(command: Command): Flags {
  for (const option of command.options) {
    const name = option.attributeName();
    if (command.getOptionValueSource(name) !== 'cli' || !NOT_WITH_VALKEY.includes(name)) continue;
    command.error(`error: option '${option.flags}' cannot be used with --peer valkey`);
  }
  const defaults = {
    rounds: COMPARISON_ROUNDS,
    slotSeconds: COMPARISON_SLOT.durationMs / MILLISECONDS,
    warmUpSeconds: COMPARISON_SLOT.warmUpMs / MILLISECONDS,
  };
  for (const [name, value] of Object.entries(defaults)) {
    if (command.getOptionValueSource(name) !== 'cli') command.setOptionValue(name, value);
  }
  const flags = command.opts<Flags>();
  const baseline = flags.baseline ?? (flags.only === undefined && BASELINE_COMMIT);
  return { ...flags, peer: 'valkey', baseline };
}

/** Returns the measurement of key memory, users or turns, or the comparison that the flags select, if any. */
function measureCounterService(flags: Flags, options: ModeOptions): Promise<Outcome> | undefined {
  const { peer, names, churn, requestIds } = flags;
  if (peer === 'valkey') {
    const workloads = workloadsOf(flags.only ?? PARTS);
    const baselineCommit = flags.baseline === false ? undefined : flags.baseline;
    return measureComparison({ ...options, workloads, baselineCommit });
  }
  if (flags.users === true) return measureUsers(options);
  if (flags.turns !== undefined) return measureTurns({ ...options, filter: flags.turns });
  if (names !== undefined) return measureNames({ ...options, keys: names });
  if (churn !== undefined) return measureChurn({ ...options, keys: churn });
  if (requestIds === undefined) return undefined;
  return measureRequestIds({ ...options, windowSeconds: requestIds });
}

function measure(flags: Flags, options: ModeOptions): Promise<Outcome> {
  const { failover, restart, memory, snapshot, scale, overload, counters } = flags;
  if (flags.goals === true) return measureGoals(options);
  if (failover !== undefined)
    return measureFailover({ ...options, signal: flags.signal, times: failover });
  if (restart !== undefined) return measureRestart({ ...options, times: restart, counters });
  if (memory !== undefined) return measureMemory({ ...options, counters: memory });
  if (snapshot !== undefined) return measureLoopDelay({ ...options, counters: snapshot });
  if (scale !== undefined) return measureScale({ ...options, sizes: scale, of: flags.of });
  if (overload !== undefined) return measureOverload({ ...options, times: overload });
  const { inFlight, operations } = flags;
  return measureLoad({ ...options, inFlight, operations });
}

async function main(): Promise<void> {
  const flags = readFlags();
  const folder = requireRealDisk();
  const machine = machineLine();
  const stop = new AbortController();
  for (const signal of ['SIGINT', 'SIGTERM'] as const) {
    process.once(signal, () => {
      stop.abort();
    });
  }
  print(`${machine}; data under ${folder}; ${String(flags.servers)} servers`);
  const { servers, port: firstPort, rounds, peer, json, markdown, svg } = flags;
  const length = {
    warmUpMs: Math.round(flags.warmUpSeconds * MILLISECONDS),
    durationMs: Math.round(flags.slotSeconds * MILLISECONDS),
  };
  const options = {
    servers,
    firstPort,
    length,
    rounds,
    stop: stop.signal,
    print,
    ...(peer === 'etcd' && { peer }),
  };
  const measurement = measureCounterService(flags, options) ?? measure(flags, options);
  const { table, data, chart, failures } = await measurement.catch((error: unknown) => {
    // Stop any running load, which would keep this process alive.
    stop.abort();
    throw error;
  });
  print(`\n${table}`);
  if (json !== undefined) {
    await writeFile(json, `${JSON.stringify({ machine, flags, ...data }, undefined, 2)}\n`);
  }
  if (markdown !== undefined) await writeFile(markdown, `${machine}\n\n${table}\n`);
  if (svg !== undefined && chart !== undefined) await writeFile(svg, svgOf(chart));
  if (stop.signal.aborted || failures > 0) process.exitCode = 1;
}

await main().catch((error: unknown) => {
  process.stderr.write(`bench: ${error instanceof Error ? error.message : String(error)}\n`);
  process.exitCode = 1;
});
