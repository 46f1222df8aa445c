import { parse } from 'node:path';
import vm from 'node:vm';
import { run } from './run.mjs';
import { runtime } from './runtime.mjs';
import { commandFor } from './targets.mjs';

/**
 * `npx jest` and editors start Jest without Node's flags, and perhaps on an old Node. In that case,
 * this function runs Jest again as `npm test` does, with the same arguments, and exits with its code.
 */
export async function restartJestIfNeeded() {
  const [, script = '', ...args] = process.argv;
  // Other tools, such as Knip, also load Jest's configuration.
  if (parse(script).name !== 'jest') return;
  if ('SourceTextModule' in vm && 'AsyncDisposableStack' in globalThis) return;
  process.exit(await run({ ...commandFor('test', args), cwd: process.cwd() }, runtime()));
}
