// COMMAND, by which clients and exporters find the arity and the key positions of commands.
import { CommandError, syntaxError } from '../protocol/errors.ts';
import {
  array,
  bulk,
  bulks,
  integer,
  map,
  nil,
  simple,
  type Protocol,
  type Reply,
} from '../protocol/reply.ts';
import { requestOf } from '../protocol/request-parser.ts';
import { hasArity, keyPositions, type Command, type Commands } from './command.ts';
import { FIRST_KEY_AT, keysEndOf } from './scripts.ts';
import { unsupportedOptionError } from './unsupported.ts';

/** What COMMAND reports of a command. */
export type CommandTraits = Omit<Command, 'decode'>;

/** Returns the COMMAND commands. `described` has all commands, and a subcommand under its parent. */
export function commandInfoCommands(described: () => ReadonlyMap<string, CommandTraits>): Commands {
  const names = (): string[] => [...described().keys()];
  const parents = (): string[] => names().filter((name) => !name.includes('|'));
  // One request can name a command thousands of times.
  let descriptions: ReadonlyMap<string, Reply> | undefined;
  const infoOf = (selected: readonly string[], protocol: Protocol): Reply => {
    const all = (descriptions ??= describeAll(described()));
    return array(selected.map((name) => all.get(name.toLowerCase()) ?? nil(protocol)));
  };
  return {
    command: { arity: -1, decode: (_request, { protocol }) => infoOf(parents(), protocol) },
    'command|count': { arity: 2, decode: () => integer(parents().length) },
    'command|list': {
      arity: -2,
      decode: (request) => {
        if (request.length === 2) return bulks(names());
        if (request.word(2) !== 'filterby') throw syntaxError();
        throw unsupportedOptionError('filterby', 'use COMMAND INFO, or filter the whole list');
      },
    },
    'command|info': {
      arity: -2,
      decode: (request, { protocol }) =>
        infoOf(request.length > 2 ? request.texts(2) : parents(), protocol),
    },
    // Without documentation, valkey-cli uses its built-in help.
    'command|docs': { arity: -2, decode: (_request, { protocol }) => map(protocol, {}) },
    'command|getkeys': { arity: -3, decode: (request) => keysOf(request.texts(2), described()) },
  };
}

function describeAll(all: ReadonlyMap<string, CommandTraits>): ReadonlyMap<string, Reply> {
  return new Map(Array.from(all, (named) => [named[0], describe(named, all)]));
}

/** The ACL categories, tips and key specifications are empty. */
function describe(
  [name, command]: readonly [string, CommandTraits],
  all: ReadonlyMap<string, CommandTraits>,
): Reply {
  const { arity, access, keys } = command;
  const flags = access === undefined ? [] : [access === 'read' ? 'readonly' : 'write'];
  if (name.startsWith('eval')) flags.push('movablekeys');
  const positions = keys === undefined ? [0, 0, 0] : [keys.first ?? 1, keys.last, keys.step];
  const subcommands = [...all].filter(([other]) => other.startsWith(`${name}|`));
  return array([
    bulk(name),
    integer(arity),
    array(flags.map(simple)),
    ...positions.map(integer),
    array([]),
    array([]),
    array([]),
    array(subcommands.map((subcommand) => describe(subcommand, all))),
  ]);
}

function keysOf(words: readonly string[], all: ReadonlyMap<string, CommandTraits>): Reply {
  const [name = '', subcommand] = words.slice(0, 2).map((word) => word.toLowerCase());
  const command = all.get(`${name}|${subcommand ?? ''}`) ?? all.get(name);
  const request = requestOf(words);
  if (command === undefined) throw new CommandError('ERR Invalid command specified');
  const isScript = name.startsWith('eval');
  if (command.keys === undefined && !isScript) {
    throw new CommandError('ERR The command has no key arguments');
  }
  if (!hasArity(command, request)) {
    throw new CommandError('ERR Invalid number of arguments specified for command');
  }
  if (isScript) return bulks(request.texts(FIRST_KEY_AT, keysEndOf(request)));
  return bulks(keyPositions(command, request.length).map((at) => request.text(at)));
}
