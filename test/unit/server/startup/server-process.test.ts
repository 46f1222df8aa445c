import { expect, it } from '@jest/globals';
import { execFileSync } from 'node:child_process';
import { programFile } from '../../../support/processes/programs.ts';

const LATE_BUFFER = `
  import { createHash } from 'node:crypto';
  process.on('exit', () => {
    process.stdout.write('started');
    createHash('sha256').digest();
  });
`;

it('keeps the optimized code when Node.js first creates a Buffer in C++', () => {
  const preload = `--import=data:text/javascript,${encodeURIComponent(LATE_BUFFER)}`;
  const args = ['--trace-protector-invalidation', preload, programFile('server/main.ts'), '-V'];
  expect(execFileSync(process.execPath, args, { encoding: 'utf8' })).toMatch(/started$/);
});
