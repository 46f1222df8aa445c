import { execFile } from 'node:child_process';
import { mkdirSync, renameSync, writeFileSync } from 'node:fs';
import { delimiter, join, resolve } from 'node:path';
import { promisify } from 'node:util';
import { programFile } from './programs.ts';

const PROGRAMS = { atomic: 'server/cli/main.ts', 'atomic-server': 'server/main.ts' };

/**
 * Returns a function that runs a shell in the folder `home`, with `atomic` and `atomic-server` on its
 * PATH. The function resolves with the standard output, and rejects if the shell fails.
 */
export function atomicShell(home: string, variables: Readonly<Record<string, string>> = {}) {
  const bin = join(home, 'bin');
  mkdirSync(bin, { recursive: true });
  for (const [name, entryPoint] of Object.entries(PROGRAMS)) {
    const main = resolve(programFile(entryPoint));
    const script = `#!/bin/sh\nexec '${process.execPath}' '${main}' "$@"\n`;
    // Another shell may be starting the script, which fails while the file is open for writing.
    writeFileSync(join(bin, `${name}.new`), script, { mode: 0o755 });
    renameSync(join(bin, `${name}.new`), join(bin, name));
  }
  const env = { ...variables, HOME: home, PATH: [bin, process.env['PATH']].join(delimiter) };
  return async (shell: string, ...args: readonly string[]): Promise<string> => {
    const { stdout } = await promisify(execFile)(shell, args, { cwd: home, env, timeout: 120_000 });
    return stdout;
  };
}
