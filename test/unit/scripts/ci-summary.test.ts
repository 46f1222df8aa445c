import { afterAll, expect, it } from '@jest/globals';
import { spawnSync } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';

const folder = mkdtempSync(join(tmpdir(), 'atomicraft-summary-'));

afterAll(() => {
  rmSync(folder, { recursive: true });
});

function run(script: string, ...args: readonly string[]) {
  const env = { NODE_OPTIONS: '--experimental-vm-modules', JEST_RESULTS_FILE: 'report.json' };
  const options = { cwd: folder, env, encoding: 'utf8', timeout: 120_000 } as const;
  return spawnSync(process.execPath, [resolve(script), ...args], options);
}

it('summarizes a run of Jest with a failure on bigints and a suite that cannot be linked', () => {
  const files = {
    'bigint.test.mjs': "it('counts', () => expect(1n).toBe(2n));",
    'empty.mjs': '',
    'unlinked.test.mjs': "import { absent } from './empty.mjs';",
    'jest.config.json': JSON.stringify({
      transform: {},
      cacheDirectory: 'cache',
      reporters: [resolve('scripts/json-reporter.mjs')],
    }),
  };
  for (const [name, text] of Object.entries(files)) writeFileSync(join(folder, name), text);
  run('node_modules/jest/bin/jest.js', '--runInBand');

  const { status, stdout } = run('scripts/ci-summary.ts', 'report.json');
  expect(stdout).toMatch(/^failed: bigint\.test\.mjs: counts: .*Expected: 2n Received: 1n/m);
  expect(stdout).toMatch(/^failed: unlinked\.test\.mjs: .*absent/m);
  expect(stdout).toMatch(/^0 passed, 2 failed, 0 skipped$/m);
  expect(status).toBe(1);
});
