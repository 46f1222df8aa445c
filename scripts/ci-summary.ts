// Sums the JSON reports of the test runs and fails unless every stage and test ran and passed.
//
//   node scripts/ci-summary.ts --suites unit,paper report.json --failed-stage verify ...
//
// Prints the duration of each test file, each --stage-line, and the failures.
// The last line is `N passed, N failed, N skipped`.
import { readFileSync } from 'node:fs';
import { relative } from 'node:path';
import { parseArgs, stripVTControlCharacters } from 'node:util';

type JestReport = {
  readonly numPassedTests: number;
  readonly numFailedTests: number;
  readonly numPendingTests: number;
  readonly numTodoTests: number;
  readonly numRuntimeErrorTestSuites: number;
  readonly testResults: readonly {
    readonly testFilePath: string;
    readonly numPassingTests: number;
    /** In milliseconds. */
    readonly perfStats: { readonly runtime: number };
    /** Set if the suite could not run. JSON omits an Error's message, so use `failureMessage`. */
    readonly testExecError?: unknown;
    readonly failureMessage?: string | null;
    readonly testResults: readonly {
      readonly fullName: string;
      readonly status: string;
      readonly failureMessages: readonly string[];
    }[];
  }[];
};

type Totals = { passed: number; failed: number; skipped: number };

/** The end of a long log should show what failed, without repeating the whole report. */
const FAILURES_SHOWN_MAX = 10;
const MESSAGE_CHARACTERS_MAX = 200;

const { values, positionals } = parseArgs({
  options: {
    suites: { type: 'string', multiple: true, default: [] },
    'stage-line': { type: 'string', multiple: true, default: [] },
    'passed-stage': { type: 'string', multiple: true, default: [] },
    'failed-stage': { type: 'string', multiple: true, default: [] },
  },
  allowPositionals: true,
});

const problems: string[] = [];
const reports = positionals.map(readReport).filter((report) => report !== undefined);
const totals = reports.reduce(add, { passed: 0, failed: 0, skipped: 0 });
// A missing report counts as one failure.
totals.failed += positionals.length - reports.length;
// Stages such as verify report no tests. The last line must still show their failure.
totals.failed = Math.max(totals.failed, values['failed-stage'].length);
// If only such stages ran, the line counts stages.
if (positionals.length === 0) totals.passed = values['passed-stage'].length;

for (const suite of values.suites.flatMap((list) => list.split(','))) {
  const ran = reports.some(({ testResults }) =>
    testResults.some(
      ({ testFilePath, numPassingTests }) =>
        testFilePath.includes(`/test/${suite}/`) && numPassingTests > 0,
    ),
  );
  if (!ran) problems.push(`suite test/${suite} has no test that passed`);
}
problems.push(...reports.flatMap(skippedTests));
problems.push(...reports.flatMap(failures).slice(0, FAILURES_SHOWN_MAX));

for (const line of [...durations(reports), ...values['stage-line'], ...problems]) console.log(line);
console.log(`${totals.passed} passed, ${totals.failed} failed, ${totals.skipped} skipped`);
const isGreen =
  problems.length === 0 && totals.passed > 0 && totals.failed === 0 && totals.skipped === 0;
process.exitCode = isGreen ? 0 : 1;

function readReport(file: string): JestReport | undefined {
  try {
    return JSON.parse(readFileSync(file, 'utf8')) as JestReport;
  } catch (error) {
    problems.push(
      `no test report ${file}: ${error instanceof Error ? error.message : 'unreadable'}`,
    );
    return undefined;
  }
}

function add(sum: Totals, report: JestReport): Totals {
  return {
    passed: sum.passed + report.numPassedTests,
    failed: sum.failed + report.numFailedTests + report.numRuntimeErrorTestSuites,
    skipped: sum.skipped + report.numPendingTests + report.numTodoTests,
  };
}

/** Returns a line for each test file, slowest first. Idle jobs include their wait for the processor. */
function durations(all: readonly JestReport[]): string[] {
  return all
    .flatMap(({ testResults }) => testResults)
    .toSorted((a, b) => b.perfStats.runtime - a.perfStats.runtime)
    .map(({ testFilePath, perfStats }) => {
      const seconds = (perfStats.runtime / 1_000).toFixed(1);
      return `${seconds.padStart(7)} s  ${relative('.', testFilePath)}`;
    });
}

function failures(report: JestReport): string[] {
  return report.testResults.flatMap(
    ({ testFilePath, testExecError, failureMessage, testResults }) => {
      const messages = testResults
        .filter(({ status }) => status === 'failed')
        .map(
          ({ fullName, failureMessages }) => `${fullName}: ${excerpt(failureMessages.join(' '))}`,
        );
      if (testExecError !== undefined) messages.push(excerpt(failureMessage ?? 'it could not run'));
      return messages.map((message) => `failed: ${relative('.', testFilePath)}: ${message}`);
    },
  );
}

function excerpt(message: string): string {
  return stripVTControlCharacters(message).replace(/\s+/g, ' ').slice(0, MESSAGE_CHARACTERS_MAX);
}

function skippedTests(report: JestReport): string[] {
  return report.testResults
    .flatMap(({ testResults }) => testResults)
    .filter(({ status }) => ['pending', 'todo', 'skipped', 'disabled'].includes(status))
    .map(({ fullName }) => `skipped: ${fullName}`);
}
