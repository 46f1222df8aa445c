// The calls that format 8 rejects. Both versions must execute them in the same way.
import { expect } from '@jest/globals';
import type { Build } from '../releases/commit-build.ts';
import { lastReply, logIn, TIMEOUT_MS, urlOf } from './member-caller.ts';
import type { Target } from './target.ts';

/** The command that creates the key `k`, and the error that format 8 has for its kind. */
const HELD = { setup: 'ATOMIC.RESERVE k 1000000 KEEP k 2 10', error: /^-ERR .*open reservations/ };
const RATE = { setup: 'CL.THROTTLE k 9 10 10000000', error: /^-ERR the key is a rate/ };

const CASES = [
  [HELD, 'SET k 1'],
  [HELD, 'GETDEL k'],
  [HELD, 'RENAME k k:moved'],
  [RATE, 'SET k 1'],
  [RATE, 'INCR k'],
  [RATE, 'EXPIRE k 5000000'],
] as const;

const onKey = (commands: string, key: string): string => commands.replaceAll(/\bk\b/g, key);

export async function runKindCases(target: Target, released: Build['client']): Promise<void> {
  const { member, keyspace } = target;
  using redis = await logIn(member.server, keyspace);
  for (const [at, [{ setup, error }, command]] of CASES.entries()) {
    const commands = onKey(`${setup}; ${command}`, `kind:${at}`);
    const reply = await lastReply(redis, commands);
    expect([commands, reply]).toEqual([commands, expect.stringMatching(error)]);
  }

  // A released client would take a status that it does not know for a result.
  await lastReply(redis, onKey(HELD.setup, 'kind:held'));
  await lastReply(redis, onKey(RATE.setup, 'kind:rate'));
  await lastReply(redis, 'ATOMIC.LOCK kind:lock kind:token 1000000');
  const options = { direct: false, timeoutMs: TIMEOUT_MS };
  await using client = released.connect(urlOf(keyspace, [member.server]), options);
  const calls = await Promise.allSettled([
    client.get('kind:rate'),
    client.get('kind:lock'),
    client.add('kind:rate', 1n),
    client.exchange('kind:held', 1n),
  ]);
  expect(calls).toMatchObject(calls.map(() => ({ reason: { outcome: 'notProposed' } })));
}
