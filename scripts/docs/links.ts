// Finds the links of the documentation and checks them. Paths are relative to the repository's root.
import { existsSync, globSync, readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';

const FOLDERS =
  '{.github,client,common,deploy,docs,examples,helm,operator,proto,scripts,server,test}';
const SOURCES = `${FOLDERS}/**/{Dockerfile,*.{go,html,java,js,json,mjs,proto,py,sh,tpl,ts,txt,yaml,yml}}`;
/** The fixtures of a release name the pages of that release. */
const EXCLUDED = ['**/dist', '**/node_modules', 'test/fixtures'];

const CODE_BLOCK = /^ *(`{3,}|~{3,})[^]*?^ *\1$/gm;
/** The target of a relative link, inline or in a definition. */
export const LINK = /(?<=\]\( *)(?!\w+:)[^)\s]+(?= *\)| +["'])|(?<=^ *\[[^\]^]+\]: +)(?!\w+:)\S+/gm;
const HTML_LINK = /(?<=<(?:a|img) [^>]*(?:href|src)=")(?!\w+:)[^"]+/g;
/** The label of a link such as `[text][label]`. */
const LABEL = /(?<=\])\[[^[\]]+\]/g;
const CODE_SPAN = /`[^`\n]+`/g;
/** The path of a page in plain text, such as an error message. */
const MENTION = /(?<!\w\/)\b(docs\/[\w/-]+|ARCHITECTURE|CONTRIBUTING|SECURITY)\.md(#[\w-]+)?/g;
const README_MENTION =
  /(?<![\w/-])(client|examples|helm|server|test)\/[\w/-]*README\.md(#[\w-]+)?/g;
/** A path or anchor with a variable cannot be checked, so it counts as broken. */
const TEMPLATE = /\bdocs\/[\w/-]*(\$\{[^}]*\}[\w/-]*\.md|\.md#[${%]\S*)/g;
/** The place where two string literals are joined. */
const CONCATENATION = /['"`]\s*\+\s*['"`]/g;

/** Returns the anchor that GitHub gives to the text of a heading. */
export function anchorOf(heading: string): string {
  return heading
    .toLowerCase()
    .replaceAll(/[^\p{L}\w -]/gu, '')
    .replaceAll(' ', '-');
}

/** Returns the anchors of a page. As on GitHub, repeated headings are numbered. */
export function anchorsOf(markdown: string): string[] {
  const headings = proseOf(markdown).match(/(?<=^#+ ).*/gm) ?? [];
  const names = headings.map((heading) => anchorOf(heading.replaceAll(LINK, '')));
  const numbered = names.map((name, at) => {
    const earlier = names.slice(0, at).filter((other) => other === name).length;
    return earlier === 0 ? name : `${name}-${earlier}`;
  });
  return [...numbered, ...(markdown.match(/(?<=<a id=")[^"]+/g) ?? [])];
}

function proseOf(markdown: string): string {
  return markdown.replaceAll(CODE_BLOCK, '');
}

/** Replaces the matches of `pattern` that are outside code blocks. */
export function replaceInProse(
  markdown: string,
  pattern: RegExp,
  replace: (match: string) => string,
): string {
  const blockOrMatch = new RegExp(`${CODE_BLOCK.source}|${pattern.source}`, 'gm');
  return markdown.replaceAll(blockOrMatch, (match, fence: string | undefined) =>
    fence === undefined ? replace(match) : match,
  );
}

/** Resolves a link on `page` to `path` or `path#anchor`. */
export function targetOf(page: string, link: string): string {
  return link.startsWith('#') ? page + link : join(dirname(page), link).replace(/\/$/, '');
}

/** Returns the resolved targets of the relative links in `markdown`, which is on `page`. */
export function linksOf(page: string, markdown: string): string[] {
  return matchesOf(proseOf(markdown), [LINK, HTML_LINK]).map((link) => targetOf(page, link));
}

function matchesOf(text: string, patterns: readonly RegExp[]): string[] {
  return patterns.flatMap((pattern) => text.match(pattern) ?? []);
}

function undefinedLabelsOf(markdown: string): string[] {
  const prose = proseOf(markdown).replaceAll(CODE_SPAN, '').toLowerCase();
  return matchesOf(prose, [LABEL]).filter((label) => !prose.includes(`${label}: `));
}

/**
 * Returns `FILE: TARGET` for each missing file or anchor that a page below `root` links to, or that
 * a message, an alert or a comment names. The site serves the files in `public` from its root.
 */
export function brokenLinks(root: string): string[] {
  const read = (file: string): string => readFileSync(join(root, file), 'utf8');
  const isBroken = (target: string): boolean => {
    const [path = '', anchor] = target.split('#');
    if (!existsSync(join(root, path))) return !existsSync(join(root, 'public', path));
    if (anchor === undefined) return false;
    return !path.endsWith('.md') || !anchorsOf(read(path)).includes(anchor);
  };
  const files = globSync(['*.md', `${FOLDERS}/**/*.md`, SOURCES], { cwd: root, exclude: EXCLUDED });
  return files.flatMap((file) => {
    const text = read(file);
    const targets = file.endsWith('.md')
      ? [...linksOf(file, text), ...undefinedLabelsOf(text), ...matchesOf(text, [MENTION])]
      : matchesOf(text.replaceAll(CONCATENATION, ''), [MENTION, README_MENTION, TEMPLATE]);
    return [...new Set(targets)].filter(isBroken).map((target) => `${file}: ${target}`);
  });
}
