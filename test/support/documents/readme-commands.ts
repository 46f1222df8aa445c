import { readFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { run, type CommandOptions } from '../../../scripts/local-kubernetes/command.ts';

const PROJECT = resolve(import.meta.dirname, '../../..');

/** Returns the first code block of the README that contains `text`. */
export function readmeBlock(text: string): string {
  const readme = readFileSync(join(PROJECT, 'README.md'), 'utf8');
  const blocks = [...readme.matchAll(/^```\w+\n([^]*?)^```$/gm)].map(([, body = '']) => body);
  const block = blocks.find((body) => body.includes(text));
  if (block === undefined) throw new Error(`no code block of the README contains "${text}"`);
  return block;
}

/** Returns the README's commands that count and scale, and the output that it shows for them. */
export function countAndScale(): { readonly commands: string; readonly output: string } {
  const lines = readmeBlock('$ kubectl scale').split('\n');
  const commands = lines.filter((line) => line.startsWith('$ ')).map((line) => line.slice(2));
  const output = lines.filter((line) => !line.startsWith('$ '));
  return { commands: commands.join('\n'), output: output.join('\n') };
}

/** Runs commands in the project's root until one fails, and resolves with their output. */
export function shell(commands: string, env: CommandOptions['env'] = {}): Promise<string> {
  return run('bash', ['-ec', commands], { cwd: PROJECT, env });
}
