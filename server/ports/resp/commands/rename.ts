import { REPLACE_TTL } from '../../../../proto/counters/rows.ts';
import { OK, error, integer, type Reply } from '../protocol/reply.ts';
import { argument, firstKey, keyOf } from './arguments.ts';
import { resultOf, type DataCommand, type DataCommands, type Leader } from './command.ts';

export const RENAME_COMMANDS: DataCommands = {
  rename: renameCommand((leader, from, to) => {
    move(leader, from, to);
    return OK;
  }),
  renamenx: renameCommand((leader, from, to) => {
    if (exists(leader, to)) return integer(0);
    move(leader, from, to);
    return integer(1);
  }),
};

function renameCommand(rename: (leader: Leader, from: string, to: string) => Reply): DataCommand {
  return {
    arity: 3,
    access: 'write',
    keys: { last: 2, step: 1 },
    plan: (request) => {
      const from = firstKey(request);
      const to = keyOf(argument(request, 2));
      return {
        run: (leader) =>
          exists(leader, from) ? rename(leader, from, to) : error('ERR no such key'),
      };
    },
  };
}

function exists(leader: Leader, key: string): boolean {
  return resultOf(leader.execute([{ type: 'get', key }]), 0).exists;
}

/** Moves the value and the TTL. */
function move(leader: Leader, from: string, to: string): void {
  if (from === to) return;
  const { value, ttlMs } = resultOf(leader.execute([{ type: 'delete', key: from }]), 0);
  leader.execute([{ type: 'exchange', key: to, value, ttlMs, modifiers: REPLACE_TTL }]);
}
