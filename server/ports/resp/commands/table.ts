import { permits, type Grant } from '../../access/identity.ts';
import { arityError, type CommandError } from '../protocol/errors.ts';
import type { Request } from '../protocol/request.ts';
import { commandInfoCommands, type CommandTraits } from './command-info.ts';
import { hasArity, type Command, type DataCommand } from './command.ts';
import { DECIMAL_COMMANDS } from './decimal.ts';
import { DESCRIBE_COMMANDS } from './describe.ts';
import { EXPIRE_COMMANDS } from './expire.ts';
import { HANDSHAKE_COMMANDS } from './handshake.ts';
import { HASH_COMMANDS } from './hashes.ts';
import { INCREMENT_COMMANDS } from './increment.ts';
import { INCREX_COMMANDS } from './increx.ts';
import { KEY_COMMANDS } from './keys.ts';
import { LOCK_COMMANDS } from './locks.ts';
import { RENAME_COMMANDS } from './rename.ts';
import { RESERVATION_COMMANDS } from './reservations.ts';
import { THROTTLE_COMMANDS } from './throttle.ts';
import { SCAN_COMMANDS } from './scan.ts';
import { SCRIPT_COMMANDS } from './scripts.ts';
import { SERVER_COMMANDS, STATELESS_COMMANDS } from './server.ts';
import { SET_COMMANDS } from './set.ts';
import { isKnownUnsupported, unknownSubcommandError, unsupportedError } from './unsupported.ts';
import { WATCH_COMMANDS } from './watch.ts';

/** The commands that need no connection, which the leader can therefore execute. */
export const DATA_COMMANDS: ReadonlyMap<string, DataCommand> = new Map(
  Object.entries({
    ...INCREMENT_COMMANDS,
    ...DECIMAL_COMMANDS,
    ...INCREX_COMMANDS,
    ...THROTTLE_COMMANDS,
    ...RESERVATION_COMMANDS,
    ...LOCK_COMMANDS,
    ...SET_COMMANDS,
    ...HASH_COMMANDS,
    ...KEY_COMMANDS,
    ...RENAME_COMMANDS,
    ...EXPIRE_COMMANDS,
    ...SCAN_COMMANDS,
    ...DESCRIBE_COMMANDS,
    ...SCRIPT_COMMANDS,
    ...WATCH_COMMANDS,
    ...STATELESS_COMMANDS,
  }),
);

/** All commands except those that the interpreter handles itself, such as MULTI. */
export const COMMANDS: ReadonlyMap<string, Command> = new Map([
  ...DATA_COMMANDS,
  ...Object.entries({
    ...HANDSHAKE_COMMANDS,
    ...SERVER_COMMANDS,
    ...commandInfoCommands(() => DESCRIBED),
  }),
]);

/** The commands that have subcommands. */
const PARENTS: ReadonlySet<string> = new Set(['client', 'command', 'memory', 'script']);

const DESCRIBED: ReadonlyMap<string, CommandTraits> = new Map<string, CommandTraits>([
  ...[...PARENTS].map((name) => [name, { arity: -2 }] as const),
  ...['multi', 'exec', 'discard', 'reset'].map((name) => [name, { arity: 1 }] as const),
  ['quit', { arity: -1 }],
  ...COMMANDS,
]);

/** Returns the key of a request in `COMMANDS`, given the lowercase name of its command. */
export function fullNameOf(name: string, request: Request): string {
  if (name.includes('|')) return '';
  return PARENTS.has(name) && request.length > 1 ? `${name}|${request.word(1)}` : name;
}

/** Returns a function that finds the command of a request, given its lowercase name. */
function finderIn<Found>(commands: ReadonlyMap<string, Found>) {
  const plain = new Map(
    [...commands].filter(([name]) => !name.includes('|') && !PARENTS.has(name)),
  );
  return (name: string, request: Request): Found | undefined =>
    plain.get(name) ?? commands.get(fullNameOf(name, request));
}

const commandOf = finderIn(COMMANDS);
export const dataCommandOf = finderIn(DATA_COMMANDS);

/** Returns why a caller may not send a request, in Valkey's words, if it may not. */
export function checkPermission(
  caller: Omit<Grant, 'keyspace'>,
  command: Pick<Command, 'access' | 'changesKeyspace'>,
  request: Request,
): string | undefined {
  const isWrite = command.access === 'write' || command.changesKeyspace === true;
  if (permits(caller, isWrite ? 'write' : 'read')) return undefined;
  const name = fullNameOf(request.word(0), request);
  return `User ${caller.user} has no permissions to run the '${name}' command`;
}

/** Whether a connection can use a command with this lowercase name. */
function isSupported(name: string): boolean {
  return !name.includes('|') && DESCRIBED.has(name);
}

/** Returns a lowercase name if Redis has such a command, and otherwise `other`. */
export function labelOf(name: string): string {
  return isSupported(name) || isKnownUnsupported(name) ? name : 'other';
}

/**
 * Returns the command of a request, whose lowercase name is `name`.
 *
 * @throws CommandError if there is none, or if the number of arguments is wrong.
 */
export function findCommand(name: string, request: Request): Command {
  const command = commandOf(name, request);
  if (command !== undefined && hasArity(command, request)) return command;
  throw checkKnown(name, request) ?? arityError(fullNameOf(name, request));
}

/** Returns an error if this server lacks the command or the subcommand of a request. */
export function checkKnown(name: string, request: Request): CommandError | undefined {
  if (DESCRIBED.has(fullNameOf(name, request))) return undefined;
  return PARENTS.has(name) ? unknownSubcommandError(request) : unsupportedError(request);
}
