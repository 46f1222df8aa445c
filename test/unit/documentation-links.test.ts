import { expect, it } from '@jest/globals';
import { existsSync, globSync, readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';

const FOLDERS = '{client,common,deploy,docs,examples,helm,operator,proto,scripts,server,test}';
const SOURCES_ONLY = { exclude: ['**/dist/**', '**/node_modules/**'] };
const PAGES = globSync(['*.md', `${FOLDERS}/**/*.md`], SOURCES_ONLY);
const SOURCES = globSync(`${FOLDERS}/**/*.{ts,mjs,js,html,yaml,tpl,txt,proto,sh}`, SOURCES_ONLY);

const proseOf = (page: string): string =>
  readFileSync(page, 'utf8').replaceAll(/^ *```[^]*?^ *```$/gm, '');

/** Returns the anchors that GitHub gives to the headings of a page. */
function anchorsOf(page: string): string[] {
  return [...proseOf(page).matchAll(/^#+ (.*)$/gm)].map(([, heading = '']) =>
    heading
      .toLowerCase()
      .replaceAll(/[^\w -]/g, '')
      .replaceAll(' ', '-'),
  );
}

/** Returns the targets of a page's relative links, as `path` or `path#anchor` from the root. */
function linksOf(page: string): string[] {
  return [...proseOf(page).matchAll(/\]\((?!\w+:)([^)\s]+)\)/g)].map(([, link = '']) =>
    link.startsWith('#') ? page + link : join(dirname(page), link),
  );
}

function mentionsOf(file: string): string[] {
  return readFileSync(file, 'utf8').match(/(?<!\w\/)\bdocs\/[\w/-]+\.md(#[\w-]+)?/g) ?? [];
}

function isBroken(target: string): boolean {
  const [path = '', anchor] = target.split('#');
  return !existsSync(path) || (anchor !== undefined && !anchorsOf(path).includes(anchor));
}

it.each([
  ['relative link in a Markdown file', PAGES, linksOf],
  ['page that a message, an alert or a comment names', [...SOURCES, ...PAGES], mentionsOf],
])('every %s exists, with its anchor', (_, files, targetsOf) => {
  const references = files.flatMap((file) => targetsOf(file).map((target) => ({ file, target })));
  expect(references).not.toEqual([]);
  expect(references.filter(({ target }) => isBroken(target))).toEqual([]);
});

it('the index links to every page or to its folder', () => {
  const index = 'docs/README.md';
  const listed = [index, ...linksOf(index)];
  const unlisted = globSync('docs/**/*.md').filter(
    (page) => !listed.includes(page) && !listed.includes(dirname(page)),
  );
  expect(unlisted).toEqual([]);
});
