// SessionCalls and SessionFollowUps on real servers. test/languages/clients covers them under faults.
import { status } from '@grpc/grpc-js';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import * as api from '../../../proto/gen/atomic/v1/atomic.ts';
import { failureOf } from '../../support/counters/atomic-grpc.ts';
import { MemberCaller } from '../../support/mixed-versions/member-caller.ts';
import { ClusterProcess } from '../../support/processes/cluster-process.ts';

type Request = api.DeepPartial<api.SessionCall>['request'];

const COUNTERS = api.AtomicServiceService;
const WRITES = /^atomic_calls_total\{.*outcome="write".*\} (\d+)$/m;
const ttl = { seconds: 3_600n, nanos: 0 };
/** More than any call of these tests uses. */
const NUMBERS = 20;

// An election would move the leader between the steps of a test.
const cluster = new ClusterProcess({ size: 3, electionTimeoutMs: 3_000 });

beforeAll(() => cluster.start());
afterAll(() => cluster.stop());

const add = (name: string, max?: bigint) =>
  ({ request: { $case: 'add', add: { name, max } } }) as const;
const batch = (operations: ReturnType<typeof add>[], requestId = ''): Request => ({
  $case: 'batch',
  batch: { operations, requestId },
});
const lock = (name: string, token: string, fields: Partial<api.LockRequest> = {}): Request => ({
  $case: 'lock',
  lock: { name, token, ttl, ...fields },
});
const reserve = (name: string): Request => ({
  $case: 'reserve',
  reserve: { reservationId: name, ttl, holds: [{ name, amount: 5n, max: 5n }] },
});

class Session extends MemberCaller {
  #id = 0;
  #next = 1;

  static async open(offsetFromLeader: number): Promise<Session> {
    const leader = await cluster.leader();
    const session = new Session(cluster.server((leader.number + offsetFromLeader) % 3));
    session.#id = (await session.call(COUNTERS.registerSession, {})).sessionId;
    return session;
  }

  number(...requests: Request[]): api.SessionCall[] {
    return requests.map((request) =>
      api.SessionCall.create({ sequence: (this.#next += NUMBERS), request }),
    );
  }

  async send(
    calls: api.SessionCall[],
    method: 'sessionCalls' | 'sessionFollowUps' = 'sessionCalls',
  ) {
    const message = { calls, sessionId: this.#id, lowestPending: 1 };
    return (await this.call(COUNTERS[method], message)).results.map(({ response }) => response);
  }

  async count(name: string): Promise<bigint | undefined> {
    return (await this.call(COUNTERS.get, api.GetRequest.create({ name }))).value;
  }

  async close(): Promise<void> {
    await this.call(COUNTERS.closeSession, { sessionId: this.#id });
  }
}

function rejection(text: string): object {
  return { rejection: { status: status.INVALID_ARGUMENT, message: expect.stringContaining(text) } };
}

describe.each([
  ['the leader', 0],
  ['a follower', 1],
])('a message at %s', (key, offset) => {
  it('gives each call its own result, again to a resend in any company', async () => {
    using session = await Session.open(offset);
    const calls = session.number(
      batch([add(key), add(''), add(key)]),
      { $case: 'transaction', transaction: { operations: [add(`${key}/a`), add(`${key}/b`, 0n)] } },
      { $case: 'reserve', reserve: { reservationId: 'malformed' } },
      undefined,
      batch([add(`${key}/identified`)], key),
      reserve(`${key}/quota`),
      lock(`${key}/lock`, `${key}/first`),
      lock(`${key}/lock`, `${key}/waiting`, { wait: ttl }),
    );
    const results = await session.send(calls);
    expect(results).toMatchObject([
      {
        batch: {
          results: [{ add: { value: 1n } }, { $case: 'failure' }, { add: { value: 2n } }].map(
            (response) => ({ response }),
          ),
        },
      },
      { transaction: { applied: false, failedIndex: 1 } },
      rejection('ttl: is required'),
      rejection('request: set one of'),
      { batch: { results: [{ response: { add: { value: 1n } } }] } },
      { reserve: { applied: true, values: [5n] } },
      { lock: { acquired: true } },
      rejection('wait with Lock instead'),
    ]);
    expect(await session.send(calls.toReversed())).toEqual(results.toReversed());
    expect(await session.send(calls.slice(0, 1))).toEqual(results.slice(0, 1));
    const identified = api.AddRequest.create({ name: `${key}/identified`, requestId: key });
    expect(await session.call(COUNTERS.add, identified)).toMatchObject({ value: 1n });
    expect([await session.count(key), await session.count(`${key}/a`)]).toEqual([2n, 0n]);
  });

  it('replays a grant and a renewal after the expiry, and takes nothing', async () => {
    using session = await Session.open(offset);
    const name = `${key}/expiring`;
    const grant = session.number(lock(name, name));
    const extend = { reservationId: name, ttl: { seconds: 0n, nanos: 1_000_000 } };
    const renewal = session.number({ $case: 'extend', extend });
    const first = [await session.send(grant), await session.send(renewal, 'sessionFollowUps')];
    expect(first).toMatchObject([[{ lock: { acquired: true } }], [{ extend: { applied: true } }]]);
    const describeLock = () =>
      session.call(COUNTERS.describe, api.DescribeRequest.create({ name }));
    await cluster.until('the lock expires', async () => (await describeLock()).holderCount === 0);
    const again = [await session.send(grant), await session.send(renewal, 'sessionFollowUps')];
    expect(again).toEqual(first);
    expect(await describeLock()).toMatchObject({ holderCount: 0 });
  });

  it('fails one attempt alone, and the method if all fail alike', async () => {
    using session = await Session.open(offset);
    const [name, requestId] = [`${key}/reused`, `${key}/reused`];
    await session.send(session.number(batch([add(name)], requestId)));
    const calls = session.number(batch([add(name, 9n)], requestId), batch([add(name)]));
    expect(await session.send(calls)).toMatchObject([
      { failure: { reason: 'REQUEST_ID_REUSED' } },
      { $case: 'batch' },
    ]);
    await session.close();
    expect(await failureOf(session.send(calls))).toMatchObject({
      detail: { reason: 'SESSION_EXPIRED' },
    });
    expect(await session.count(name)).toBe(2n);
  });

  it('counts each call once in the metrics', async () => {
    using session = await Session.open(offset);
    const counted = async (): Promise<number> => {
      const metrics = await (await cluster.probe(session.server, '/metrics'))?.text();
      return Number(WRITES.exec(metrics ?? '')?.[1] ?? 0);
    };
    const before = await counted();
    await session.send(session.number(batch([add('a'), add('b')]), reserve(`${key}/counted`)));
    expect((await counted()) - before).toBe(3);
  });
});

it('takes no new work as a follow-up, and no write without numbers', async () => {
  using session = await Session.open(0);
  const calls = session.number(reserve('unchanged'), {
    $case: 'unlock',
    unlock: { token: 'none' },
  });
  expect(await session.send(calls, 'sessionFollowUps')).toMatchObject([
    rejection('set one of settle, extend, report_usage, unlock'),
    { unlock: { applied: false } },
  ]);
  const unnumbered = api.SessionCall.create({ request: batch([add('unchanged')]) });
  expect(await session.send([unnumbered])).toMatchObject([rejection('sequence: is required')]);
  expect(await session.count('unchanged')).toBe(0n);
});

it.each([
  ['no call', 0, 1],
  ['129 calls', 129, 1],
  ['1,040 numbers', 104, 10],
])('runs nothing of a message with %s', async (_, calls, operations) => {
  using session = await Session.open(0);
  const one = batch(Array.from({ length: operations }, () => add('unchanged')));
  const sent = session.send(session.number(...Array.from({ length: calls }, () => one)));
  expect(await failureOf(sent)).toMatchObject({ code: status.INVALID_ARGUMENT });
  expect(await session.count('unchanged')).toBe(0n);
});

it('decodes the largest valid message', async () => {
  using session = await Session.open(0);
  const all = { name: 'x'.repeat(40), delta: 1n, min: 0n, max: 9_999n, saturate: true };
  const request = { $case: 'add', add: { ...all, ttl: { seconds: 9_999n, nanos: 1 } } } as const;
  const operations = Array.from({ length: 8 }, () => ({ request }));
  const one = { $case: 'transaction', transaction: { operations } } as const;
  await session.send(session.number(...Array.from({ length: 128 }, () => one)));
  expect(await session.count(all.name)).toBe(1_024n);
});
