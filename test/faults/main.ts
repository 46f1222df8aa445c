// Real servers under real faults. What happens to them takes place on a private machine, in a
// process of its own: when that one ends, however it ends, everything it made is gone.
import { Command, InvalidArgumentError, Option } from 'commander';
import { wholeNumber } from '../../client/cli/commands/arguments.ts';
import { requireRealDisk } from '../bench/report/machine.ts';
import { commit } from '../simulation/report/record.ts';
import { writeJestReport } from './jest-report.ts';
import { hasPrivateMachine, runStoppable, stopAsked } from './private-machine.ts';
import { record, reportText } from './report.ts';
import { runGroup } from './run-group.ts';

type Flags = {
  readonly minutes: number;
  readonly seed: number;
  readonly servers: number;
  readonly json: boolean;
  readonly record: boolean;
  readonly inside?: 'private' | 'shared';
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
      'Runs a group of real servers on a real disk under load and faults drawn from a seed: kills, pauses, partitions, changes of members. Judges every answer. Fails when a promise is broken, and then keeps logs and data. As root on Linux each server has a network of its own; elsewhere faults of networks and disks are left out.',
    )
    .option('--minutes <n>', 'how long', wholeNumber(1, 10_000), 10)
    .option('--seed <n>', 'what the faults are drawn from', wholeNumber(0, SEED_MAX), 1)
    .addOption(
      new Option('--servers <n>', 'voters of the group; one more server waits to be added')
        .argParser(sizeOfGroup)
        .default(3),
    )
    .option('--json', 'print the report as JSON', false)
    .option('--record', 'add the report to docs/proof.md', false)
    .addOption(new Option('--inside <machine>').hideHelp())
    .parse()
    .opts<Flags>();
}

/** Starts this program again where it may do what it likes. */
async function runOutside(args: readonly string[]): Promise<number> {
  const isPrivate = await hasPrivateMachine();
  if (!isPrivate) {
    const left = 'partitions, loss, resets, slow links and broken disks';
    print(`Left out: ${left}. They need Linux, root, iproute2, iptables and e2fsprogs.`);
    // Where everything has to run, nothing is left out.
    if (process.env['CI'] !== undefined) return 1;
  }
  const stop = new AbortController();
  for (const signal of ['SIGINT', 'SIGTERM'] as const) {
    process.on(signal, () => {
      stop.abort();
    });
  }
  const inside = `--inside=${isPrivate ? 'private' : 'shared'}`;
  return runStoppable([...args, inside], { isPrivate, stop: stop.signal });
}

async function main(): Promise<number> {
  const flags = readFlags();
  requireRealDisk();
  if (flags.record && commit().isChanged) {
    throw new Error('--record wants a commit: there are changes that are not committed');
  }
  if (flags.inside === undefined) return runOutside(process.argv.slice(1));
  const stop = stopAsked();
  const report = await runGroup({ ...flags, isPrivate: flags.inside === 'private', stop, print });
  console.log(flags.json ? JSON.stringify(report) : reportText(report));
  if (flags.record) record(report);
  const resultsFile = process.env['JEST_RESULTS_FILE'];
  if (resultsFile !== undefined) writeJestReport(resultsFile, report);
  if (report.violation !== '') return 1;
  return stop.aborted ? INTERRUPTED : 0;
}

try {
  process.exitCode = await main();
} catch (error) {
  print(`test:faults: ${error instanceof Error ? (error.stack ?? error.message) : String(error)}`);
  process.exitCode = 1;
}
