// Hashes, and what a released client gets for them.
import { expect } from '@jest/globals';
import type { Build } from '../releases/commit-build.ts';
import { lastReply, logIn, TIMEOUT_MS, urlOf } from './member-caller.ts';
import type { ClientTarget } from './target.ts';

const ADD = 'HINCRBY hash f 1';
const SCRIPT = `EVAL redis.call('INCR',KEYS[1])_return_redis.call(unpack(ARGV)) 1 beside-hash ${ADD}`;

const CASES = [
  ADD,
  `MULTI; INCR beside-hash; ${ADD}; EXEC`,
  `WATCH hash; MULTI; INCR beside-hash; HLEN hash; ${ADD}; EXEC`,
  SCRIPT,
  `MULTI; INCR beside-hash; ${SCRIPT}; EXEC`,
];

export async function runHashCases(
  { member, keyspace }: ClientTarget,
  { connect }: Build['client'],
): Promise<void> {
  using redis = await logIn(member.server, keyspace);
  for (const [at, commands] of CASES.entries()) {
    const last = (await lastReply(redis, commands))?.split(' ').at(-1);
    expect([commands, last]).toEqual([commands, `:${at + 1}`]);
  }
  // A released client would take a status that it does not know for a result.
  await using client = connect(urlOf(keyspace, [member.server]), {
    direct: false,
    timeoutMs: TIMEOUT_MS,
  });
  const errorsOn = async (key: string): Promise<string[]> => {
    const results = await Promise.allSettled([
      client.get(key),
      client.add(key),
      client.exchange(key, 1n),
      client.compareExchange(key, { expectedValue: 0n, newValue: 1n }),
      client.reserve([{ key, amount: 1, max: 9 }], { ttlMs: 1_000 }),
      client.transaction([{ type: 'get', key }]),
    ]);
    return results.map((result) => (result.status === 'rejected' ? String(result.reason) : 'none'));
  };
  const errors = await errorsOn('hash');
  expect(errors).not.toContain('none');
  expect(await lastReply(redis, 'HGET hash f')).toBe(`$1 ${CASES.length}`);
  expect(await lastReply(redis, 'SET hash token')).toBe('+OK');
  const forText = errors.map((error) => error.replace('holds a hash', 'holds a text'));
  expect(await errorsOn('hash')).toEqual(forText);
}
