import { OK } from '../protocol/reply.ts';
import { keyOf } from './arguments.ts';
import type { DataCommands, Leader } from './command.ts';

/** The interpreter keeps the watched keys. These are the parts that the table describes. */
export const WATCH_COMMANDS: DataCommands = {
  watch: {
    arity: -2,
    keys: { last: -1, step: 1 },
    isDeniedInScripts: true,
    plan: (request) => ({ run: (leader) => versionsOf(leader, request.slice(1)).join(' ') }),
  },
  unwatch: { arity: 1, isDeniedInScripts: true, plan: () => OK },
};

export function versionsOf(leader: Leader, keys: readonly string[]): string[] {
  return keys.map((key) => leader.versionOf(keyOf(key)));
}
