// COMMAND, by which clients and exporters find the arity and the key positions of commands.
import {
  array,
  bulk,
  integer,
  map,
  nil,
  simple,
  type Protocol,
  type Reply,
} from '../protocol/reply.ts';
import { isRequest, type Request } from '../protocol/request-parser.ts';
import { CommandError, hasArity, keyPositions, type Command, type Commands } from './command.ts';
import { keyCountOf } from './scripts.ts';

/** What COMMAND reports of a command. */
export type CommandTraits = Omit<Command, 'plan'>;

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
    command: { arity: -1, plan: (_request, { protocol }) => infoOf(parents(), protocol) },
    'command|count': { arity: 2, plan: () => integer(parents().length) },
    'command|list': { arity: 2, plan: () => array(names().map(bulk)) },
    'command|info': {
      arity: -2,
      plan: (request, { protocol }) =>
        infoOf(request.length > 2 ? request.slice(2) : parents(), protocol),
    },
    // Without documentation, valkey-cli uses its built-in help.
    'command|docs': { arity: -2, plan: (_request, { protocol }) => map(protocol, {}) },
    'command|getkeys': { arity: -3, plan: (request) => keysOf(request.slice(2), described()) },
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

function keysOf(request: readonly string[], all: ReadonlyMap<string, CommandTraits>): Reply {
  const [name = '', subcommand] = request.slice(0, 2).map((word) => word.toLowerCase());
  const command = all.get(`${name}|${subcommand ?? ''}`) ?? all.get(name);
  if (command === undefined || !isRequest(request))
    throw new CommandError('ERR Invalid command specified');
  const isScript = name.startsWith('eval');
  if (command.keys === undefined && !isScript) {
    throw new CommandError('ERR The command has no key arguments');
  }
  if (!hasArity(command, request)) {
    throw new CommandError('ERR Invalid number of arguments specified for command');
  }
  return array((isScript ? scriptKeys(request) : fixedKeys(command, request)).map(bulk));
}

function scriptKeys(request: Request): string[] {
  return request.slice(3, 3 + keyCountOf(request));
}

function fixedKeys(command: CommandTraits, request: Request): string[] {
  return keyPositions(command, request).map((at) => request[at] ?? '');
}
