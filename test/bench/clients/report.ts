import { estimateOf, withError } from '../report/estimate.ts';
import { table } from '../report/table.ts';
import {
  BASELINE,
  BASELINE_OF,
  CALLER_TITLES,
  FEATURE_TERMS,
  SHAPE_TERMS,
  titleOf,
  type Cell,
} from './cells.ts';
import { compare, rateOf, type Comparison, type Goal, type Target } from './targets.ts';

const MICROSECONDS = 1_000_000;

type Results = {
  readonly cells: readonly Cell[];
  readonly targets: readonly Target[];
  readonly slower: readonly Comparison[];
  readonly faults: readonly string[];
};

/** Returns the tables of a run in Markdown. The first section is the one for the documents. */
export function reportOf({ cells: all, targets, slower, faults }: Results): string {
  const cells = all.filter(({ slots }) => slots.length > 0);
  const isBaseline = ({ caller }: Cell): boolean => Object.values(BASELINE_OF).includes(caller);
  const current = cells.filter((cell) => !isBaseline(cell));
  const withBaseline = (cell: Cell): Comparison | undefined =>
    compare(cells, cell, BASELINE_OF[cell.caller]);
  const changes = tablesOf(cells.filter(withBaseline), (cell) => {
    const change = withBaseline(cell);
    return change === undefined ? '' : withError(change.ratio);
  });
  const slowerLines = slower.map((one) => `- ${titleOf(one)}: ${withError(one.ratio)}`);
  const sections = {
    "Calls a second, and the client's processor time for each": tablesOf(current, figuresOf),
    [`The packages of ${BASELINE.version}`]: tablesOf(cells.filter(isBaseline), figuresOf),
    [`Throughput, divided by that of ${BASELINE.version}`]: changes,
    Targets: targets.length === 0 ? '' : targetTable(targets),
    [`Slower than ${BASELINE.version}, beyond the error`]:
      changes === '' ? '' : slowerLines.join('\n') || 'None.',
    Failures: faults.map((fault) => `- ${fault}`).join('\n'),
  };
  return Object.entries(sections)
    .filter(([, text]) => text !== '')
    .map(([heading, text]) => `### ${heading}\n\n${text}`)
    .join('\n\n');
}

/** Returns a table for each shape, with a row for each feature and a column for each caller. */
function tablesOf(cells: readonly Cell[], textOf: (cell: Cell) => string): string {
  const tables = [...Map.groupBy(cells, ({ shape }) => shape)].map(([shape, ofShape]) => {
    const callers = [...new Set(ofShape.map(({ caller }) => caller))];
    const rows = [...Map.groupBy(ofShape, ({ feature }) => feature)].map(([feature, row]) => [
      FEATURE_TERMS[feature].title,
      ...callers.map((caller) => row.filter((cell) => cell.caller === caller).map(textOf)[0] ?? ''),
    ]);
    return table([
      [SHAPE_TERMS[shape].title, ...callers.map((one) => CALLER_TITLES[one])],
      ...rows,
    ]);
  });
  return tables.join('\n\n');
}

function figuresOf({ slots }: Cell): string {
  const { value } = estimateOf(slots.map(({ calls, cpuSeconds }) => cpuSeconds / calls));
  const cpu = withError({ value: value * MICROSECONDS, factor: Infinity }, ' µs');
  return `${withError(estimateOf(slots.map(rateOf)), '/s')}, ${cpu}`;
}

function targetTable(targets: readonly Target[]): string {
  const textOf = (goal: Goal | undefined): string =>
    goal === undefined ? '' : `${goal.ratioMin}: ${goal.verdict}`;
  return table([
    ['Client', 'Call', 'Compared with', 'Ratio', 'Must', 'Aim'],
    ...targets.map(({ caller, feature, other, ratio, must, aim }) => [
      CALLER_TITLES[caller],
      FEATURE_TERMS[feature].title,
      CALLER_TITLES[other],
      withError(ratio),
      textOf(must),
      textOf(aim),
    ]),
  ]);
}
