import { execFileSync } from 'node:child_process';
import { updateTable } from './proof-page.ts';
import type { Column } from '../../support/documents/markdown-table.ts';
import type { Report } from './report.ts';

const PAGE = 'docs/reference/proof.md';

const COLUMNS: readonly Column[] = [
  { title: 'Commit' },
  { title: 'Seeds' },
  { title: 'Counted', isNumber: true },
  { title: 'Simulated hours', isNumber: true },
  { title: 'Faults', isNumber: true },
  { title: 'Violations', isNumber: true },
  { title: 'Hash' },
];

/** Returns the current commit and whether the working tree has uncommitted changes. */
export function commit(): { readonly name: string; readonly isChanged: boolean } {
  const git = (...args: string[]): string => execFileSync('git', args, { encoding: 'utf8' }).trim();
  const changed = git('status', '--porcelain', '--', '.', `:!${PAGE}`);
  return { name: git('rev-parse', '--short', 'HEAD'), isChanged: changed !== '' };
}

/** Appends the results of a range of seeds on this commit to docs/reference/proof.md. */
export function record(report: Report, kind: 'simulations' | 'recoveries'): void {
  const { firstSeed, seeds, counted, countedHours, countedFaults, violations, hash } = report;
  const row = [
    commit().name,
    `${String(firstSeed)}..${String(firstSeed + seeds - 1)}`,
    counted.toLocaleString('en'),
    countedHours.toFixed(0),
    countedFaults.toLocaleString('en'),
    String(violations.length),
    hash,
  ];
  updateTable(kind, COLUMNS, (rows) => [...rows, row]);
}
