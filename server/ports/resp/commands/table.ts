import type { Request } from '../protocol/request-parser.ts';
import { arityError } from './arguments.ts';
import type { Command } from './command.ts';
import { EXPIRE_COMMANDS } from './expire.ts';
import { HANDSHAKE_COMMANDS } from './handshake.ts';
import { INCREMENT_COMMANDS } from './increment.ts';
import { INCREX_COMMANDS } from './increx.ts';
import { KEY_COMMANDS } from './keys.ts';
import { SCAN_COMMANDS } from './scan.ts';
import { SERVER_COMMANDS } from './server.ts';
import { SET_COMMANDS } from './set.ts';
import { unknownSubcommandError, unsupportedError } from './unsupported.ts';

/** All commands except those that the interpreter handles itself, such as MULTI. */
export const COMMANDS: ReadonlyMap<string, Command> = new Map(
  Object.entries({
    ...INCREMENT_COMMANDS,
    ...INCREX_COMMANDS,
    ...SET_COMMANDS,
    ...KEY_COMMANDS,
    ...EXPIRE_COMMANDS,
    ...SCAN_COMMANDS,
    ...HANDSHAKE_COMMANDS,
    ...SERVER_COMMANDS,
  }),
);

/**
 * Returns the command of a request, whose lowercase name is `name`.
 *
 * @throws CommandError if there is none, or if the number of arguments is wrong.
 */
export function findCommand(name: string, request: Request): Command {
  if (name === 'client') return findSubcommand(name, request);
  const command = name.includes('|') ? undefined : COMMANDS.get(name);
  if (command === undefined) throw unsupportedError(request);
  return checkArity(name, command, request);
}

function findSubcommand(parent: string, request: Request): Command {
  const [, subcommand] = request;
  if (subcommand === undefined) throw arityError(parent);
  const name = `${parent}|${subcommand.toLowerCase()}`;
  const command = COMMANDS.get(name);
  if (command === undefined) throw unknownSubcommandError(subcommand);
  return checkArity(name, command, request);
}

function checkArity(name: string, command: Command, { length }: Request): Command {
  const { arity } = command;
  if (arity < 0 ? length < -arity : length !== arity) throw arityError(name);
  return command;
}
