// Hashes, which no member may accept until all members have them.
import { expect } from '@jest/globals';
import type { Build } from '../releases/commit-build.ts';
import { lastReply, logIn, TIMEOUT_MS, urlOf } from './member-caller.ts';
import type { Target } from './target.ts';

export const HASHES_SINCE = '0.4.0';

const ADD = 'HINCRBY hash f 1';
const SCRIPT = `EVAL redis.call('INCR',KEYS[1])_return_redis.call(unpack(ARGV)) 1 beside-hash ${ADD}`;

/** The commands, and whether the connection's member sees the command on the hash. */
const CASES: readonly (readonly [commands: string, isVisible: boolean])[] = [
  [ADD, true],
  [`MULTI; INCR beside-hash; ${ADD}; EXEC`, true],
  [`WATCH hash; MULTI; INCR beside-hash; HLEN hash; ${ADD}; EXEC`, true],
  [SCRIPT, false],
  [`MULTI; INCR beside-hash; ${SCRIPT}; EXEC`, false],
];

export function runHashCases(target: Target, released: Build['client']): Promise<void> {
  return target.groupHas(HASHES_SINCE) ? expectServed(target, released) : expectRejected(target);
}

async function expectRejected(target: Target): Promise<void> {
  using redis = await logIn(target.member.server, target.keyspace);
  for (const [commands, isVisible] of CASES) {
    const replies: unknown[] = [];
    for (const command of commands.split('; ')) replies.push(await lastReply(redis, command));
    const written = await lastReply(redis, 'EXISTS hash beside-hash');
    const reason = expect.stringMatching(reasonAt(target, isVisible));
    expect([commands, replies.join(), written]).toEqual([commands, reason, ':0']);
  }
}

function reasonAt({ memberHas, leaderHas }: Target, isVisible: boolean): RegExp {
  const isKnown = isVisible ? memberHas(HASHES_SINCE) : leaderHas(HASHES_SINCE);
  if (!isKnown) return /hashes are not supported/;
  return leaderHas(HASHES_SINCE)
    ? /hashes are enabled once all members run version 0\.4\.0/
    : /the leader does not know 'h\w+'; upgrade it/;
}

async function expectServed(
  { member, keyspace }: Target,
  { connect }: Build['client'],
): Promise<void> {
  using redis = await logIn(member.server, keyspace);
  for (const [at, [commands]] of CASES.entries()) {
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
  // Only a client of 0.4.0 or later tells the two kinds apart.
  const forText = errors.map((error) => error.replace('holds a hash', 'holds a text'));
  expect(await errorsOn('hash')).toEqual(forText);
}
