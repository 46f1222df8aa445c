import { execFile } from 'node:child_process';
import { mkdirSync, renameSync, writeFileSync } from 'node:fs';
import { delimiter, join, resolve } from 'node:path';
import { promisify } from 'node:util';
import { programFile } from './programs.ts';

/**
 * Returns a function that runs a shell in the folder `home`, with `atomic` on its PATH. The function
 * resolves with the standard output, and rejects if the shell fails.
 */
export function atomicShell(home: string, variables: Readonly<Record<string, string>> = {}) {
  const bin = join(home, 'bin');
  const main = resolve(programFile('server/cli/main.ts'));
  mkdirSync(bin, { recursive: true });
  const script = `#!/bin/sh\nexec '${process.execPath}' '${main}' "$@"\n`;
  // Another shell may be starting the script, which fails while the file is open for writing.
  writeFileSync(join(bin, 'atomic.new'), script, { mode: 0o755 });
  renameSync(join(bin, 'atomic.new'), join(bin, 'atomic'));
  const env = { ...variables, HOME: home, PATH: [bin, process.env['PATH']].join(delimiter) };
  return async (shell: string, ...args: readonly string[]): Promise<string> => {
    const { stdout } = await promisify(execFile)(shell, args, { cwd: home, env, timeout: 120_000 });
    return stdout;
  };
}
