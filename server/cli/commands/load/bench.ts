import { writeFile } from 'node:fs/promises';
import { Command, InvalidArgumentError, Option } from 'commander';
import { connect, type AtomicClient } from '../../../../client/atomic-client.ts';
import { ExitError, EXIT } from '../../exit-code.ts';
import { historyToJson, type History } from '../../load/history.ts';
import { latencyText } from '../../load/latencies.ts';
import { runLoad, type LoadKind, type LoadOptions, type LoadReport } from '../../load/load.ts';
import { isPermanent } from '../../load/permanent-errors.ts';
import { jsonOf, type Terminal } from '../../terminal.ts';
import { int64, seconds, wholeNumber } from '../arguments.ts';
import {
  connectOptionsOf,
  withCounterFlags,
  withExactlyOnceFlags,
  type CounterFlags,
} from '../counters/counter-flags.ts';
import { messageOf } from '../../../../common/model/error.ts';

type Mix = Readonly<Record<LoadKind | 'add' | 'varied', number>>;

type BenchFlags = CounterFlags & {
  readonly inFlight: number;
  readonly keys?: number;
  readonly firstId: bigint;
  readonly duration: number;
  readonly warmUp: number;
  readonly paceMs: number;
  readonly mix: Mix;
  readonly history?: string;
};

/** Keeps the load away from the keys of applications. */
const KEY_PREFIX = 'atomic-bench:';

/** Creates `atomic bench`, which runs a closed-loop load and can record its history. */
export function benchCommand(terminal: Terminal): Command {
  const command = withCounterFlags(new Command('bench'), 2_000)
    .summary('Measure throughput and latency.')
    .description(
      `Measure throughput, latency percentiles and client CPU. It uses only keys that start with ${KEY_PREFIX}, and leaves them in place.`,
    )
    .option('-n, --in-flight <n>', 'number of concurrent operations', wholeNumber(1, 100_000), 64)
    .option(
      '--keys <n>',
      'number of counters, of which each worker uses one; default: the value of --in-flight',
      wholeNumber(1, 10_000_000),
    )
    .addOption(
      new Option('--first-id <id>', 'first of the consecutive numbers in the names of the counters')
        .argParser(int64)
        .default(1_000_000n, '1000000'),
    )
    .option('--duration <seconds>', 'measurement time; 0 runs until Ctrl-C', seconds, 10)
    .option('--warm-up <seconds>', 'unmeasured time before the measurement', seconds, 1)
    .option('--pace-ms <ms>', 'pause of each worker between operations', wholeNumber(0, 60_000), 0)
    .option(
      '--mix <shares>',
      'the operations to run: cas, get, exchange, add, varied (bounds, TTLs, deletes and ' +
        'transactions), or weights such as get=90,cas=10; "add" and "varied" first delete the ' +
        `counters named ${KEY_PREFIX}load/ID`,
      mix,
      mix('cas'),
    )
    .option('--history <file>', 'write every operation, with its times and result, to a JSON file');
  return withExactlyOnceFlags(command, false).action(async () => {
    await bench(command.opts<BenchFlags>(), terminal);
  });
}

async function bench(flags: BenchFlags, terminal: Terminal): Promise<void> {
  await using client = connect(connectOptionsOf(flags));
  const stop = terminal.stopSignal();
  // The load would repeat a refused call for ever, without a word.
  await client.get(KEY_PREFIX, { signal: stop }).catch((error: unknown) => {
    if (isPermanent(error)) throw error;
  });
  const { report, history } = await runLoad(client, {
    ...flags,
    prefix: KEY_PREFIX,
    named: namedLoad(flags.mix, client),
    keys: flags.keys ?? flags.inFlight,
    durationMs: flags.duration === 0 ? Infinity : flags.duration * 1_000,
    warmUpMs: flags.warmUp * 1_000,
    record: flags.history !== undefined,
    stop,
  });
  if (history !== undefined) await save(flags.history, history);
  const { inFlight, json } = flags;
  terminal.print(json === true ? jsonOf({ inFlight, ...report }) : reportText(inFlight, report));
  if (report.operations === 0) throw new ExitError('no operation succeeded', EXIT.failed);
}

function namedLoad({ add, varied }: Mix, client: AtomicClient): LoadOptions['named'] {
  return add + varied > 0 ? { add, varied, client: () => client } : undefined;
}

function reportText(inFlight: number, report: LoadReport): string {
  const { operationsPerSecond, latency, clientCpuUsPerOperation, failures, unknown, longestGapMs } =
    report;
  return [
    `n=${inFlight}: ${operationsPerSecond} operations/s in ${report.seconds} s, ${latencyText(latency)}`,
    `client CPU ${clientCpuUsPerOperation} us/operation, mismatches ${report.mismatches}, failures ${failures} (outcome unknown: ${unknown}), longest gap ${longestGapMs} ms`,
  ].join('\n');
}

async function save(file: string | undefined, history: History): Promise<void> {
  if (file === undefined) return;
  try {
    await writeFile(file, historyToJson(history));
  } catch (cause) {
    throw new ExitError(`cannot write the history: ${messageOf(cause)}`, EXIT.failed);
  }
}

function mix(text: string): Mix {
  const shares = { get: 0, exchange: 0, cas: 0, add: 0, varied: 0 };
  const isKind = (name: string): name is keyof Mix => Object.hasOwn(shares, name);
  for (const part of text.split(',')) {
    const [, kind = '', weight = 1] = /^([a-z]+)(?:=(\d{1,6}))?$/.exec(part.trim()) ?? [];
    if (!isKind(kind)) {
      throw new InvalidArgumentError(
        'expected get, exchange, cas, add, varied, or weights such as get=90,cas=10.',
      );
    }
    shares[kind] = Number(weight);
  }
  if (Object.values(shares).some((share) => share > 0)) return shares;
  throw new InvalidArgumentError('at least one weight must be positive.');
}
