import { status } from '@grpc/grpc-js';
import { afterEach, beforeEach, describe, expect, it } from '@jest/globals';
import * as api from '../../proto/gen/atomic/v1/atomic.ts';
import { DEFAULT_SETTINGS } from '../../server/atomic/service/desired-settings.ts';
import { AtomicGrpc, called } from '../support/counters/atomic-grpc.ts';

const HOUR = { seconds: 3_600n, nanos: 0 };
const ZERO = { seconds: 0n, nanos: 0 };

let rig: AtomicGrpc;

beforeEach(async () => {
  const settings = { ...DEFAULT_SETTINGS, memoryBudgetBytes: 5_000 };
  rig = await AtomicGrpc.start(undefined, { settings });
});

afterEach(() => rig[Symbol.asyncDispose]());

const hold = (fields: Partial<api.Hold> = {}) =>
  api.Hold.create({ name: 'a', amount: 3n, max: 5n, ...fields });
const reserve = (fields: Partial<api.ReserveRequest> = {}) => {
  const request = { reservationId: 'r', ttl: HOUR, holds: [hold()], ...fields };
  return called((done) => rig.atomic.reserve(api.ReserveRequest.create(request), done));
};
const settle = (amounts: bigint[], reservationId = 'r') =>
  called((done) => rig.atomic.settle({ reservationId, amounts, requestId: '' }, done));
const extend = (ttl: typeof HOUR | undefined, reservationId = 'r') =>
  called((done) => rig.atomic.extend({ reservationId, ttl, requestId: '' }, done));
const throttle = (fields: Partial<api.ThrottleRequest> = {}) => {
  const request = api.ThrottleRequest.create({ name: 't', count: 2n, period: HOUR, ...fields });
  return called<api.ThrottleResponse>((done) => rig.atomic.throttle(request, done));
};
const reservations = (fields: Partial<api.ListReservationsRequest> = {}) =>
  called((done) => rig.atomic.listReservations(api.ListReservationsRequest.create(fields), done));
const valueOf = async (name: string) => {
  const request = api.GetRequest.create({ name });
  return (await called<api.GetResponse>((done) => rig.atomic.get(request, done))).value;
};
const invalid = (field: string) => ({
  code: status.INVALID_ARGUMENT,
  details: expect.stringMatching(new RegExp(`^${field.replaceAll(/[[.]/g, '\\$&')}[: ]`)),
});

describe('reservations', () => {
  it('are made, listed, extended and settled once', async () => {
    const holds = [hold(), hold({ name: '', id: 7n })];
    expect(await reserve({ holds })).toEqual({ applied: true, values: [3n, 3n] });
    expect(await reserve({ holds })).toEqual({ applied: true, values: [3n, 3n] });
    expect(await reserve({ reservationId: 's', holds: [hold({ name: 'b' }), hold()] })).toEqual({
      applied: false,
      failedIndex: 1,
      values: [0n, 3n],
    });
    const held = ['a', '7'].map((name) => ({ name, amount: 3n }));
    expect(await reservations()).toMatchObject({
      reservations: [{ reservationId: 'r', keepOnExpiry: false, holds: held }],
    });
    expect(await extend(HOUR)).toEqual({ applied: true });
    expect(await settle([9n, 1n])).toEqual({ applied: true });
    expect([await settle([1n]), await extend(HOUR)]).toEqual([
      { applied: false },
      { applied: false },
    ]);
    expect([await valueOf('a'), await valueOf('7')]).toEqual([9n, 1n]);
  });

  it('reject arguments that do not match the live reservation', async () => {
    await reserve();
    await expect(reserve({ keepOnExpiry: true })).rejects.toMatchObject(invalid('reservation_id'));
    await expect(settle([1n, 1n])).rejects.toMatchObject(invalid('amounts'));
    expect(await valueOf('a')).toBe(3n);
  });

  it('are rejected if they do not fit in the memory budget', async () => {
    const holds = Array.from({ length: 16 }, (_, at) => hold({ name: `k${at}`.padEnd(500) }));
    await expect(reserve({ holds })).rejects.toMatchObject({ code: status.RESOURCE_EXHAUSTED });
    expect(rig.machine.state.usage()).toMatchObject({ keys: 0, reservations: 0 });
  });
});

it('Throttle omits retry_after only if no retry can succeed', async () => {
  expect(await throttle({ cost: 2n })).toMatchObject({ applied: true, retryAfter: ZERO });
  expect((await throttle()).retryAfter?.seconds).toBeGreaterThan(0n);
  expect(await throttle({ cost: 3n })).toMatchObject({ applied: false, retryAfter: undefined });
});

it('Throttle rejects a key that holds a counter, and leaves it unchanged', async () => {
  await called((done) => rig.atomic.add(api.AddRequest.create({ name: 't', delta: 9n }), done));
  await expect(throttle()).rejects.toMatchObject(invalid('name'));
  expect(await valueOf('t')).toBe(9n);
});

it('Add saturates at a bound', async () => {
  const request = api.AddRequest.create({ name: 'a', delta: 9n, max: 5n, saturate: true });
  const response = await called((done) => rig.atomic.add(request, done));
  expect(response).toMatchObject({ applied: true, value: 5n, added: 5n });
});

it('a bad argument is named, and nothing is proposed', async () => {
  const second = (fields: Partial<api.Hold>) => () => reserve({ holds: [hold(), hold(fields)] });
  const cases: [string, () => Promise<unknown>][] = [
    ['reservation_id', () => reserve({ reservationId: '' })],
    ['reservation_id', () => reserve({ reservationId: 'x'.repeat(513) })],
    ['ttl', () => reserve({ ttl: undefined })],
    ['ttl', () => reserve({ ttl: ZERO })],
    ['request_id', () => reserve({ requestId: 'x'.repeat(65) })],
    ['holds', () => reserve({ holds: [] })],
    ['holds', () => reserve({ holds: Array.from({ length: 17 }, () => hold()) })],
    ['holds[1].name', second({ name: 'x'.repeat(513) })],
    ['holds[1].amount', second({ amount: 0n })],
    ['holds[1].amount', second({ amount: undefined })],
    ['holds[1].max', second({ max: undefined })],
    ['holds[1].ttl', second({ ttl: ZERO })],
    ['reservation_id', () => settle([1n], '')],
    ['amounts', () => settle([])],
    ['amounts[1]', () => settle([1n, -1n])],
    ['reservation_id', () => extend(HOUR, '')],
    ['ttl', () => extend(undefined)],
    ['count', () => throttle({ count: undefined })],
    ['count', () => throttle({ count: 0n })],
    ['period', () => throttle({ period: undefined })],
    ['burst', () => throttle({ burst: 0n })],
    ['burst', () => throttle({ burst: 2n ** 62n })],
    ['name', () => reservations({ name: 'x'.repeat(513) })],
    ['page_token', () => reservations({ pageToken: 'junk' })],
  ];
  for (const [field, call] of cases) await expect(call()).rejects.toMatchObject(invalid(field));
  expect(rig.node.proposed).toEqual([]);
});
