import { Command, InvalidArgumentError, Option } from 'commander';
import { seconds, wholeNumber } from '../../server/cli/commands/arguments.ts';
import { QUOTA_PERIOD_MS } from '../support/processes/cpu-quota.ts';
import { CLIENTS, FEATURES, SHAPES, type Selection } from './clients/cells.ts';
import { PARTS, WORKLOAD_NAMES, type Part, type Workload } from './comparison/workloads.ts';
import { LATENCY_LENGTH } from './modes/latency.ts';
import { LOCK_PARTS, type LockPart } from './modes/locks.ts';
import type { OpenLoadSettings } from './modes/open-load.ts';
import { RECORDED_PARTS, type RecordedPart } from './recording/parts.ts';
import { OPEN_OPERATIONS } from './systems/open-load.ts';
import { ZONE_PARTS, type ZonePart } from './zones/zones.ts';

export type Flags = OpenLoadSettings &
  Omit<Selection, 'clients'> & {
    readonly clients?: Selection['clients'];
    readonly peer?: 'etcd';
    readonly only?: readonly (Part | Workload)[];
    readonly baseline?: string;
    readonly starts: number;
    readonly record?: true | RecordedPart;
    readonly latency?: true;
    readonly footprint?: number;
    readonly openLoad?: number;
    readonly locks?: true | LockPart;
    readonly postgres?: true;
    readonly cpu?: true;
    readonly zones?: true | ZonePart;
    readonly turns?: RegExp;
    readonly operator?: number;
    readonly idleSeconds: number;
    readonly servers: number;
    readonly rounds: number;
    readonly slotSeconds: number;
    readonly warmUpSeconds: number;
    readonly json?: string;
    readonly markdown?: string;
  };

/** Just below the default limit on the number of counters in a server. */
const COUNTERS_MAX = 16_000_000;
/**
 * The speed of a shared machine changes within seconds, so short slots give the best ratios. With the
 * first build of etcd, the run must take less than ten minutes on two slow cores.
 */
const COMPARISON_DEFAULTS = { rounds: 6, slotSeconds: 0.3, warmUpSeconds: 0.1 };
const CLIENTS_DEFAULTS = { rounds: 6, slotSeconds: 0.18, warmUpSeconds: 0.1 };
const LOCKS_DEFAULTS = { rounds: 5, slotSeconds: 2, warmUpSeconds: 0.2 };
const POSTGRES_DEFAULTS = { rounds: 10, slotSeconds: 1, warmUpSeconds: 0.2 };
const FOOTPRINT_DEFAULTS = { rounds: 15, slotSeconds: 0.8, warmUpSeconds: 0.1 };
const ZONES_DEFAULTS = { rounds: 8, slotSeconds: 0.5, warmUpSeconds: 0.05 };
const CPU_DEFAULTS = { rounds: 5, slotSeconds: 2.5, warmUpSeconds: 0.4 };
const OPEN_LOAD_DEFAULTS = { rounds: 3, slotSeconds: 10, warmUpSeconds: 3 };
const LATENCY_DEFAULTS = {
  rounds: 1,
  slotSeconds: LATENCY_LENGTH.durationMs / 1_000,
  warmUpSeconds: LATENCY_LENGTH.warmUpMs / 1_000,
};
const MODE_DEFAULTS = { rounds: 5, slotSeconds: 8, warmUpSeconds: 2 };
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

function factor(text: string): number {
  const value = Number(text);
  if (value > 0 && value <= 100) return value;
  throw new InvalidArgumentError('expected a number above 0 and up to 100, such as 1.75.');
}

/** Mutually exclusive modes that replace the comparison. */
const MODES = [
  'footprint',
  'clients',
  'locks',
  'postgres',
  'cpu',
  'latency',
  'zones',
  'turns',
  'openLoad',
  'operator',
] as const;
/** Each of these flags requires another one. */
const REQUIRED_BY_FLAG = {
  footprint: 'baseline',
  features: 'clients',
  shapes: 'clients',
  peer: 'openLoad',
  operation: 'openLoad',
  callersAt: ['openLoad', 'clients'],
  connections: 'openLoad',
  quotaPercent: 'openLoad',
  quotaPeriodMs: 'openLoad',
  retries: 'openLoad',
  idleSeconds: 'operator',
};
const COMPARISON_FLAGS = ['only', 'starts', 'record'];

function modeOptions(): readonly Option[] {
  return [
    new Option(
      '--footprint [keys]',
      'compare with --baseline the memory of a save, the capacity of a pod, and the CPU time of SCAN, GET, INCR and scripts; requires root and Go',
    )
      .preset('1000000')
      .argParser(wholeNumber(1_000, COUNTERS_MAX))
      .conflicts('servers'),
    new Option(
      '--clients [list]',
      'time every feature through these clients, beside the Go and Python packages of 0.7.0 and redis-py on a synced Valkey; requires Go and Python',
    )
      .preset(CLIENTS.join(','))
      .argParser(words(CLIENTS))
      .conflicts('servers'),
    new Option(
      '--locks [part]',
      "compare a contended lock with polled SET NX and etcd's Mutex (peers; the first build requires Go), and one shared connection with one for each caller (sharing); default: both",
    ).choices(LOCK_PARTS),
    new Option(
      '--postgres',
      'compare a bounded add, on one key and on many, with an UPDATE in PostgreSQL that waits for a standby; requires micromamba',
    ).conflicts('servers'),
    new Option(
      '--cpu',
      'measure the CPU of the leader and of a follower at 300, 2,000 and 10,000 writes a second; requires Go',
    ).conflicts('servers'),
    new Option(
      '--latency',
      'measure the 99.9th percentile of INCR at a fixed rate in one slot, and count the snapshots meanwhile; requires Go',
    ).conflicts(['servers', 'rounds']),
    new Option(
      '--zones [part]',
      "delay the members' links and syncs, and compare latency, bytes and CPU time with 0.4.0 and etcd (usual-disks; requires strace), and Redis calls during syncs of 200 ms with 0.5.0 (slow-disks); default: both; requires Go",
    )
      .choices(ZONE_PARTS)
      .conflicts('servers'),
    new Option(
      '--turns [cases]',
      'send the most expensive requests of every kind, and measure the CPU time for which a server responds to nothing; a regular expression selects cases by name',
    )
      .preset('.')
      .argParser(pattern)
      .conflicts('servers'),
    new Option(
      '--open-load [times]',
      'limit the CPU of the leader, and start unary calls with a deadline of 1 s at this multiple of its capacity; requires root and Go',
    )
      .preset('1.75')
      .argParser(factor)
      .conflicts('servers'),
    new Option('--operator [clusters]', 'measure one operator with this many simulated clusters')
      .preset('300')
      .argParser(wholeNumber(1, 2_000))
      .conflicts('servers'),
  ].map((option) => {
    const others = MODES.filter((mode) => mode !== option.attributeName());
    if (!['footprint', 'openLoad'].includes(option.attributeName())) option.conflicts('baseline');
    return option.conflicts([...others, ...COMPARISON_FLAGS]);
  });
}

function clientsOptions(): readonly Option[] {
  return [
    new Option('--features <list>', 'the calls of --clients')
      .argParser(words(FEATURES))
      .default(FEATURES, FEATURES.join(',')),
    new Option('--shapes <list>', 'the callers, keys and connections of --clients')
      .argParser(words(SHAPES))
      .default(SHAPES, SHAPES.join(',')),
  ];
}

function openLoadOptions(): readonly Option[] {
  return [
    new Option('--operation <name>', 'the calls of --open-load')
      .choices(OPEN_OPERATIONS)
      .default('add'),
    new Option(
      '--callers-at <members>',
      'the members that --open-load calls, or Go and Python with --clients',
    )
      .choices(['leader', 'followers'])
      .default('leader'),
    new Option('--connections <n>', 'the connections of --open-load')
      .argParser(wholeNumber(1, 1_000))
      .default(16),
    new Option('--quota-percent <n>', "the leader's share of a core with --open-load")
      .argParser(wholeNumber(5, 100))
      .default(15),
    new Option('--quota-period-ms <n>', 'the period of that quota')
      .argParser(wholeNumber(10, 1_000))
      .default(QUOTA_PERIOD_MS),
    new Option('--retries', 'give the callers of --open-load proto/service-config.json'),
  ];
}

function slotDefaultsOf(mode: (typeof MODES)[number] | undefined): typeof MODE_DEFAULTS {
  if (mode === undefined) return COMPARISON_DEFAULTS;
  if (mode === 'footprint') return FOOTPRINT_DEFAULTS;
  if (mode === 'clients') return CLIENTS_DEFAULTS;
  if (mode === 'postgres') return POSTGRES_DEFAULTS;
  if (mode === 'openLoad') return OPEN_LOAD_DEFAULTS;
  if (mode === 'latency') return LATENCY_DEFAULTS;
  if (mode === 'cpu') return CPU_DEFAULTS;
  if (mode === 'zones') return ZONES_DEFAULTS;
  return mode === 'locks' ? LOCKS_DEFAULTS : MODE_DEFAULTS;
}

function defaultsOf(name: keyof typeof MODE_DEFAULTS): string {
  return `(default: ${COMPARISON_DEFAULTS[name]} in the comparison, ${FOOTPRINT_DEFAULTS[name]} with --footprint, ${CLIENTS_DEFAULTS[name]} with --clients, ${LOCKS_DEFAULTS[name]} with --locks, ${POSTGRES_DEFAULTS[name]} with --postgres, ${CPU_DEFAULTS[name]} with --cpu, ${LATENCY_DEFAULTS[name]} with --latency, ${ZONES_DEFAULTS[name]} with --zones, ${OPEN_LOAD_DEFAULTS[name]} with --open-load, otherwise ${MODE_DEFAULTS[name]})`;
}

function commandLine(): Command {
  const command = new Command('npm run bench --')
    .description(
      'Benchmark real servers on this machine, with every write synced to disk. By default, compares them with Valkey and etcd in under ten minutes; this requires Go. Fails for a failed call or a wrong total. Each flag from --footprint to --operator selects a different measurement. docs/reference/performance.md describes the method.',
    )
    .option(
      '--only <list>',
      `parts (${PARTS.join(', ')}) or workloads (${WORKLOAD_NAMES.join(', ')}) of the comparison to run`,
      words([...PARTS, ...WORKLOAD_NAMES]),
    )
    .option(
      '--baseline <commit>',
      "compare with this commit (0.6.0 or later) instead of Valkey and etcd, and, except with --footprint and --open-load, fail for a regression beyond the run's error",
    )
    .option(
      '--starts <n>',
      `run the comparison this many times with fresh processes (default: 1, or ${BASELINE_STARTS} with --baseline)`,
      wholeNumber(1, 100),
    )
    .addOption(
      new Option(
        '--record [part]',
        'measure each published figure for 30 s, or the latency for five minutes, and write it into README.md, docs/reference/performance.md and their picture; default: all parts',
      )
        .choices(RECORDED_PARTS)
        .conflicts(['only', 'baseline', 'starts', 'rounds', 'slotSeconds', 'warmUpSeconds']),
    );
  for (const option of [...modeOptions(), ...clientsOptions(), ...openLoadOptions()])
    command.addOption(option);
  return command
    .addOption(
      new Option(
        '--peer <system>',
        'also measure this system with --open-load; requires Go',
      ).choices(['etcd']),
    )
    .option(
      '--idle-seconds <n>',
      'how long --operator measures once all clusters are healthy',
      wholeNumber(1, 3_600),
      60,
    )
    .option(
      '--servers <n>',
      'number of servers in the group, except in the comparison',
      wholeNumber(1, 7),
      3,
    )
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
      `unmeasured load before each measurement, or with --clients before a workload's first ${defaultsOf('warmUpSeconds')}`,
      seconds,
    )
    .option('--json <file>', 'write the results to this file')
    .option('--markdown <file>', 'write the tables to this file');
}

/** Parses the command line and adds the defaults. Exits the process if the flags are invalid. */
export function readFlags(): Flags {
  const command = commandLine().parse();
  const isSet = (name: string): boolean => command.getOptionValueSource(name) === 'cli';
  const flagOf = (name: string): string =>
    command.options.find((option) => option.attributeName() === name)?.long ?? name;
  for (const [name, other] of Object.entries(REQUIRED_BY_FLAG)) {
    const others = [other].flat();
    if (!isSet(name) || others.some(isSet)) continue;
    const required = others.map(flagOf).join(' or ');
    command.error(
      `error: ${flagOf(name)} requires ${required}; add that or remove ${flagOf(name)}`,
    );
  }
  const mode = MODES.find(isSet);
  if (mode === undefined && isSet('servers')) {
    command.error('error: the comparison always has three servers; remove --servers');
  }
  const defaults = {
    ...slotDefaultsOf(mode),
    starts: isSet('baseline') ? BASELINE_STARTS : 1,
  };
  for (const [name, value] of Object.entries(defaults)) {
    if (!isSet(name)) command.setOptionValue(name, value);
  }
  const flags = command.opts<Flags>();
  if (flags.baseline !== undefined && flags.starts < 2) {
    command.error('error: --baseline cannot estimate its error from one start; raise --starts');
  }
  return flags;
}
