import { expect, it } from '@jest/globals';
import { globSync, readFileSync } from 'node:fs';

const FILES = globSync(
  [
    '*.md',
    '.ci/run',
    '.github/workflows/*',
    'deploy/Dockerfile',
    '{client,common,deploy,docs,examples,helm,operator,scripts,server,test}/**/*.{ts,mjs,js,sh,md,txt,yaml}',
  ],
  // The changelog and the fixtures also describe earlier releases.
  { exclude: ['**/dist', '**/node_modules', 'CHANGELOG.md', 'test/fixtures'] },
);

/** A script's name in a command line, in a list of arguments, or after the deploy script's prefix. */
const USE = /(?:npm[\s',[]+run|npmRun\(\)\})[\s',]+(?:-[\w-]+[\s',]+)*([a-z]+(?:[:-][a-z]+)*)/g;

it('has every npm script that the code and the documents name', () => {
  const { scripts } = JSON.parse(readFileSync('package.json', 'utf8')) as { scripts: object };
  const uses = FILES.flatMap((file) =>
    [...readFileSync(file, 'utf8').matchAll(USE)].map(([, script = '']) => ({ file, script })),
  );
  expect(uses.some(({ file }) => file.endsWith('.md'))).toBe(true);
  expect(uses).toContainEqual({ file: 'scripts/deploy/builder.ts', script: 'build' });
  expect(uses.filter(({ script }) => !Object.hasOwn(scripts, script))).toEqual([]);
});
