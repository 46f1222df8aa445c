import { resolve } from 'node:path';
import { env } from 'node:process';
import { bundleProgram } from './bundle-programs.ts';

/** Not dist/, which a build deletes while tests may be running. */
const FOLDER = '.cache';

/** Bundles the programs that tests start hundreds of times; see test/support/processes/programs.ts. */
export default async function bundleProgramsForTests() {
  // Each worker would warn about VM modules. Not in .npmrc, because Node 18 rejects this flag there.
  env['NODE_OPTIONS'] = `--disable-warning=ExperimentalWarning ${env['NODE_OPTIONS'] ?? ''}`;
  // The programs that tests start would otherwise spend most of their time compiling.
  env['NODE_COMPILE_CACHE'] ??= resolve(FOLDER, 'compiled');
  // Go programs, such as esbuild, the compiler and the API server, then trade memory for CPU time.
  env['GOGC'] ??= '400';
  // Python would otherwise compile pip and the libraries at every start, if the machine forbids caches.
  delete env['PYTHONDONTWRITEBYTECODE'];
  env['PYTHONPYCACHEPREFIX'] ??= resolve(FOLDER, 'python-bytecode');
  env['TEST_BUNDLES'] = JSON.stringify({
    'server/main.ts': await bundleProgram('atomic-server', FOLDER),
    'server/cli/main.ts': await bundleProgram('atomic', FOLDER),
    'operator/main.ts': await bundleProgram('atomic-operator', FOLDER),
  });
}
