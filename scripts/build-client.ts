// Compiles the `atomicraft-client` package to client/dist/.
//
// The code is compiled once, as CommonJS, and the ES module entry point re-exports it. A program
// that both imports and requires the package then has one copy of each class, so `instanceof` works.
import { spawnSync } from 'node:child_process';
import { copyFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';

const OUTPUT = 'client/dist';
const ES_MODULE_ENTRY = "export * from './client/index.js';\n";

rmSync(OUTPUT, { recursive: true, force: true });
const { status } = spawnSync('tsc', ['-p', 'client/tsconfig.build.json'], { stdio: 'inherit' });
if (status === 0) {
  writeFileSync(join(OUTPUT, 'package.json'), '{ "type": "commonjs" }\n');
  writeFileSync(join(OUTPUT, 'index.mjs'), ES_MODULE_ENTRY);
  writeFileSync(join(OUTPUT, 'index.d.mts'), ES_MODULE_ENTRY);
  copyFileSync('LICENSE', 'client/LICENSE');
}
process.exitCode = status ?? 1;
