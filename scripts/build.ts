// Compiles the package to dist/ for publishing and for images; development runs the sources.
import { spawnSync } from 'node:child_process';
import { cpSync, globSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { bundleAllPrograms } from './bundle-programs.ts';

const OUTPUT = 'dist';
/** Files the compiled code reads at run time. */
const ASSETS = 'server/**/*.{css,html,js}';

rmSync(OUTPUT, { recursive: true, force: true });
const { status } = spawnSync('tsc', ['-p', 'tsconfig.build.json'], { stdio: 'inherit' });
for (const asset of globSync(ASSETS)) cpSync(asset, join(OUTPUT, asset));
if (status === 0) await bundleAllPrograms();
process.exitCode = status ?? 1;
