import { exchange } from '../../../../common/counters/operations/exchange.ts';
import { get } from '../../../../common/counters/operations/get.ts';
import { setHash } from '../../../../common/counters/operations/set-hash.ts';
import { setRate } from '../../../../common/counters/operations/set-rate.ts';
import type { Ticks } from '../../../../common/counters/rate.ts';
import { HOLDS_TEXT } from '../../../../common/counters/results.ts';
import { REPLACE_TTL } from '../../../../common/counters/rows.ts';
import { OK, error, integer } from '../protocol/reply.ts';
import type { Request } from '../protocol/request.ts';
import { beginRow, keyOf } from './arguments.ts';
import type { DataCommand, DataCommands, Leader, LeaderPart } from './command.ts';
import { writeTaking } from './keys.ts';

export const RENAME_COMMANDS: DataCommands = {
  rename: renameCommand(false),
  renamenx: renameCommand(true),
};

function renameCommand(ifAbsent: boolean): DataCommand {
  const part: LeaderPart = {
    type: 'leader',
    run: (request, leader) => {
      if (!exists(request, leader, 1)) return error('ERR no such key');
      if (ifAbsent && exists(request, leader, 2)) return integer(0);
      if (keyOf(request.text(1)) !== keyOf(request.text(2))) move(request, leader);
      return ifAbsent ? integer(1) : OK;
    },
  };
  return { arity: 3, access: 'write', keys: { last: 2, step: 1 }, decode: () => part };
}

function exists(request: Request, leader: Leader, at: number): boolean {
  beginRow(leader.rows, get.layout, request, at);
  return leader.execute().exists();
}

/** Moves the value, the TTL and a bucket's rate. Either key can reject that. */
function move(request: Request, leader: Leader): void {
  const { field } = exchange.layout;
  const rate = movedRate(leader, request.text(1));
  beginRow(leader.rows, get.layout, request, 1);
  const results = leader.execute();
  writeTaking(leader, request, results);
  const { value, ttlMs } = results.result();
  if (results.foundHash()) {
    beginRow(leader.rows, setHash.layout, request, 2)
      .modify(REPLACE_TTL)
      .set(setHash.layout.field.ttlMs, ttlMs)
      .set(setHash.layout.field.packed, results.text());
  } else {
    const row = beginRow(leader.rows, exchange.layout, request, 2).modify(REPLACE_TTL);
    row.set(field.value, value).set(field.ttlMs, ttlMs);
    row.set(field.text, results.status() === HOLDS_TEXT ? results.text() : undefined);
  }
  if (rate !== undefined) {
    const [perMs, perToken] = rate;
    beginRow(leader.rows, setRate.layout, request, 2)
      .set(setRate.layout.field.ticksPerMs, perMs)
      .set(setRate.layout.field.ticksPerToken, perToken);
  }
  leader.execute();
}

function movedRate(leader: Leader, key: string): Ticks | undefined {
  const source = leader.describe(key);
  if (source === undefined) return undefined;
  switch (source.kind) {
    case 'bucket':
      return source.ticks;
    case 'counter':
    case 'held':
    case 'heldBucket':
    case 'text':
    case 'hash':
      return undefined;
  }
}
