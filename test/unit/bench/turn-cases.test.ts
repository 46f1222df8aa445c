import { expect, it } from '@jest/globals';
import { OPERATIONS } from '../../../common/counters/operations/table.ts';
import { AtomicServiceService, OperationBatch_Kind } from '../../../proto/gen/atomic/v1/atomic.ts';
import * as braft from '../../../proto/gen/example/atomic.ts';
import { COMMANDS } from '../../../server/ports/resp/commands/table.ts';
import { verdictOf } from '../../bench/turns/case.ts';
import { CASES } from '../../bench/turns/cases.ts';
import {
  PUBLIC_METHODS,
  RESTRICTED_METHODS,
  UNARY_ATTEMPTS,
} from '../../support/permissions/grpc-methods.ts';
import { REDIS_COMMANDS } from '../../support/permissions/redis-commands.ts';

const covered = new Set(CASES.flatMap(({ covers }) => covers()));

// The permission test keeps its lists complete. They add MULTI and the like, and other services.
const commands = [...COMMANDS.keys(), ...REDIS_COMMANDS.map(({ name }) => name)];
const methods = [
  ...Object.values(AtomicServiceService),
  ...Object.values(braft.AtomicServiceService),
  ...UNARY_ATTEMPTS,
].map(({ path }) => path);

it.each(
  Object.entries({
    'Redis command': commands.map((name) => `command ${name}`),
    'row type': Object.keys(OPERATIONS).map((type) => `row ${type}`),
    'batch kind': Object.values(OperationBatch_Kind).flatMap((n) => (n < 0 ? [] : [`kind ${n}`])),
    'gRPC method of users': [...methods, ...PUBLIC_METHODS].filter(
      (path) => !RESTRICTED_METHODS.includes(path),
    ),
  }),
)('test/bench/turns has a case for every %s', (_, required) => {
  expect(required.filter((each) => !covered.has(each))).toEqual([]);
});

it('gives each case a name of its own', () => {
  const names = CASES.map(({ name }) => name);
  expect(names.filter((name, at) => names.indexOf(name) !== at)).toEqual([]);
});

it.each([
  [':1', 'writer', true, 'done'],
  ['-ERR syntax error', 'writer', false, 'wrong'],
  ['-NOPERM no', 'reader', true, 'denied'],
  ['-NOPERM no', 'writer', true, 'wrong'],
  ['INVALID_ARGUMENT: split it', 'writer', false, 'too large'],
  ['INVALID_ARGUMENT: split it', 'writer', true, 'wrong'],
  ['RESOURCE_EXHAUSTED: try again later', 'writer', false, 'overloaded'],
])('classifies %s for a %s, with isSingle %s, as %s', (response, user, isSingle, verdict) => {
  const caller = { user, writer: 'writer' };
  expect(verdictOf({ expected: /^:1/, isSingle }, caller, response)).toBe(verdict);
});
