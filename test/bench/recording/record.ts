import { readFile, writeFile } from 'node:fs/promises';
import { join, resolve } from 'node:path';
import { isHeadline } from '../clients/cells.ts';
import {
  addTableOf,
  cellTableOf,
  rateTablesOf,
  ratioTablesOf,
  targetsTextOf,
  type ClientResults,
} from '../clients/report.ts';
import type { Measurements } from '../comparison/workloads.ts';
import { latencyTableOf, millisecondsOf, type Latency } from '../modes/latency.ts';
import { machineLine } from '../report/machine.ts';
import { chartOf, comparisonOf, expectationsOf, headlineOf, pausesOf } from './summary.ts';

const ROOT = resolve(import.meta.dirname, '../../..');
const README = 'README.md';
const REFERENCE = 'docs/reference/performance.md';

type Comparison = Measurements & { readonly source: string };

/** Writes the throughputs into the documents below `root`, and into their picture. */
export async function recordThroughput(run: Comparison, root = ROOT): Promise<void> {
  // The chart library takes seconds to load.
  const { svgOf } = await import('../report/chart.ts');
  await replaceBlock(join(root, README), 'throughput', headlineOf(run));
  const expectations = `${await recordSource('throughput', run.source, root)}\n\n${expectationsOf(run)}`;
  await replaceBlock(join(root, REFERENCE), 'expectations', expectations);
  await replaceBlock(join(root, REFERENCE), 'comparison', comparisonOf(run));
  await writeFile(join(root, 'docs/pictures/performance.svg'), svgOf(chartOf(run)));
}

/** Writes the tables of the clients into the documents below `root`. */
export async function recordClients({ source, cells }: ClientResults, root = ROOT): Promise<void> {
  const reference = join(root, REFERENCE);
  await replaceBlock(join(root, README), 'clients', addTableOf(cells));
  const rates = `${await recordSource('clients', source, root)}\n\n${rateTablesOf(cells)}`;
  await replaceBlock(reference, 'clients', rates);
  await replaceBlock(reference, 'clients to Valkey', ratioTablesOf(cells, 'valkey'));
  await replaceBlock(reference, 'targets', targetsTextOf(cells));
  await replaceBlock(reference, 'processor time', cellTableOf(cells.filter(isHeadline)));
}

/** Writes the pauses of failovers into the reference below `root`. */
export async function recordPauses(run: Comparison, root = ROOT): Promise<void> {
  const pauses = `${await recordSource('pauses', run.source, root)}\n\n${pausesOf(run)}`;
  await replaceBlock(join(root, REFERENCE), 'pauses', pauses);
}

/**
 * Writes the latency at a fixed rate into the documents below `root`.
 *
 * @throws Error if a member took no snapshot.
 */
export async function recordLatency(run: Latency, root = ROOT): Promise<void> {
  const { seconds, snapshots, perSecond, p999Us } = run;
  if (snapshots.length === 0 || snapshots.includes(0))
    throw new Error('not recorded: a member took no snapshot; raise --slot-seconds');
  const total = snapshots.reduce((sum, count) => sum + count);
  await replaceBlock(
    join(root, README),
    'latency',
    `At ${perSecond.toLocaleString('en-US')} writes a second for ${seconds} s, with ${total} snapshots, 99.9 % of the calls took at most ${millisecondsOf(p999Us)}.`,
  );
  const latency = `${await recordSource('latency', run.source, root)}\n\n${latencyTableOf(run)}`;
  await replaceBlock(join(root, REFERENCE), 'latency', latency);
}

/**
 * Lists `part` under its commit and machine, which the reference names once for all parts that
 * share them. Returns the rest of `source`, which belongs beside the part's figures.
 */
async function recordSource(part: string, source: string, root: string): Promise<string> {
  const file = join(root, REFERENCE);
  const [commit, ...details] = source.split('; ');
  const lines = (await readFile(file, 'utf8')).matchAll(/^- (Commit .+): (.+)\.$/gm);
  const origins = new Map(
    lines.flatMap(([, origin = '', parts = '']) =>
      parts.split(', ').map((name) => [name, origin] as const),
    ),
  );
  origins.set(part, `${commit} on ${machineLine()}`);
  const groups = Map.groupBy(origins.keys(), (name) => origins.get(name));
  const list = [...groups].map(([origin, parts]) => `- ${origin}: ${parts.join(', ')}.`);
  await replaceBlock(file, 'sources', list.join('\n'));
  return details.join('; ').replace(/^./, (first) => first.toUpperCase());
}

async function replaceBlock(file: string, name: string, content: string): Promise<void> {
  const opening = `<!-- bench: ${name} -->`;
  const closing = '<!-- bench: end -->';
  const block = new RegExp(`${opening}.*?${closing}`, 's');
  const text = await readFile(file, 'utf8');
  if (!block.test(text)) throw new Error(`${file} lacks ${opening} or ${closing}; restore them`);
  await writeFile(
    file,
    text.replace(block, () => `${opening}\n\n${content}\n\n${closing}`),
  );
}
