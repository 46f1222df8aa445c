// Regenerates generated code, applies the linter's automatic fixes and formats all files.
import { spawnSync } from 'node:child_process';
import { regenerate } from './generated-code.ts';

await regenerate();
const steps: [program: string, ...args: string[]][] = [['oxlint', '--fix'], ['oxfmt']];
const failed = steps.filter(([program, ...args]) => {
  return spawnSync(program, args, { stdio: 'inherit' }).status !== 0;
});
process.exitCode = failed.length === 0 ? 0 : 1;
