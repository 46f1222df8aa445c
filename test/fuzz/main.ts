import { SingleBar } from 'cli-progress';
import { Command } from 'commander';
import { wholeNumber } from '../../server/cli/commands/arguments.ts';
import { commit } from '../simulation/report/record.ts';
import { fuzzAdministration } from './administration.ts';
import { flipBits } from './bit-flips.ts';
import { fuzzDecoder, type Tally } from './decoder.ts';
import { allDecoders } from './decoders.ts';
import { fuzzPorts } from './ports.ts';
import { record, reportText, type Report } from './report.ts';

const INPUTS = 1_000_000;
/** One in this many inputs is sent over the network, which is ten times as expensive. */
const ONE_IN_PORTS = 20;
/** One server receives administrative calls for every this many inputs. */
const INPUTS_PER_SERVER = 25_000;
const MIB = 2 ** 20;
/** Allowed heap growth, which covers JIT-compiled code. */
const GROWTH_MIB_MAX = 8;

type Flags = {
  readonly inputs: number;
  readonly seed: number;
  readonly json: boolean;
  readonly record: boolean;
};

const flags = new Command('npm run fuzz --')
  .description(
    'Flip single bits in data directories, and send malformed input to every file and message decoder and to every port of a real server. Send awkward values to every method and command. Fail on a crash, hang, leak or wrong state.',
  )
  .option(
    '--inputs <n>',
    'number of malformed inputs, in addition to the bit flips',
    wholeNumber(1_000, 1e9),
    INPUTS,
  )
  .option('--seed <n>', 'seed for generating the inputs', wholeNumber(0, 2 ** 31 - 1), 1)
  .option('--json', 'print the report as JSON', false)
  .option('--record', 'replace the result in docs/reference/proof.md', false)
  .parse()
  .opts<Flags>();

/** Returns the heap size in MiB after a garbage collection. */
function heldMiB(): number {
  globalThis.gc?.();
  return process.memoryUsage().heapUsed / MIB;
}

/** @throws Error if a decoder fails on an input or leaks memory. */
async function fuzzDecoders(inputs: number, bar: SingleBar): Promise<readonly Tally[]> {
  const all = await allDecoders();
  const tallies: Tally[] = [];
  let atFirst: number | undefined;
  for (const decoder of all) {
    const share = Math.ceil(inputs / all.length);
    tallies.push(await fuzzDecoder(decoder, { inputs: share, seed: flags.seed }));
    atFirst ??= heldMiB();
    bar.increment(share);
  }
  const growth = heldMiB() - (atFirst ?? 0);
  if (growth > GROWTH_MIB_MAX) throw new Error(`the decoders leaked ${growth.toFixed(1)} MiB`);
  return tallies;
}

async function fuzz(): Promise<Report> {
  const { inputs, seed } = flags;
  const flips = await flipBits(1);
  const toPorts = Math.ceil(inputs / ONE_IN_PORTS);
  const bar = new SingleBar({
    format: '[{bar}] {value} of {total} malformed inputs',
    noTTYOutput: true,
    notTTYSchedule: 10_000,
    hideCursor: true,
  });
  bar.start(inputs, 0);
  try {
    const decoders = await fuzzDecoders(inputs - toPorts, bar);
    const onSent = (sent: number): void => {
      bar.increment(sent);
    };
    const held = await fuzzPorts({ inputs: toPorts, seed, onSent });
    const servers = Math.ceil(inputs / INPUTS_PER_SERVER);
    const { calls } = await fuzzAdministration({ servers, seed });
    return { seed, flips, decoders, toPorts: toPorts + calls, held };
  } finally {
    bar.stop();
  }
}

if (flags.record && commit().isChanged) {
  throw new Error('cannot use --record with uncommitted changes; commit them first');
}
const report = await fuzz();
console.log(flags.json ? JSON.stringify(report) : reportText(report));
if (flags.record) record(report);
