import { expect, it } from '@jest/globals';
import { build } from 'esbuild';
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

const { scripts, dependencies } = JSON.parse(readFileSync('package.json', 'utf8')) as Record<
  'scripts' | 'dependencies',
  Record<string, string>
>;
const COMMANDS = Object.entries(scripts).filter(([name]) => name !== 'prepare');

it('has every npm script that the code and the documents name', () => {
  const uses = FILES.flatMap((file) =>
    [...readFileSync(file, 'utf8').matchAll(USE)].map(([, script = '']) => ({ file, script })),
  );
  expect(uses.some(({ file }) => file.endsWith('.md'))).toBe(true);
  expect(uses).toContainEqual({ file: 'scripts/deploy/builder.ts', script: 'build' });
  expect(uses.filter(({ script }) => !Object.hasOwn(scripts, script))).toEqual([]);
});

// test/long/fresh-copy.test.ts runs the scripts as first commands.
it('starts every script with the installation', () => {
  const installs = /^node scripts\/install\.mjs (--omit=dev )?&& /;
  expect(COMMANDS.filter(([, command]) => !installs.test(command))).toEqual([]);
});

it.each(COMMANDS.filter(([, command]) => command.includes('--omit=dev')))(
  '%s imports no development package',
  async (_, command) => {
    const { metafile } = await build({
      entryPoints: command.match(/(operator|scripts|server)\/[\w/-]+\.ts/g) ?? [],
      bundle: true,
      platform: 'node',
      format: 'esm',
      packages: 'external',
      write: false,
      metafile: true,
    });
    const names = Object.values(metafile.outputs)
      .flatMap(({ imports }) => imports)
      .map(({ path }) => /^(@[^/]+\/)?[^/]+/.exec(path)?.[0] ?? path);
    expect(names).not.toEqual([]);
    expect(names.filter((name) => !name.startsWith('node:') && !(name in dependencies))).toEqual(
      [],
    );
  },
);
