import { describe, expect, it } from '@jest/globals';
import { existsSync, readFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { programFiles } from '../../../scripts/bundle-programs.ts';

const PROJECT = resolve(import.meta.dirname, '../../..');
const lines = (path: string): readonly string[] =>
  readFileSync(join(PROJECT, path), 'utf8')
    .split('\n')
    .filter((line) => line !== '' && !line.startsWith('#'));

const dockerfile = lines('deploy/Dockerfile');
const { version, bin } = JSON.parse(readFileSync(join(PROJECT, 'package.json'), 'utf8')) as {
  readonly version: string;
  readonly bin: Readonly<Record<string, string>>;
};

describe('the Dockerfile', () => {
  it('takes its base image only from the build argument, which can pin a digest', () => {
    const bases = dockerfile.filter((line) => line.startsWith('FROM '));
    expect(bases.length).toBe(2);
    for (const base of bases) expect(base).toMatch(/^FROM \$\{NODE_IMAGE\}( AS \w+)?$/);
  });

  it('runs as a non-root user and has the version of the package', () => {
    expect(dockerfile.filter((line) => line.startsWith('USER '))).toEqual(['USER 65532:65532']);
    expect(dockerfile).toContain(`ARG VERSION=${version}`);
  });

  it('copies only runtime files from the build stage', () => {
    const kept = dockerfile.flatMap(
      (line) => /^COPY --from=build \/app\/(\S+)/.exec(line)?.[1] ?? [],
    );
    expect(kept).toEqual(['package.json', 'node_modules', 'dist', 'deploy/entrypoint.mjs']);
  });

  it('has a build context with all required paths, each of which exists', () => {
    const [everything, ...others] = lines('.dockerignore');
    expect(everything).toBe('*');
    const paths = others.map((line) => line.replace(/^!/, ''));
    expect(paths.filter((path) => !existsSync(join(PROJECT, path)))).toEqual([]);
    const { include } = JSON.parse(readFileSync(join(PROJECT, 'tsconfig.build.json'), 'utf8')) as {
      readonly include: readonly string[];
    };
    const needed = [...include, 'scripts', 'deploy/entrypoint.mjs', 'package-lock.json', '.npmrc'];
    expect(paths).toEqual(expect.arrayContaining(needed));
    expect(paths).not.toContain('node_modules');
  });
});

it('the entry point and the package bins refer to programs that the build produces', () => {
  const text = readFileSync(join(PROJECT, 'deploy/entrypoint.mjs'), 'utf8');
  const programs = [...text.matchAll(/'\.\.\/(dist\/[^']+)'/g)].map(([, path]) => path);
  expect(programs).toEqual(programFiles());
  for (const path of programs) expect(Object.values(bin)).toContain(`./${String(path)}`);
});
