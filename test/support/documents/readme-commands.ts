import { readFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { run, type CommandOptions } from '../../../scripts/local-kubernetes/command.ts';

const PROJECT = resolve(import.meta.dirname, '../../..');

/** Returns the first code block of a Markdown file that contains `text`. */
export function codeBlock(page: string, text: string): string {
  const markdown = readFileSync(join(PROJECT, page), 'utf8');
  const blocks = [...markdown.matchAll(/^( *)```\w+\n([^]*?)^\1```$/gm)].map(
    ([, indent = '', body = '']) => body.replaceAll(new RegExp(`^${indent}`, 'gm'), ''),
  );
  const block = blocks.find((body) => body.includes(text));
  if (block === undefined) throw new Error(`no code block of ${page} contains "${text}"`);
  return block;
}

/** Returns the first code block of the README that contains `text`. */
export function readmeBlock(text: string): string {
  return codeBlock('README.md', text);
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
