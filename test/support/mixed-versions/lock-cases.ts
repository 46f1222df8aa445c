// Locks, which no member may grant until all members have them.
import { expect } from '@jest/globals';
import { status } from '@grpc/grpc-js';
import { FENCE_KEY } from '../../../common/counters/locks.ts';
import * as api from '../../../proto/gen/atomic/v1/atomic.ts';
import type { Build } from '../releases/commit-build.ts';
import { lastReply, logIn, TIMEOUT_MS, urlOf } from './member-caller.ts';
import type { Target } from './target.ts';

const SINCE = '0.4.0';
const COUNTERS = api.AtomicServiceService;
const LONG = { seconds: 1_000n, nanos: 0 };
const REQUEST = api.LockRequest.create({ name: 'lock', token: 'token', ttl: LONG, wait: LONG });
const LOCK = 'ATOMIC.LOCK lock token 1000000';
const PENDING = /locks are enabled once all members run version 0\.4\.0/;
const UNKNOWN = /unknown (?:\w+ )?command/i;

/** The commands, and which member decodes the lock. */
const CASES: readonly (readonly [commands: string, decoder: 'memberHas' | 'leaderHas'])[] = [
  [LOCK, 'memberHas'],
  [`${LOCK} WAIT 1000000`, 'memberHas'],
  [`MULTI; INCR beside-lock; ${LOCK}; EXEC`, 'memberHas'],
  [`WATCH lock; MULTI; INCR beside-lock; ${LOCK}; EXEC`, 'memberHas'],
  [`MULTI; EVAL return_1 0; INCR beside-lock; ${LOCK}; EXEC`, 'memberHas'],
  [`EVAL return_redis.call(unpack(ARGV)) 0 ${LOCK}`, 'leaderHas'],
];

export function runLockCases(target: Target, released: Build['client']): Promise<void> {
  return target.groupHas(SINCE) ? expectServed(target, released) : expectRejected(target);
}

async function expectRejected(target: Target): Promise<void> {
  const { member, keyspace: user, memberHas } = target;
  using redis = await logIn(member.server, user);
  for (const [commands, decoder] of CASES) {
    const replies: unknown[] = [];
    for (const command of commands.split('; ')) replies.push(await lastReply(redis, command));
    const written = await lastReply(redis, `EXISTS lock beside-lock ${FENCE_KEY}`);
    const reason = expect.stringMatching(target[decoder](SINCE) ? PENDING : UNKNOWN);
    expect([commands, replies.join(), written]).toEqual([commands, reason, ':0']);
  }
  await expect(member.call(COUNTERS.lock, REQUEST, { user })).rejects.toMatchObject(
    memberHas(SINCE)
      ? { code: status.FAILED_PRECONDITION, details: expect.stringMatching(PENDING) }
      : { code: status.UNIMPLEMENTED },
  );
}

async function expectServed(target: Target, released: Build['client']): Promise<void> {
  const { member, keyspace: user } = target;
  const { fence } = await member.call(COUNTERS.lock, REQUEST, { user });
  using redis = await logIn(member.server, user);
  for (const [commands] of CASES) {
    const last = (await lastReply(redis, commands))?.split(' ').at(-1);
    expect([commands, last]).toEqual([commands, `:${fence}`]);
  }
  await expectProtected(target, released);
  expect(await member.call(COUNTERS.unlock, REQUEST, { user })).toEqual({ applied: true });
}

/** A released client would take a status that it does not know for a result. */
async function expectProtected(
  { member, keyspace }: Target,
  { connect }: Build['client'],
): Promise<void> {
  const options = { direct: false, timeoutMs: TIMEOUT_MS };
  await using client = connect(urlOf(keyspace, [member.server]), options);
  for (const key of ['lock', FENCE_KEY]) {
    const expectedValue = await client.get(key);
    const writes = await Promise.allSettled([
      client.add(key, -1n),
      client.exchange(key, 0n),
      client.compareExchange(key, { expectedValue, newValue: 0n }),
      client.expire(key, 1),
      client.delete(key),
      client.throttle(key, { count: 1, periodMs: 1 }),
      client.transaction([{ type: 'delete', key }]),
    ]);
    expect(writes).toMatchObject(writes.map(() => ({ reason: { outcome: 'notProposed' } })));
    expect(await client.get(key)).toBe(expectedValue);
  }
}
