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

/**
 * Returns a word for each key that changes with its value and its expiry. It has the expiry in group
 * time, which stays the same as time passes and when the leader changes.
 */
export function versionsOf(leader: Leader, keys: readonly string[]): string[] {
  const results = leader.execute(keys.map((key) => ({ type: 'get', key: keyOf(key) })));
  return results.map(({ exists, value, ttlMs }) =>
    exists ? `${value}@${ttlMs === undefined ? '' : leader.timeMs + ttlMs}` : 'absent',
  );
}
