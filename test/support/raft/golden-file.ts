import { Transcript } from './transcript.ts';

const SEPARATOR = '----';

/**
 * Runs the commands of a golden file and returns its expected content: each block of commands, then
 * `----`, then their output. Blank lines separate blocks; lines starting with `#` are comments.
 */
export function rewritten(text: string): string {
  const transcript = new Transcript();
  const blocks = text
    .split(/\n{2,}/)
    .map((block) => block.trim())
    .filter((block) => block !== '');
  return `${blocks.map((block) => rewrittenBlock(transcript, block)).join('\n\n')}\n`;
}

function rewrittenBlock(transcript: Transcript, block: string): string {
  const lines = block.split('\n');
  const end = lines.indexOf(SEPARATOR);
  const script = end === -1 ? lines : lines.slice(0, end);
  const commands = script.filter((command) => !command.startsWith('#'));
  if (commands.length === 0) return script.join('\n');
  const output = commands.flatMap((command) => transcript.run(command));
  return [...script, SEPARATOR, ...output].join('\n');
}
