import { execFileSync } from 'node:child_process';
import { RESULTS_PAGE, updateTable } from './recorded-tables.ts';
import type { Column } from '../../support/documents/markdown-table.ts';
import type { Report } from './report.ts';

const COLUMNS: readonly Column[] = [
  { title: 'Commit' },
  { title: 'Seeds' },
  { title: 'Counted', isNumber: true },
  { title: 'Simulated hours', isNumber: true },
  { title: 'Faults', isNumber: true },
  { title: 'Violations', isNumber: true },
  { title: 'Hash' },
];

export type Commit = { readonly name: string; readonly isChanged: boolean };

/** Returns the current commit and whether the working tree has uncommitted changes. */
export function commit(): Commit {
  const git = (...args: string[]): string =>
    execFileSync('git', args, { encoding: 'utf8', stdio: 'pipe' }).trim();
  const changed = git('status', '--porcelain', '--', '.', `:!${RESULTS_PAGE}`);
  return { name: git('rev-parse', '--short', 'HEAD'), isChanged: changed !== '' };
}

/** As `commit`, but undefined without Git or outside a checkout. */
export function commitIfKnown(): Commit | undefined {
  try {
    return commit();
  } catch {
    return undefined;
  }
}

/** Replaces the result in docs/reference/proof.md with that of a range of seeds on a commit. */
export function record(
  report: Report,
  commitName: string,
  kind: 'simulations' | 'recoveries',
): void {
  const { firstSeed, seeds, counted, countedHours, countedFaults, violations, hash } = report;
  const row = [
    commitName,
    `${String(firstSeed)}..${String(firstSeed + seeds - 1)}`,
    counted.toLocaleString('en'),
    countedHours.toFixed(0),
    countedFaults.toLocaleString('en'),
    String(violations.length),
    hash,
  ];
  updateTable(kind, COLUMNS, () => [row]);
}
