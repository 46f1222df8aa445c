import { expect, it } from '@jest/globals';
import { globSync, readFileSync } from 'node:fs';
import { resolve } from 'node:path';

const ROOT = resolve(import.meta.dirname, '../..');
const page = readFileSync(resolve(ROOT, 'ARCHITECTURE.md'), 'utf8');

it('ARCHITECTURE.md names only files and folders that exist', () => {
  const paths = page.match(/(?<=`)(client|common|operator|proto|server)\/[\w./-]+(?=`)/g) ?? [];
  const names = page.match(/(?<=`)[\w-]+\.ts(?=`)/g) ?? [];
  const patterns = [...paths, ...names.map((name) => `{operator,server}/**/${name}`)];
  expect(patterns).not.toEqual([]);
  expect(patterns.filter((pattern) => globSync(pattern, { cwd: ROOT }).length === 0)).toEqual([]);
});

it('ARCHITECTURE.md stays an introduction', () => {
  expect(page.split(/\s+/).length).toBeLessThanOrEqual(1_500);
});
