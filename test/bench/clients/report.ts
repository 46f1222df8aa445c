// The tables of `--clients`, in Markdown.
import { estimateOf, sumOf, withError } from '../report/estimate.ts';
import { table } from '../report/table.ts';
import { SERVERS } from '../systems/target.ts';
import {
  BASELINE,
  CLIENT_TERMS,
  isHeadline,
  SHAPE_TERMS,
  SYSTEM_TITLES,
  titleOf,
  type Cell,
  type Row,
  type System,
} from './cells.ts';
import { FEATURE_TERMS } from './features.ts';
import { cellOf, comparisonsOf, rateOf, slowerRows, targetsOf, type Goal } from './targets.ts';

export type ClientResults = {
  readonly source: string;
  readonly cells: readonly Cell[];
  readonly faults: readonly string[];
};

const MICROSECONDS = 1_000_000;

/** Returns all tables of a run. Those that decide its exit code come last. */
export function reportOf({ cells, faults }: Omit<ClientResults, 'source'>): string {
  const sections = {
    'Calls a second, and the processor time of each process for a call': cellTableOf(cells),
    "Throughput, divided by Valkey's": ratioTablesOf(cells, 'valkey'),
    [`Throughput, divided by that of ${BASELINE.version}`]: ratioTablesOf(cells, 'baseline'),
    Targets: targetsTextOf(cells),
    Failures: faults.map((fault) => `- ${fault}`).join('\n'),
  };
  return Object.entries(sections)
    .filter(([, text]) => text !== '')
    .map(([heading, text]) => `### ${heading}\n\n${text}`)
    .join('\n\n');
}

/** Returns a table of our throughput for each shape. */
export function rateTablesOf(cells: readonly Cell[]): string {
  const own = cells.filter(({ system, slots }) => system === 'own' && slots.length > 0);
  return tablesOf(own, rateTextOf);
}

/** Returns a table for each shape, of our throughput divided by that of `other`. */
export function ratioTablesOf(cells: readonly Cell[], other: System): string {
  return tablesOf(comparisonsOf(cells, other), ({ ratio }) => withError(ratio));
}

/** Returns the README's table: an add through each client, beside its peer. */
export function addTableOf(cells: readonly Cell[]): string {
  const adds = cells.filter(isHeadline);
  const rate = (row: Row, system: System): string => rateTextOf(cellOf(adds, row, system));
  return table([
    ['`add` with our client', 'Atomicraft', 'Compared with', 'Ratio'],
    ...comparisonsOf(adds, 'valkey').map((row) => [
      CLIENT_TERMS[row.client].title,
      rate(row, 'own'),
      `${CLIENT_TERMS[row.client].peer} on Valkey: ${rate(row, 'valkey')}`,
      withError(row.ratio),
    ]),
  ]);
}

/** Returns the table of the musts, how many aims are met, and the rows that have become slower. */
export function targetsTextOf(cells: readonly Cell[]): string {
  const targets = targetsOf(cells);
  const textOf = ({ ratioMin, verdict }: Goal): string => `${ratioMin}: ${verdict.toLowerCase()}`;
  const musts = targets.flatMap(({ must, aim, ...row }) =>
    must === undefined
      ? []
      : [[titleOf(row), SYSTEM_TITLES[row.other], withError(row.ratio), textOf(must), textOf(aim)]],
  );
  const aims = targets.filter(({ other }) => other === 'valkey').map(({ aim }) => aim.verdict);
  const count = (verdict: Goal['verdict']): number => aims.filter((one) => one === verdict).length;
  const slower = slowerRows(cells).map((row) => `- ${titleOf(row)}: ${withError(row.ratio)}`);
  return [
    musts.length === 0 ? '' : table([['Row', 'Compared with', 'Ratio', 'Must', 'Aim'], ...musts]),
    `With 64 callers, each feature aims at twice Valkey's throughput: ${count('met')} met, ${count('MISSED')} missed, ${count('inconclusive')} inconclusive.`,
    `Slower than with ${BASELINE.version}, beyond the error: ${slower.length} of ${comparisonsOf(cells, 'baseline').length} rows. Chance alone puts one of 40 equal rows on this list.`,
    slower.join('\n'),
  ]
    .filter((text) => text !== '')
    .join('\n\n');
}

/** Returns a table with a line for each measured cell. */
export function cellTableOf(cells: readonly Cell[]): string {
  const lines = cells
    .filter(({ slots }) => slots.length > 0)
    .map((cell) => {
      const perCall = (usOf: (slot: Cell['slots'][number]) => number): string => {
        const value = sumOf(cell.slots.map(usOf)) / sumOf(cell.slots.map(({ calls }) => calls));
        return withError({ value, factor: Infinity }, ' µs');
      };
      return [
        titleOf(cell),
        SYSTEM_TITLES[cell.system],
        rateTextOf(cell),
        perCall(({ cpuSeconds }) => cpuSeconds * MICROSECONDS),
        perCall(({ serverCpuUs }) => serverCpuUs[0] ?? NaN),
        perCall(({ serverCpuUs }) => sumOf(serverCpuUs.slice(1)) / (SERVERS - 1)),
      ];
    });
  return table([['Row', 'System', 'Throughput', 'Client', 'Leader', 'Each follower'], ...lines]);
}

function rateTextOf(cell: Cell | undefined): string {
  return withError(estimateOf(cell?.slots.map(rateOf) ?? [], undefined, SERVERS), '/s');
}

/** Returns a table for each shape, with a line for each feature and a column for each client. */
function tablesOf<Item extends Row>(
  items: readonly Item[],
  textOf: (item: Item) => string,
): string {
  const tables = [...Map.groupBy(items, ({ shape }) => shape)].map(([shape, ofShape]) => {
    const clients = [...new Set(ofShape.map(({ client }) => client))];
    const lines = [...Map.groupBy(ofShape, ({ feature }) => feature)].map(([feature, line]) => [
      FEATURE_TERMS[feature].title,
      ...clients.map((client) => line.filter((one) => one.client === client).map(textOf)[0] ?? ''),
    ]);
    const titles = clients.map((client) => CLIENT_TERMS[client].title);
    return table([[SHAPE_TERMS[shape].title, ...titles], ...lines]);
  });
  return tables.join('\n\n');
}
