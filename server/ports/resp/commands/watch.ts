import { DATABASES } from '../../../../common/counters/rows.ts';
import { OK } from '../protocol/reply.ts';
import { keyOf } from './arguments.ts';
import type { DataCommands, Leader, LeaderPart } from './command.ts';

const VERSIONS: LeaderPart = {
  type: 'leader',
  run: (request, leader) =>
    request
      .texts(1)
      .map((key) => versionOf(leader, key))
      .join(' '),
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

/** Whether a key has another version now. `watched` has each key, followed by its version. */
export function hasChanged(leader: Leader, watched: readonly string[]): boolean {
  for (let at = 0; at < watched.length; at += 2) {
    const version = watched[at + 1] ?? '';
    leader.rows.database = Number(version.split('@')[1]) & (DATABASES - 1);
    if (versionOf(leader, watched[at] ?? '') !== version) return true;
  }
  return false;
}

/** The version names its database, because EXEC may be sent in another. */
function versionOf(leader: Leader, key: string): string {
  const { database } = leader.rows;
  return leader.versionOf(keyOf(key)) + (database === 0 ? '' : `@${database}`);
}
