import { expect, it } from '@jest/globals';
import { DIALECT } from '../../../../../client/api/arguments.ts';
import {
  reserveOperations,
  settleOperations,
} from '../../../../../common/counters/reservations.ts';
import { describeKey } from '../../../../../server/atomic/state/describe.ts';
import { defaultOf } from '../../../../support/counters/default-keyspace.ts';
import { StateLog } from '../../../../support/counters/state-log.ts';

const key = 'k'.repeat(500);
const reserve = (id: string, held = key) =>
  reserveOperations({ id, ttlMs: 9, holds: [{ key: held, amount: 1n, max: 9_000n }] }, DIALECT);
const others = Array.from({ length: 3_000 }, (_, n) => reserve(`other${n}`, 'other')).flat();

it.each([
  ['reports the sum after an add', [{ type: 'add', key, delta: 1n } as const], 3_000n],
  ['reports the sum after reservations on another key', others, 3_000n],
  ['omits the sum after a reservation', reserve('late'), undefined],
  ['omits the sum after a settlement', settleOperations('r1', [1n], DIALECT), undefined],
  ['omits the sum after a deletion', [{ type: 'delete', key } as const], undefined],
])('a search for holders pauses, and %s in between', (_, operations, held) => {
  const log = new StateLog().configure();
  log.write(Array.from({ length: 3_000 }, (_each, n) => reserve(`r${n}`)).flat());
  const steps = describeKey(defaultOf(log.state), { key, database: 0, nowMs: 0 });
  let step = steps.next();
  expect(step.done).toBe(false);
  log.write(operations);
  while (step.done !== true) step = steps.next();
  expect(step.value).toMatchObject({ value: 3_000n, holderCount: 3_000, held });
});
