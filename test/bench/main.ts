import { Command, InvalidArgumentError, Option } from 'commander';
import { writeFile } from 'node:fs/promises';
import { wholeNumber } from '../../client/cli/commands/arguments.ts';
import type { LoadKind } from '../../client/testing/load.ts';
import { measureFailover } from './modes/failover.ts';
import { measureGoals } from './modes/goals.ts';
import { measureLoad } from './modes/load.ts';
import { measureLoopDelay } from './modes/loop-delay.ts';
import { measureMemory } from './modes/memory.ts';
import type { ModeOptions, Outcome } from './modes/mode.ts';
import { measureOverload } from './modes/overload.ts';
import { measureRestart } from './modes/restart.ts';
import { DIMENSIONS, measureScale, type Dimension } from './modes/scale.ts';
import { measureSoak } from './modes/soak.ts';
import { svgOf } from './report/chart.ts';
import { machineLine, requireRealDisk } from './report/machine.ts';

type Flags = {
  readonly inFlight: readonly number[];
  readonly operations: readonly LoadKind[];
  readonly peer?: 'etcd';
  readonly failover?: number;
  readonly signal: 'SIGKILL' | 'SIGTERM';
  readonly restart?: number;
  readonly memory?: number;
  readonly snapshot?: number;
  readonly scale?: readonly number[];
  readonly of: Dimension;
  readonly overload?: number;
  readonly goals?: true;
  readonly soak?: number;
  readonly counters: number;
  readonly servers: number;
  readonly rounds: number;
  readonly slotSeconds: number;
  readonly warmUpSeconds: number;
  readonly port: number;
  readonly sync: boolean;
  readonly json?: string;
  readonly markdown?: string;
  readonly svg?: string;
};

const KINDS = ['cas', 'get', 'exchange'] as const;
const IN_FLIGHT_MAX = 100_000;
/** Servers hold no more unless told to. */
const COUNTERS_MAX = 16_000_000;
const MILLISECONDS = 1_000;

const print = (line: string): void => {
  process.stdout.write(`${line}\n`);
};

/** `1,64,256`, each from 1 to `max`. */
const numbers =
  (max: number) =>
  (text: string): readonly number[] =>
    text.split(',').map(wholeNumber(1, max));

/** `--operations cas,get`. */
function kinds(text: string): readonly LoadKind[] {
  return text.split(',').map((word) => {
    const kind = KINDS.find((one) => one === word);
    if (kind === undefined) throw new InvalidArgumentError(`expected ${KINDS.join(', ')}`);
    return kind;
  });
}

/** What is measured instead of throughput and latency; one at a time. */
const MODES = [
  'goals',
  'failover',
  'restart',
  'memory',
  'snapshot',
  'scale',
  'overload',
  'soak',
] as const;
/** Those without a counterpart in etcd. */
const OWN_MODES: readonly string[] = ['snapshot', 'scale', 'overload', 'soak'];
/** Flags that only one of them reads. */
const MODE_OF_FLAG = { of: 'scale', signal: 'failover', counters: 'restart' } as const;

function modeOptions(): readonly Option[] {
  const counters = wholeNumber(1, COUNTERS_MAX);
  const times = wholeNumber(1, 10_000);
  return [
    new Option(
      '--goals',
      'all that a release must reach, beside etcd; fails if one is missed; takes half an hour',
    ).conflicts([
      'servers',
      'counters',
      'inFlight',
      'operations',
      'signal',
      'rounds',
      'slotSeconds',
    ]),
    new Option('--failover <times>', 'how long nobody can write when the leader ends').argParser(
      times,
    ),
    new Option('--restart <times>', 'from the end of all servers to a read').argParser(times),
    new Option('--memory <counters>', 'memory of the servers with so many').argParser(counters),
    new Option(
      '--snapshot <counters>',
      'what a growing table, a snapshot of it and its installation hold up',
    ).argParser(counters),
    new Option(
      '--scale <list>',
      'throughput with so many of what --of names, as in 1000,1000000',
    ).argParser(numbers(COUNTERS_MAX)),
    new Option(
      '--overload <times>',
      'what is answered when so many times the peak is offered',
    ).argParser(wholeNumber(1, 100)),
    new Option('--soak <minutes>', 'throughput in each tenth of so long').argParser(
      wholeNumber(1, 100_000),
    ),
  ].map((option) => {
    const name = option.attributeName();
    const others = MODES.filter((mode) => mode !== name);
    return option.conflicts([...others, ...(OWN_MODES.includes(name) ? ['peer'] : [])]);
  });
}

function commandLine(): Command {
  const command = new Command('npm run bench --').description(
    'Measure real servers on this machine, each write synced to disk: throughput, latency and CPU time, as medians over rounds in which all kinds of load take turns. Each flag from --goals to --soak measures something else instead.',
  );
  for (const option of modeOptions()) command.addOption(option);
  return command
    .addOption(
      new Option('--in-flight <list>', 'operations under way at any time, each on its own counter')
        .argParser(numbers(IN_FLIGHT_MAX))
        .default([1, 64, 256], '1,64,256'),
    )
    .addOption(
      new Option('--operations <list>', KINDS.join(', '))
        .argParser(kinds)
        .default(['cas', 'get'], 'cas,get'),
    )
    .addOption(
      new Option(
        '--peer <system>',
        'measure this beside it, and a stock Go client of our servers; needs Go to build it once',
      ).choices(['etcd']),
    )
    .addOption(
      new Option('--signal <name>', 'what ends the leader with --failover')
        .choices(['SIGKILL', 'SIGTERM'])
        .default('SIGKILL'),
    )
    .addOption(
      new Option(
        '--of <what>',
        'what grows with --scale; snapshots: counters, with snapshots taken; batch: writes in a log entry',
      )
        .choices(DIMENSIONS)
        .default('counters'),
    )
    .option('--counters <n>', 'written before --restart', wholeNumber(1, COUNTERS_MAX), 1_000_000)
    .option('--servers <n>', 'servers of the group', wholeNumber(1, 7), 3)
    .option('--rounds <n>', 'slots of each kind', wholeNumber(1, 1_000), 5)
    .option('--slot-seconds <n>', 'measured time of a slot', wholeNumber(1, 3_600), 8)
    .option('--warm-up-seconds <n>', 'load before it that does not count', wholeNumber(0, 600), 2)
    .option('--port <n>', 'first port of the servers', wholeNumber(1, 65_000), 29_400)
    .addOption(
      new Option(
        '--no-sync',
        'do not sync the log: to see what syncs cost; an acknowledged write may be lost',
      ).conflicts([...MODES, 'peer']),
    )
    .option('--json <file>', 'write the results there')
    .option('--markdown <file>', 'write the tables there')
    .addOption(
      new Option('--svg <file>', 'draw throughput there').conflicts(
        MODES.filter((mode) => mode !== 'goals'),
      ),
    );
}

function readFlags(): Flags {
  const command = commandLine().parse();
  const flags = command.opts<Flags>();
  for (const [flag, mode] of Object.entries(MODE_OF_FLAG)) {
    if (command.getOptionValueSource(flag) !== 'cli' || flags[mode] !== undefined) continue;
    command.error(`error: --${flag} means nothing without --${mode}: add that, or leave it out`);
  }
  return flags;
}

function measure(flags: Flags, options: ModeOptions): Promise<Outcome> {
  const { failover, restart, memory, snapshot, scale, overload, soak, counters } = flags;
  if (flags.goals === true) return measureGoals(options);
  if (failover !== undefined) return measureFailover({ ...flags, ...options, times: failover });
  if (restart !== undefined) return measureRestart({ ...options, times: restart, counters });
  if (memory !== undefined) return measureMemory({ ...options, counters: memory });
  if (snapshot !== undefined) return measureLoopDelay({ ...options, counters: snapshot });
  if (scale !== undefined) return measureScale({ ...options, sizes: scale, of: flags.of });
  if (overload !== undefined) return measureOverload({ ...options, times: overload });
  if (soak !== undefined) return measureSoak({ ...options, minutes: soak });
  return measureLoad({ ...flags, ...options });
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
    warmUpMs: flags.warmUpSeconds * MILLISECONDS,
    durationMs: flags.slotSeconds * MILLISECONDS,
  };
  const options = {
    servers,
    firstPort,
    length,
    rounds,
    stop: stop.signal,
    print,
    ...(peer && { peer }),
  };
  const { table, data, chart, failures } = await measure(flags, options).catch((error: unknown) => {
    // Loads that still run would keep this process alive.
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
