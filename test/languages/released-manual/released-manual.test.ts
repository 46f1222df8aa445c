// A program that follows the manual of the latest release keeps working. If a test fails, fix the
// code. Only a break from which users gain may become an exception.
import { describe, expect, it } from '@jest/globals';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { LATEST_RELEASE } from '../../support/releases/releases.ts';
import { requires } from '../../support/requires.ts';
import { Stage } from '../clients/stage.ts';
import { DECLARATIONS } from '../sample-programs.ts';
import { EXAMPLES, type Example } from './examples.ts';
import { OTHER_TESTS } from './fragments.ts';
import { BLOCKS, blockWith, releasedFile } from './manual.ts';

/**
 * What no longer works, with words of its upgrade step in the changelog. A key is the location of an
 * example, or an entry of `interfaceOf`.
 */
const EXCEPTIONS: ReadonlyMap<string, string> = new Map();

const PROGRAMS = ['atomic', 'atomic-server', 'atomic-operator', 'kubectl-atomic'];
const MANIFESTS = ['package.json', 'client/package.json', 'server/library/package.json'];

/** Lists the commands and flags of the programs, and the entry points of the packages. */
function interfaceOf(read: (path: string) => string): string[] {
  const commands = PROGRAMS.flatMap((program) =>
    read(join('docs/reference/generated', `${program}.md`))
      .split(/^(?=#+ (?:kubectl )?atomic )/m)
      .flatMap((section) => {
        const [, command = ''] = /^#+ (.*)/.exec(section) ?? [];
        const flags = [...section.matchAll(/(?<=^\| `(?:-\w, )?)--[\w-]+/gm)];
        // An alias is a command with the same flags.
        const aliases = [...section.matchAll(/(?<=^Other names:.*`)[\w-]+(?=`)/gm)].map(([alias]) =>
          command.replace(/\S+$/, alias),
        );
        return [command, ...aliases].flatMap((name) => [
          name,
          ...flags.map(([flag]) => `${name} ${flag}`),
        ]);
      }),
  );
  const entryPoints = MANIFESTS.flatMap((path) => {
    const { exports, bin = {} } = JSON.parse(read(path)) as { exports: object; bin?: object };
    return Object.keys({ ...exports, ...bin }).map((name) => `${path} ${name}`);
  });
  return [...commands, ...entryPoints];
}

async function expectToWork({ run, output }: Example): Promise<void> {
  await using stage = new Stage();
  const group = stage.group({ size: 1, resp: true });
  await group.start();
  const expected = typeof output === 'string' ? output : expect.stringMatching(output);
  expect(await run(group)).toEqual(expected);
}

describe(`the manual of ${LATEST_RELEASE.version}`, () => {
  const released = interfaceOf(releasedFile);

  for (const example of EXAMPLES) {
    const test = requires(...example.facilities);
    if (EXCEPTIONS.has(example.location))
      test(`fails at ${example.location}`, () => expect(expectToWork(example)).rejects.toThrow());
    else test(`works at ${example.location}`, () => expectToWork(example));
  }

  it('has no block of JavaScript, Go or Python that is left out', () => {
    const texts = [...Object.values(DECLARATIONS).flat(), ...OTHER_TESTS];
    const covered = [...EXAMPLES, ...texts.map(blockWith)].map(({ location }) => location);
    const programs = BLOCKS.filter(({ language }) => /^(js|ts|go|python)$/.test(language));
    expect(programs.filter(({ location }) => !covered.includes(location))).toEqual([]);
  });

  // This covers the commands that need Kubernetes, S3 or a damaged group.
  it('names no command, flag or entry point that is gone', () => {
    expect(released).toContain('atomic admin restore --restore-id');
    const current = new Set(interfaceOf((path) => readFileSync(path, 'utf8')));
    const gone = released.filter((name) => !current.has(name));
    expect(gone).toEqual(released.filter((name) => EXCEPTIONS.has(name)));
  });

  it('has an upgrade step in the changelog for each exception', () => {
    const [, entry] = readFileSync('CHANGELOG.md', 'utf8').split(/^## /m);
    const steps = entry?.split(/^### /m).find((text) => text.startsWith('Before you upgrade'));
    const known = [...released, ...EXAMPLES.map(({ location }) => location)];
    const unexplained = [...EXCEPTIONS].filter(
      ([name, step]) => !known.includes(name) || steps?.includes(step) !== true,
    );
    expect(unexplained).toEqual([]);
  });
});
