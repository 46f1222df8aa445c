import { SingleBar } from 'cli-progress';
import { Command } from 'commander';
import { wholeNumber } from '../../client/cli/commands/arguments.ts';
import { commit } from '../simulation/report/record.ts';
import { flipBits } from './bit-flips.ts';
import { fuzzDecoder, type Tally } from './decoder.ts';
import { allDecoders } from './decoders.ts';
import { fuzzPorts } from './ports.ts';
import { record, reportText, type Report } from './report.ts';

const INPUTS = 1_000_000;
/** Of all inputs one in so many goes over the network, where it costs ten times as much. */
const ONE_IN_PORTS = 20;
const FIRST_PORT = 28_600;
const MIB = 2 ** 20;
/** Compiled code adds a little. */
const GROWTH_MIB_MAX = 8;

type Flags = {
  readonly inputs: number;
  readonly seed: number;
  readonly json: boolean;
  readonly record: boolean;
};

const flags = new Command('npm run fuzz --')
  .description(
    'Flips single bits in data directories, and feeds malformed input to everything that reads files or messages and to every port of a real server. Fails when anything crashes, hangs, leaks or gives a wrong state.',
  )
  .option('--inputs <n>', 'malformed inputs, beside the bits', wholeNumber(1_000, 1e9), INPUTS)
  .option('--seed <n>', 'what they follow from', wholeNumber(0, 2 ** 31 - 1), 1)
  .option('--json', 'print the report as JSON', false)
  .option('--record', 'add the report to docs/proof.md', false)
  .parse()
  .opts<Flags>();

/** What this process holds after everything that can go has gone. */
function heldMiB(): number {
  globalThis.gc?.();
  return process.memoryUsage().heapUsed / MIB;
}

/** @throws Error when a decoder is broken by an input, or keeps memory. */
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
  if (growth > GROWTH_MIB_MAX) throw new Error(`decoders keep ${growth.toFixed(1)} MiB`);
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
    const held = await fuzzPorts({ inputs: toPorts, seed, firstPort: FIRST_PORT, onSent });
    return { seed, flips, decoders, toPorts, held };
  } finally {
    bar.stop();
  }
}

if (flags.record && commit().isChanged) {
  throw new Error('--record wants a commit: there are changes that are not committed');
}
const report = await fuzz();
console.log(flags.json ? JSON.stringify(report) : reportText(report));
if (flags.record) record(report);
