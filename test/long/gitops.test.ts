import { expect } from '@jest/globals';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { gitopsHealth, run } from '../languages/programs.ts';
import { healthSamples, type Health } from '../support/operator/health-samples.ts';
import { requires } from '../support/requires.ts';

requires('go')("kstatus and Argo CD's Lua engine report each state of each kind", async () => {
  using resources = new DisposableStack();
  const folder = resources.adopt(mkdtempSync(join(tmpdir(), 'gitops-')), (path) => {
    rmSync(path, { recursive: true, force: true });
  });
  const samples = await healthSamples();
  const file = join(folder, 'samples.json');
  writeFileSync(file, JSON.stringify(samples));
  const { stdout } = await run(await gitopsHealth(), [file]);
  const results = JSON.parse(stdout) as readonly Health[];
  expect(samples.map(({ name }, at) => [name, results[at]])).toEqual(
    samples.map(({ name, expected }) => [name, expected]),
  );
});
