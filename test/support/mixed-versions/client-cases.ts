// The calls of the JavaScript clients of both versions.
import { expect } from '@jest/globals';
import { randomUUID } from 'node:crypto';
import type { Build } from '../releases/commit-build.ts';
import { addressOf, GROUP, SECRET, TIMEOUT_MS, urlOf } from './member-caller.ts';
import type { ClientTarget } from './target.ts';

const ttlMs = 100_000_000;

/**
 * Uses a version's clients at the target only, on keys that start with `prefix`.
 *
 * @param isServed - false if the client is newer than the target or the leader.
 */
export async function runClientCases(
  { member: { server }, leader, keyspace, reader }: ClientTarget,
  { connect, MembershipClient }: Build['client'],
  prefix: string,
  isServed: boolean,
): Promise<void> {
  const options = { direct: false, timeoutMs: TIMEOUT_MS };
  await using client = connect(urlOf(keyspace, [server]), options);
  await using readOnly = connect(urlOf(reader, [server]), options);
  await using admin = new MembershipClient({
    group: GROUP,
    conf: addressOf(server),
    authSecret: () => SECRET,
    keyspace,
    timeoutMs: TIMEOUT_MS,
  });
  const key = `${prefix}:counter`;

  expect(await client.create(key, 1n)).toEqual({ created: true, value: 1n });
  const once = { requestId: randomUUID(), max: 5n, saturate: true };
  if (isServed) {
    expect(await client.add(key, 9n, once)).toMatchObject({ value: 5n, added: 4n });
    expect(await client.add(key, 9n, once)).toMatchObject({ value: 5n, added: 4n });
  } else {
    const rejected = { code: 'upgradePending', outcome: 'notProposed' };
    await expect(client.add(key, 9n, once)).rejects.toMatchObject(rejected);
    await expect(client.add(key, 1n, { once: key, onceTtlMs: ttlMs })).rejects.toMatchObject(
      rejected,
    );
    await expect(client.draw([{ key }], 1n)).rejects.toMatchObject(rejected);
    await client.add(key, 4n);
  }
  expect(await client.exchange(key, 6n)).toBe(5n);
  const swap = { expectedValue: 6n, newValue: 7n };
  expect(await client.compareExchange(key, swap)).toMatchObject({ exchanged: true });
  readOnly.advancePosition(client.position);
  for (const consistency of ['linearizable', 'lease'] as const) {
    expect(await readOnly.get(key, { consistency })).toBe(7n);
  }
  expect([0n, 1n, 5n, 6n, 7n]).toContain(await readOnly.get(key, { consistency: 'member' }));
  await expect(readOnly.add(key)).rejects.toMatchObject({ outcome: 'notProposed' });
  expect(await client.expire(key, ttlMs)).toMatchObject({ exists: true });
  expect(await client.lookup(key)).toMatchObject({ value: 7n, ttlMs: expect.any(Number) });
  expect(await client.listPage({ prefix })).toMatchObject({ counters: [{ name: key }] });
  const operations = [
    { type: 'add', key, delta: 1n },
    { type: 'get', key },
  ] as const;
  expect(await client.transaction(operations)).toMatchObject({ results: [{}, { value: 8n }] });

  const held = await client.reserve([{ key, amount: 2n, max: 10n }], { id: prefix, ttlMs });
  expect(held).toMatchObject({ applied: true, values: [10n] });
  expect(await client.extend(held.id, ttlMs)).toBe(true);
  const listed: string[] = [];
  for await (const { id } of admin.listReservations({ prefix })) listed.push(id);
  expect(listed).toEqual([held.id]);
  expect(await held.settle(1n)).toBe(true);
  expect(await client.delete(key)).toMatchObject({ oldValue: 9n });
  const rate = { count: 1, periodMs: ttlMs, burst: 2 };
  expect(await client.throttle(key, rate)).toMatchObject({ applied: true, remaining: 1n });
  expect(await client.throttle(key, { ...rate, cost: -1 })).toMatchObject({ remaining: 2n });
  const debt = { ...rate, cost: 3, allowDebt: true };
  expect(await client.throttle(key, debt)).toMatchObject({ applied: true });
  expect(await client.blockAllocator(`${prefix}:numbers`).next()).toBe(1n);

  expect(await admin.listPeers()).toMatchObject({ leaderId: leader.peer });
  expect(await admin.getStatus(server.peer)).toMatchObject({ peerId: server.peer });
  expect(await admin.listKeyspaces()).toContainEqual(expect.objectContaining({ name: keyspace }));
}
