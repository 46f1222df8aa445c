// Repository conventions that the linters do not check.
import { describe, expect, it } from '@jest/globals';
import { existsSync, globSync, readFileSync } from 'node:fs';
import { basename } from 'node:path';

const SOURCES_ONLY = { exclude: ['**/dist'] };
const CODE = globSync(
  '{client,common,operator,scripts,server,test}/**/*.{ts,mjs,js}',
  SOURCES_ONLY,
);
const TEXT = globSync(
  [
    '*.{md,json,js,cjs,mjs}',
    '{client,common,deploy,docs,helm,operator,scripts,server,test}/**/*.{ts,mjs,js,md,html,yaml}',
    'proto/**/*.{proto,yaml}',
  ],
  SOURCES_ONLY,
);
const CORE = globSync('server/raft/core/*.ts');
const GOLDEN = globSync('test/interaction/golden/*.txt');

const THIS_FILE = 'test/unit/tidy.test.ts';
const SKIP_FACILITY = 'test/support/requires.ts';

/** Returns the matching lines of `files` as `file:line text`. */
function linesMatching(files: readonly string[], pattern: RegExp): string[] {
  return files
    .filter((file) => file !== THIS_FILE)
    .flatMap((file) =>
      readFileSync(file, 'utf8')
        .split('\n')
        .flatMap((line, index) =>
          pattern.test(line) ? [`${file}:${index + 1} ${line.trim()}`] : [],
        ),
    );
}

describe('names', () => {
  it('rejects generic file names such as utils', () => {
    const dumpingGround = /^(utils?|helpers?|common|misc|types)\./;
    expect(CODE.filter((file) => dumpingGround.test(basename(file)))).toEqual([]);
  });

  it('requires kebab-case file names', () => {
    const kebab = /^[a-z0-9]+(-[a-z0-9]+)*(\.(test|config))?\.(ts|mjs|js)$/;
    expect(CODE.filter((file) => !kebab.test(basename(file)))).toEqual([]);
  });

  it('allows index.ts only for public entry points', () => {
    const entries = CODE.filter((file) => basename(file) === 'index.ts');
    const allowed = [
      'server/library/index.ts',
      'server/raft/index.ts',
      'server/raft/core/index.ts',
      'client/index.ts',
      'client/admin/index.ts',
    ];
    expect(entries.filter((file) => !allowed.includes(file))).toEqual([]);
  });
});

describe('text', () => {
  it('contains no to-do markers', () => {
    expect(linesMatching(TEXT, /\b(TODO|FIXME|XXX|HACK)\b/)).toEqual([]);
  });

  it('contains no indented heredoc, which a shell would not end when it is pasted', () => {
    const files = [...TEXT, ...globSync('helm/*/templates/NOTES.txt')];
    expect(linesMatching(files, /^ +(EOF|END|YAML)$/)).toEqual([]);
  });

  it('spells flags with hyphens in documents, help texts and messages', () => {
    // The generated references hold every help text. The operator's arguments keep their
    // underscores, because another spelling would restart every member.
    const files = TEXT.filter((file) => /\.md$|^(client|common|scripts|server)\//.test(file));
    const ownFlag = /(?<![\w-])--(?!(grpc_)?python_out)[a-z0-9-]+_[a-z*]/;
    expect(linesMatching([...files, ...globSync('examples/*/*.md')], ownFlag)).toEqual([]);
  });

  it('contains no machine-specific paths', () => {
    expect(linesMatching(TEXT, /(^|[\s'"`(])(\/work\/|\/root\/|(\.\.\/)+shared\/)/)).toEqual([]);
  });

  it('contains no skipped or focused tests, except through `requires`', () => {
    const tests = CODE.filter((file) => file.startsWith('test/') && file !== SKIP_FACILITY);
    const skips = /\b(it|test|describe)\.(only|skip|todo|failing)\b|\b([fx](it|describe)|xtest)\(/;
    expect(linesMatching(tests, skips)).toEqual([]);
  });

  it('has no test with a prerequisite in `npm test`', () => {
    const otherSuites = /^test\/(system|packages|languages|cluster|long)\//;
    const tests = CODE.filter((file) => file.endsWith('.test.ts') && !otherSuites.test(file));
    expect(linesMatching(tests, /\/requires\.ts'/)).toEqual([]);
  });
});

describe('the core', () => {
  it('cites the source of its rules in every file', () => {
    const source = /^\s*(\/\/|\/?\*).*(§|dissertation|braft|Raft paper)/m;
    expect(CORE.filter((file) => !source.test(readFileSync(file, 'utf8')))).toEqual([]);
  });
});

describe('golden transcripts', () => {
  it('contain a script and its expected output', () => {
    const transcript = /^(?!----$).+[^]*^----$[^]+/m;
    expect(GOLDEN.filter((file) => !transcript.test(readFileSync(file, 'utf8')))).toEqual([]);
  });

  it('have a test that reads them', () => {
    expect(GOLDEN.length === 0 || existsSync('test/interaction/interaction.test.ts')).toBe(true);
  });
});
