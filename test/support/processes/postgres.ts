import { join, resolve } from 'node:path';
import { installCondaPackages } from '../../../scripts/local-kubernetes/conda.ts';

/** Installs the PostgreSQL version of the tutorial, and resolves with the folder of its programs. */
export function installPostgres(): Promise<string> {
  return installCondaPackages(['postgresql=17'], {
    folder: resolve(import.meta.dirname, '../../../.cache'),
    alternative: 'omit the tests that need PostgreSQL',
    print: (line) => process.stderr.write(`${line}\n`),
  });
}

/** It keeps root's access to files, because the clone may lie below another user's private folder. */
const AS_NOBODY = [
  'setpriv',
  '--reuid=nobody',
  '--securebits=+no_setuid_fixup',
  '--inh-caps=+dac_override',
  '--ambient-caps=+dac_override',
] as const;

/** Returns the words that start a program of PostgreSQL, which refuses to run as root. */
export function postgresCommand(bin: string, name: string): readonly [string, ...string[]] {
  const program = join(bin, name);
  return process.getuid?.() === 0 ? [...AS_NOBODY, program] : [program];
}
