// Compiles the package to dist/ for publishing and for images; development runs the sources.
import { spawnSync } from 'node:child_process';
import { rmSync } from 'node:fs';
import { bundleAllPrograms } from './bundle-programs.ts';

const OUTPUT = 'dist';

rmSync(OUTPUT, { recursive: true, force: true });
const { status } = spawnSync('tsc', ['-p', 'tsconfig.build.json'], { stdio: 'inherit' });
if (status === 0) await bundleAllPrograms();
process.exitCode = status ?? 1;
