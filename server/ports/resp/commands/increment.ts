import { INT64_MIN } from '../../../../common/counters/operation.ts';
import { add } from '../../../../common/counters/operations/add.ts';
import { OVERFLOW } from '../../../../common/counters/results.ts';
import { CommandError } from '../protocol/errors.ts';
import { error, type Int64 } from '../protocol/reply.ts';
import type { Request } from '../protocol/request.ts';
import { beginRow, integerAt } from './arguments.ts';
import {
  NOT_AN_INTEGER,
  WRITES_KEY,
  WRONG_TYPE,
  type DataCommand,
  type DataCommands,
  type RowsReply,
} from './command.ts';

export const INCREMENT_COMMANDS: DataCommands = {
  incr: addCommand(2, () => 1),
  decr: addCommand(2, () => -1),
  incrby: addCommand(3, (request) => integerAt(request, 2)),
  decrby: addCommand(3, (request) => {
    const amount = integerAt(request, 2);
    if (amount === INT64_MIN) throw new CommandError('ERR decrement would overflow');
    return -amount;
  }),
};

const sumReply: RowsReply = (results) => {
  if (results.isDone()) return results.value();
  if (results.foundHash()) return WRONG_TYPE;
  return results.status() === OVERFLOW
    ? error('ERR increment or decrement would overflow')
    : NOT_AN_INTEGER;
};

function addCommand(arity: number, deltaOf: (request: Request) => Int64): DataCommand {
  return {
    ...WRITES_KEY,
    arity,
    decode: (request, { rows }) => {
      beginRow(rows, add.layout, request).set(add.layout.field.delta, deltaOf(request));
      return sumReply;
    },
  };
}
