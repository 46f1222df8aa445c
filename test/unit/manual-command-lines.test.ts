// Every command line of our programs in the manual parses, also those that need Kubernetes to run.
import { expect, it } from '@jest/globals';
import type { Command } from 'commander';
import { createProgram } from '../../operator/plugin/command-line.ts';
import { programOf } from '../../server/cli/command-line.ts';
import { argumentsOf } from '../../server/cli/commands/arguments.ts';
import { readCommandLine, validateFlags } from '../../server/config/command-line.ts';
import { SERVER_PROGRAM } from '../../server/config/server-options.ts';
import { blocksOf, PAGES } from '../support/documents/readme-commands.ts';

const WORD = /(?:'[^'\n]*'|"[^"\n]*"|[^\s'"|;&<>()#])+/g;
const COMMAND = new RegExp(
  `(?<=^|[ ("]|bin/)(kubectl atomic|atomic-server|atomic)(?: --(?= ))?((?: +${WORD.source})+)`,
  'gm',
);

/** Stands in for terminals and connections, which only a running command uses. */
const UNUSED = {} as never;

// Pods, containers and the guides' earlier steps set it.
process.env['ATOMIC_CONF'] = 'host:8100';

/** Joins continued lines, and fills in what a block leaves to the reader or to variables. */
function completed(block: string): string {
  return block
    .replaceAll('\\\n', '')
    .replaceAll(/\b(NEW_PEERS|PEER|SURVIVORS?)\b|\$(CONF|peer)\b|\$pod\S+/g, 'host:8100')
    .replace('$ATOMIC_TLS_PATH', '/tls')
    .replace('"$value"', '1')
    .replace('atomic-server ...', 'atomic-server')
    .replace('ATOMIC_TO; atomic copy', '$& --from=redis://old --to=redis://new');
}

function withoutActions(command: Command): Command {
  if (command.commands.length === 0) command.action(() => undefined);
  for (const child of command.commands) withoutActions(child);
  return command;
}

/** @throws if the program would refuse these arguments before it acts. */
function parse(program: string, line: string): void {
  const words = (line.match(WORD) ?? []).map((word) => word.replaceAll(/(['"])(.*?)\1/g, '$2'));
  if (program === 'atomic-server') {
    const read = readCommandLine({ ...SERVER_PROGRAM, version: '' }, words);
    if (read.type === 'flags') validateFlags(SERVER_PROGRAM.schema, read.given, String);
    return;
  }
  const argv = program === 'atomic' ? argumentsOf(words) : words;
  const command = program === 'atomic' ? programOf(UNUSED, argv) : createProgram(UNUSED);
  // Help would end the parsing, and print.
  withoutActions(command).parse(
    argv.filter((word) => word !== '--help'),
    { from: 'user' },
  );
}

const LINES = PAGES.flatMap((page) =>
  blocksOf(page)
    .flatMap((block) => [...completed(block).matchAll(COMMAND)])
    .map(([, program = '', line = '']) => ({ page, program, line })),
);

it.each(LINES)('$page: $program$line', ({ program, line }) => {
  expect(() => {
    parse(program, line);
  }).not.toThrow();
});

it.each([
  ['atomic', 'add seats --max many', 'whole number'],
  ['atomic', 'admin add_member', 'unknown command'],
  ['atomic-server', '--tls-mode=maybe', 'tlsMode'],
  ['kubectl atomic', 'transfer-leader counters', '--to'],
])('notices the mistake in %s %s', (program, line, message) => {
  expect(LINES.map((found) => found.program)).toContain(program);
  expect(() => {
    parse(program, line);
  }).toThrow(message);
});
