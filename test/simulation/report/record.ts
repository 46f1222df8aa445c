import { execFileSync } from 'node:child_process';
import { amountsText, recordResult, RESULTS_PAGE } from './recorded-tables.ts';
import type { Report } from './report.ts';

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
  const amounts = amountsText({
    counted,
    hours: countedHours,
    faults: countedFaults,
    violations: violations.length,
  });
  recordResult(
    kind === 'simulations' ? 'Simulation' : 'Simulated recovery',
    commitName,
    `Seeds ${String(firstSeed)}..${String(firstSeed + seeds - 1)}: ${amounts}; hash ${hash}`,
  );
}
