import { OK } from '../protocol/reply.ts';
import { keyOf } from './arguments.ts';
import type { DataCommands, Leader, LeaderPart } from './command.ts';

const VERSIONS: LeaderPart = {
  type: 'leader',
  run: (request, leader) => versionsOf(leader, request.texts(1)).join(' '),
};

/** The interpreter keeps the watched keys. These are the parts that the table describes. */
export const WATCH_COMMANDS: DataCommands = {
  watch: {
    arity: -2,
    keys: { last: -1, step: 1 },
    isDeniedInScripts: true,
    decode: () => VERSIONS,
  },
  unwatch: { arity: 1, isDeniedInScripts: true, decode: () => OK },
};

export function versionsOf(leader: Leader, keys: readonly string[]): string[] {
  return keys.map((key) => leader.versionOf(keyOf(key)));
}
