// Injects faults into real servers. The run happens in a child process with private Linux
// namespaces, so its networks, mounts and processes are removed however it exits.
import { Command, InvalidArgumentError, Option } from 'commander';
import { wholeNumber } from '../../server/cli/commands/arguments.ts';
import { requireRealDisk } from '../bench/report/machine.ts';
import { commit } from '../simulation/report/record.ts';
import { writeJestReport } from './jest-report.ts';
import { canUseNamespaces, runStoppable, stopSignal } from './namespaces.ts';
import { buildPrograms, parsePrograms, type Programs } from './programs.ts';
import { failureOf, record, reportText } from './report.ts';
import { runGroup } from './run-group.ts';

type Flags = {
  readonly minutes: number;
  readonly failovers: number;
  readonly seed: number;
  readonly servers: number;
  readonly json: boolean;
  readonly record: boolean;
  readonly inside?: 'private' | 'shared';
  readonly programs?: Programs;
};

const SEED_MAX = 2 ** 31;
const INTERRUPTED = 130;

const print = (line: string): void => {
  process.stderr.write(`${line}\n`);
};

function sizeOfGroup(text: string): number {
  if (text === '3' || text === '5') return Number(text);
  throw new InvalidArgumentError('expected 3 or 5');
}

function readFlags(): Flags {
  return new Command('npm run test:faults --')
    .description(
      'Run a group of real servers on a real disk under load and seeded faults (kills, pauses, partitions, membership changes) and check every response with our checker and Porcupine. It needs Go and Python. On a violation, fail and keep the logs and data. Network and disk faults require root on Linux and are skipped otherwise.',
    )
    .option('--minutes <n>', 'duration of the random faults in minutes', wholeNumber(0, 10_000), 10)
    .option(
      '--failovers <n>',
      'before those, kill and partition the leader this many times each, under scripts, WATCH loops and a lock on the Redis port',
      wholeNumber(0, 10_000),
      0,
    )
    .option('--seed <n>', 'seed for choosing the faults', wholeNumber(0, SEED_MAX), 1)
    .addOption(
      new Option('--servers <n>', 'number of voters; one spare server is also started')
        .argParser(sizeOfGroup)
        .default(3),
    )
    .option('--json', 'print the report as JSON', false)
    .option('--record', 'replace the result in docs/reference/proof.md', false)
    .addOption(new Option('--inside <machine>').hideHelp())
    .addOption(new Option('--programs <json>').argParser(parsePrograms).hideHelp())
    .parse()
    .opts<Flags>();
}

/** Runs this program again in a child process, in private namespaces if possible. */
async function runOutside(args: readonly string[]): Promise<number> {
  const isPrivate = await canUseNamespaces();
  if (!isPrivate) {
    const left = 'partitions, loss, resets, slow links and broken disks';
    print(`Skipped: ${left}. They require Linux, root, iproute2, iptables and e2fsprogs.`);
    // In CI, a skipped fault kind is a failure.
    if (process.env['CI'] !== undefined) return 1;
  }
  const programs = `--programs=${JSON.stringify(await buildPrograms())}`;
  const stop = new AbortController();
  for (const signal of ['SIGINT', 'SIGTERM'] as const) {
    process.on(signal, () => {
      stop.abort();
    });
  }
  const inside = `--inside=${isPrivate ? 'private' : 'shared'}`;
  return runStoppable([...args, inside, programs], { isPrivate, stop: stop.signal });
}

async function main(): Promise<number> {
  const flags = readFlags();
  requireRealDisk();
  if (flags.record && commit().isChanged) {
    throw new Error('cannot use --record with uncommitted changes; commit them first');
  }
  const { inside, programs } = flags;
  if (inside === undefined || programs === undefined) return runOutside(process.argv.slice(1));
  const stop = stopSignal();
  const report = await runGroup({
    ...flags,
    programs,
    isPrivate: inside === 'private',
    stop,
    print,
  });
  console.log(flags.json ? JSON.stringify(report) : reportText(report));
  // A signal to the process group also stops the servers, which can look like a violation.
  if (flags.record && !stop.aborted) record(report);
  const resultsFile = process.env['JEST_RESULTS_FILE'];
  if (resultsFile !== undefined) writeJestReport(resultsFile, report);
  if (failureOf(report) !== '') return 1;
  return stop.aborted ? INTERRUPTED : 0;
}

try {
  process.exitCode = await main();
} catch (error) {
  print(`test:faults: ${error instanceof Error ? (error.stack ?? error.message) : String(error)}`);
  process.exitCode = 1;
}
