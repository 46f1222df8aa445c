import { resolve } from 'node:path';
import { installCondaPackages } from '../../../scripts/local-kubernetes/conda.ts';

/** Installs the PostgreSQL version of the tutorial, and resolves with the folder of its programs. */
export function installPostgres(): Promise<string> {
  return installCondaPackages(['postgresql=17'], {
    folder: resolve(import.meta.dirname, '../../../.cache'),
    alternative: 'omit the tests of the shop',
    print: (line) => process.stderr.write(`${line}\n`),
  });
}
