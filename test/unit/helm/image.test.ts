import { describe, expect, it } from '@jest/globals';
import { readFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { programFiles } from '../../../scripts/bundle-programs.ts';
import { IMAGE_FILES_FOLDER } from '../../../scripts/image-files.ts';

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

/** Returns the lines of a stage after its FROM. */
function stage(name: string): readonly string[] {
  const stages = dockerfile.join('\n').split(/\n(?=FROM )/);
  return (
    stages
      .find((text) => text.includes(` AS ${name}\n`))
      ?.split('\n')
      .slice(1) ?? []
  );
}

describe('the Dockerfile', () => {
  it('takes its base image only from the build argument, which can pin a digest', () => {
    const bases = dockerfile.filter((line) => line.startsWith('FROM '));
    expect(bases).toEqual([
      'FROM ${NODE_IMAGE} AS runtime',
      'FROM runtime AS prebuilt',
      'FROM --platform=$BUILDPLATFORM ${NODE_IMAGE} AS build',
      'FROM runtime AS from-source',
    ]);
  });

  it('pins the Node version of the tests', () => {
    const [node = ''] = lines('.nvmrc');
    const pinned = new RegExp(`^ARG NODE_IMAGE=\\S+:${node}-\\S+$`);
    expect(dockerfile).toContainEqual(expect.stringMatching(pinned));
  });

  it('runs as a non-root user and has the version of the package', () => {
    expect(dockerfile.filter((line) => line.startsWith('USER '))).toEqual(['USER 65532:65532']);
    expect(dockerfile).toContain(`ARG VERSION=${version}`);
  });

  it('sets the environment that the image of the test cluster has', () => {
    expect(dockerfile.filter((line) => line.startsWith('ENV '))).toEqual([
      'ENV NODE_ENV=production',
    ]);
  });

  it('runs commands only in the build stage, so other platforms need no emulator', () => {
    const isCommand = (line: string): boolean => line.startsWith('RUN ');
    expect(dockerfile.filter(isCommand)).toEqual(stage('build').filter(isCommand));
  });

  it('copies only the image files, in both targets', () => {
    expect(stage('runtime').filter((line) => /^(COPY|ADD) /.test(line))).toEqual([]);
    expect(stage('prebuilt')).toEqual([
      `COPY ${IMAGE_FILES_FOLDER}/programs/ /`,
      `COPY --chown=65532:0 ${IMAGE_FILES_FOLDER}/writable/ /`,
    ]);
    const copies = stage('from-source').map((line) =>
      line.replaceAll(/--from=build |\/src\//g, ''),
    );
    expect(copies).toEqual(stage('prebuilt'));
  });

  it('runs none of our code in the job that signs a release', () => {
    const builds = lines('.github/workflows/release.yaml').filter((line) =>
      /docker (buildx )?build /.test(line),
    );
    expect(builds).toEqual([expect.stringContaining(' --target prebuilt ')]);
  });
});

it('the entry point and the package bins refer to programs that the build produces', () => {
  const text = readFileSync(join(PROJECT, 'deploy/entrypoint.mjs'), 'utf8');
  const programs = [...text.matchAll(/'\.\.\/(dist\/[^']+)'/g)].map(([, path]) => path);
  expect(programs).toEqual(programFiles());
  for (const path of programs) expect(Object.values(bin)).toContain(`./${String(path)}`);
});
