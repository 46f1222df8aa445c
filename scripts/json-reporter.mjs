import { mkdirSync, writeFileSync } from 'node:fs';
import { dirname } from 'node:path';

/**
 * Writes Jest's results object to the file that JEST_RESULTS_FILE names, if any. Unlike
 * `--json --outputFile`, it keeps the human-readable report.
 */
export default class JsonReporter {
  onRunComplete(_contexts, results) {
    const file = process.env.JEST_RESULTS_FILE;
    if (file === undefined) return;
    mkdirSync(dirname(file), { recursive: true });
    // The details of a failed expectation can hold the values of counters.
    const replacer = (_name, value) => (typeof value === 'bigint' ? String(value) : value);
    writeFileSync(file, JSON.stringify(results, replacer));
  }
}
