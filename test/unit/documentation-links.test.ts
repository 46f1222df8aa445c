import { afterEach, beforeEach, describe, expect, it } from '@jest/globals';
import { globSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { brokenLinks } from '../../scripts/docs/links.ts';
import { sidebar } from '../../scripts/docs/navigation.ts';

it('every link, and every page that a message, an alert or a comment names, exists', () => {
  expect(brokenLinks('.')).toEqual([]);
});

it('every page, or its folder, is the first link of an item in docs/README.md', () => {
  const navigation = JSON.stringify(sidebar());
  const pages = globSync('docs/*/**/*.md');
  expect(pages.filter((page) => !navigation.includes(`"/${page}"`))).toEqual([]);
});

describe('the link check', () => {
  // Written in parts, because the check also reads this file.
  const page = join('docs', 'page.md');
  let root: string;

  function write(file: string, text: string): void {
    mkdirSync(join(root, dirname(file)), { recursive: true });
    writeFileSync(join(root, file), text);
  }

  beforeEach(() => {
    root = mkdtempSync(join(tmpdir(), 'links-'));
    write(page, '# 1. Use `add_peer`\n## Limits\n## Limits\n```sh\n# comment [a](b)\n```\n');
  });
  afterEach(() => rmSync(root, { recursive: true }));

  it("accepts GitHub's anchors", () => {
    write('README.md', `[a](${page}#1-use-add_peer) [b](${page}#limits-1) [c](docs/)`);
    expect(brokenLinks(root)).toEqual([]);
  });

  it.each([
    '[a](missing.md)',
    '[a](missing.md "Title")',
    "[a](missing.md 'Title')",
    '[a]( missing.md )',
    '[a](<missing.md>)',
    '[a]: missing.md',
    '  [a]:  missing.md',
    '[a][undefined]',
    '<a href="missing.md">a</a>',
    '<img src="missing.svg">',
    '~~~\n# comment\n~~~\n[a](#comment)',
    '![a](missing.svg)',
    '[a](#missing)',
    '[a](docs#missing)',
    `[a](${page}#comment)`,
  ])('reports %s', (link) => {
    write('README.md', link);
    expect(brokenLinks(root)).toHaveLength(1);
  });

  it('finds a download of the site in its public folder', () => {
    write('public/raw/a.ts', '');
    write('README.md', '<a href="raw/a.ts">a</a> <a href="raw/b.ts">b</a>');
    expect(brokenLinks(root)).toEqual(['README.md: raw/b.ts']);
  });

  it.each([
    'helm/chart/alerts.yaml',
    'helm/chart/templates/NOTES.txt',
    'helm/chart/dashboards/cluster.json',
    'deploy/crd.yaml',
    'server/errors.ts',
    '.github/workflows/ci.yml',
  ])('reports a missing anchor in %s', (file) => {
    write(file, `See ${page}#limits and ${page}#missing.`);
    expect(brokenLinks(root)).toEqual([`${file}: ${page}#missing`]);
  });

  it.each([
    `'${join('client', 'README.md')}'`,
    `'${page}' +\n  '#missing'`,
    `'${page}#limits' + '-missing'`,
    `'${dirname(page)}/' + 'missing.md'`,
    `${page}#\${anchor}`,
    `${page}#{{ .anchor }}`,
    `${dirname(page)}/\${name}.md`,
  ])('reports the message %s', (message) => {
    write('server/errors.ts', message);
    expect(brokenLinks(root)).toHaveLength(1);
  });
});
