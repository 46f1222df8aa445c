// `once`, `draw` and `saturating_add` through a stock gRPC stub.
import { status } from '@grpc/grpc-js';
import { afterEach, beforeEach, describe, expect, it } from '@jest/globals';
import { INT64_MAX } from '../../common/counters/operation.ts';
import * as api from '../../proto/gen/atomic/v1/atomic.ts';
import { AtomicGrpc, called } from '../support/counters/atomic-grpc.ts';

const HOUR = { seconds: 3_600n, nanos: 0 };

let rig: AtomicGrpc;

beforeEach(async () => {
  rig = await AtomicGrpc.start();
});

afterEach(() => rig[Symbol.asyncDispose]());

type Request = api.Operation['request'];

const once = (eventId = 'e', ttl: typeof HOUR | null = HOUR): Request => ({
  $case: 'once',
  once: { eventId, ttl: ttl ?? undefined },
});
const add = (name: string, delta = 1n): Request => ({
  $case: 'add',
  add: api.AddRequest.create({ name, delta }),
});
const draw = (amount: bigint | undefined, ...sources: Partial<api.Source>[]): Request => ({
  $case: 'draw',
  draw: { amount, sources: sources.map((source) => api.Source.create(source)) },
});
const listOf = (requests: Request[]) => ({
  operations: requests.map((request) => ({ request })),
  requestId: '',
});
const transaction = (...requests: Request[]) =>
  called<api.TransactionResponse>((done) => rig.atomic.transaction(listOf(requests), done));
const batch = (...requests: Request[]) =>
  called<api.BatchResponse>((done) => rig.atomic.batch(listOf(requests), done));
const get = (name: string) =>
  called<api.GetResponse>((done) => rig.atomic.get(api.GetRequest.create({ name }), done));
const invalid = (text: string) => ({
  code: status.INVALID_ARGUMENT,
  details: expect.stringContaining(text),
});

describe('once', () => {
  it('reports a duplicate, and fails a repeat with other keys', async () => {
    expect(await transaction(once(), add('a'))).toMatchObject({
      applied: true,
      results: [{ response: { once: { duplicate: false } } }, { response: { add: { value: 1n } } }],
    });
    expect(await transaction(once(), draw(5n, { name: 'a' }))).toMatchObject({
      applied: false,
      failedIndex: 0,
      results: [
        { response: { once: { duplicate: true } } },
        { response: { draw: { applied: false, amounts: [0n], values: [1n] } } },
      ],
    });
    await expect(transaction(once(), add('b'))).rejects.toMatchObject(
      invalid('operations[0].once.event_id: the event was already counted'),
    );
    expect([(await get('a')).value, (await get('b')).exists]).toEqual([1n, false]);
  });
});

describe('draw', () => {
  const plan = { name: 'plan', max: 10n, ttl: HOUR };
  const credit = { name: 'credit', min: 0n };

  it('takes from its sources in order, and writes only those that give', async () => {
    const sources = [{ name: 'beyond', max: 2n, ttl: HOUR }, plan, credit, { name: 'overage' }];
    const { results } = await transaction(
      add('beyond', 5n),
      add('credit', 30n),
      draw(25n, ...sources),
      draw(20n, ...sources, { name: 'unused', ttl: HOUR }),
    );
    expect(results.slice(2)).toMatchObject([
      { response: { draw: { amounts: [0n, 10n, 15n, 0n], values: [5n, 10n, 15n, 0n] } } },
      { response: { draw: { amounts: [0n, 0n, 15n, 5n, 0n], values: [5n, 10n, 0n, 5n, 0n] } } },
    ]);
    expect(await Promise.all(['beyond', 'plan', 'credit', 'unused'].map(get))).toMatchObject([
      { value: 5n, ttl: undefined },
      { value: 10n, ttl: expect.anything() },
      { value: 0n, exists: true },
      { exists: false },
    ]);
  });

  it('takes nothing if the sources have too little', async () => {
    await transaction(add('credit', 30n));
    expect(await transaction(once(), add('a'), draw(41n, plan, credit))).toMatchObject({
      applied: false,
      failedIndex: 2,
      results: [{}, {}, { response: { draw: { amounts: [0n, 0n], values: [0n, 30n] } } }],
    });
    expect((await transaction(once(), draw(40n, plan, credit))).applied).toBe(true);
  });

  it('counts holds as used, and rejects a balance that has them, even if it is not reached', async () => {
    const holds = [{ name: 'plan', amount: 7n, max: 10n }];
    const request = api.ReserveRequest.create({ reservationId: 'r', ttl: HOUR, holds });
    await called((done) => rig.atomic.reserve(request, done));
    await expect(
      transaction(add('a'), draw(1n, { name: 'b' }, { name: 'plan', min: 0n })),
    ).rejects.toMatchObject(invalid('operations[1].draw.sources[1]: the source counts down'));
    expect((await transaction(draw(5n, plan, { name: 'b' }))).results).toMatchObject([
      { response: { draw: { amounts: [3n, 2n], values: [10n, 2n] } } },
    ]);
  });

  it('does not wrap', async () => {
    await expect(transaction(add('a'), draw(INT64_MAX, { name: 'a' }))).rejects.toMatchObject({
      code: status.OUT_OF_RANGE,
    });
  });
});

it('only saturating_add keeps a value that is beyond its bound', async () => {
  const request = api.AddRequest.create({ name: 'a', max: 1_000n });
  const directed: Request = { $case: 'saturatingAdd', saturatingAdd: request };
  const former: Request = { $case: 'add', add: { ...request, saturate: true } };
  const kept = { response: { add: { applied: true, value: 4_812n, added: 0n } } };
  expect(await transaction(add('a', 4_812n), directed)).toMatchObject({
    applied: true,
    results: [{}, kept],
  });
  expect((await batch(directed, former)).results).toMatchObject([
    kept,
    { response: { add: { value: 1_000n, added: -3_812n } } },
  ]);
});

it('rejects invalid events and draws', async () => {
  const a = { name: 'a' };
  const many = (count: number) => Array.from({ length: count }, () => a);
  const cases: [Request[], string][] = [
    [[once()], 'operations: has only once'],
    [[add('a'), once()], 'operations[1].once: is only allowed as the first'],
    [[once(), once(), add('a')], 'operations[1].once: '],
    [[once(''), add('a')], 'operations[0].once.event_id: is empty'],
    [[once('é'.repeat(257)), add('a')], 'operations[0].once.event_id: has 514 bytes'],
    [[once('e', null), add('a')], 'operations[0].once.ttl: is required'],
    [[once('e', { seconds: 0n, nanos: 0 }), add('a')], 'operations[0].once.ttl: '],
    [[draw(undefined, a)], 'operations[0].draw.amount: is required'],
    [[draw(-1n, a)], 'operations[0].draw.amount: -1 is not valid'],
    [[draw(1n)], 'operations[0].draw.sources: has 0 elements'],
    [[draw(1n, ...many(17))], 'operations[0].draw.sources: has 17 elements'],
    [[draw(1n, a, {})], 'operations[0].draw.sources[1].name: is empty'],
    [[draw(1n, { ...a, min: 0n, max: 1n })], 'operations[0].draw.sources[0]: has both bounds'],
    [[once(), ...many(8).map(() => draw(1n, ...many(15)))], 'operations: are 129'],
  ];
  for (const [requests, text] of cases)
    await expect(transaction(...requests)).rejects.toMatchObject(invalid(text));
  for (const request of [once(), draw(1n, a)])
    await expect(batch(request, add('a'))).rejects.toMatchObject(invalid('a transaction'));
  expect((await get('a')).exists).toBe(false);
});
