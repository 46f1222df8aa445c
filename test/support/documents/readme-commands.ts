import { globSync, readFileSync } from 'node:fs';
import { resolve } from 'node:path';
import { run, type CommandOptions } from '../../../scripts/local-kubernetes/command.ts';

const PROJECT = resolve(import.meta.dirname, '../../..');

/** The pages of the manual, and the READMEs of the packages, charts and examples. */
export const PAGES: readonly string[] = globSync(
  ['README.md', 'docs/**/*.md', '{client,examples,helm,server}/**/README.md'],
  { cwd: PROJECT, exclude: ['**/node_modules', '**/dist', '**/.venv', '**/generated'] },
).sort();

export function blocksOf(page: string): string[] {
  const markdown = readFileSync(resolve(PROJECT, page), 'utf8');
  return [...markdown.matchAll(/^( *)```\w+\n([^]*?)^\1```$/gm)].map(([, indent = '', body = '']) =>
    body.replaceAll(new RegExp(`^${indent}`, 'gm'), ''),
  );
}

/**
 * Returns the code block that contains `text`, on whichever page it stands.
 *
 * @param onlyPage - limits the search, for a test of that page itself.
 * @throws if no block or several blocks contain the text.
 */
export function codeBlock(text: string, onlyPage?: string): string {
  const matches = (onlyPage === undefined ? PAGES : [onlyPage]).flatMap((page) =>
    blocksOf(page)
      .filter((body) => body.includes(text))
      .map((body) => ({ page, body })),
  );
  const [match, ...others] = matches;
  if (match === undefined) {
    throw new Error(`no code block of ${onlyPage ?? 'any page'} contains "${text}"`);
  }
  if (others.length > 0) {
    const pages = matches.map(({ page }) => page).join(', ');
    throw new Error(`several code blocks contain "${text}", in ${pages}; quote more of the block`);
  }
  return match.body;
}

/** Returns the code block of the README that contains `text`. */
export function readmeBlock(text: string): string {
  return codeBlock(text, 'README.md');
}

/**
 * Returns the commands of a console block of the README. Each has a pattern for the lines that the
 * README shows of its output, in which `...` stands for any text.
 */
export function readmeSteps(text: string): { readonly command: string; readonly output: RegExp }[] {
  const [, ...steps] = readmeBlock(text).split(/^\$ /m);
  return steps.map((step) => {
    const [command = '', ...lines] = step.trimEnd().split('\n');
    return { command, output: new RegExp(lines.map(patternOf).join('[^]*'), 'm') };
  });
}

/** Returns the pattern of one line of a listing. */
export function patternOf(line: string): string {
  const literals = line.split('...').map((part) => part.replaceAll(/[^\w ]/g, '\\$&'));
  return `^${literals.join('.*').replaceAll(/ +/g, ' +')}$`;
}

/** Runs commands in the project's root until one fails, and resolves with their output. */
export function shell(commands: string, env: CommandOptions['env'] = {}): Promise<string> {
  return run('bash', ['-ec', commands], { cwd: PROJECT, env });
}
