import { expect, it } from '@jest/globals';
import { DIALECT } from '../../../../../client/api/arguments.ts';
import {
  reserveOperations,
  settleOperations,
} from '../../../../../common/counters/reservations.ts';
import { describeKey } from '../../../../../server/atomic/state/describe.ts';
import { defaultOf } from '../../../../support/counters/default-keyspace.ts';
import { StateLog } from '../../../../support/counters/state-log.ts';

const key = 'k';
const reserve = (id: string, held = key) =>
  reserveOperations({ id, ttlMs: 9, holds: [{ key: held, amount: 1n, max: 9_000n }] }, DIALECT);
const other = 'o'.repeat(500);

it.each([
  ['an add', [{ type: 'add', key, delta: 1n } as const]],
  ['a reservation', reserve('late')],
  ['a settlement', settleOperations('r1', [1n], DIALECT)],
  ['a deletion', [{ type: 'delete', key } as const]],
])(
  'a search for holders pauses, and reports the sum from before %s in between',
  (_, operations) => {
    const log = new StateLog().configure();
    log.write(Array.from({ length: 3_000 }, (_each, n) => reserve(`other${n}`, other)).flat());
    log.write(Array.from({ length: 19 }, (_each, n) => reserve(`r${n}`)).flat());
    const steps = describeKey(defaultOf(log.state), { key, database: 0, nowMs: 0 });
    let step = steps.next();
    expect(step.done).toBe(false);
    log.write(operations);
    while (step.done !== true) step = steps.next();
    expect(step.value).toMatchObject({ value: 19n, holderCount: 19, held: 19n });
  },
);
