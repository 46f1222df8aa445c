// Loses the request or the reply of each step of a settlement, and then the session or the lineage.
import { afterEach, expect, it } from '@jest/globals';
import assert from 'node:assert/strict';
import * as fc from 'fast-check';
import { connect, type AtomicClient } from '../../../client/index.ts';
import { evictSessions, Stage } from '../../languages/clients/stage.ts';
import { budget } from '../../support/budget.ts';
import { recordWarnings } from '../../support/client/warnings.ts';
import { leasePort } from '../../support/network/port-lease.ts';
import { TcpProxy } from '../../support/network/tcp-proxy.ts';
import type { ClusterProcess } from '../../support/processes/cluster-process.ts';

const ESTIMATE = 50n;
const FAULTS = [
  { hasExpired: false, step: 'settlement', loses: 'request' },
  { hasExpired: false, step: 'settlement', loses: 'reply' },
  { hasExpired: true, step: 'settlement', loses: 'request' },
  { hasExpired: true, step: 'settlement', loses: 'reply' },
  { hasExpired: true, step: 'charge', loses: 'request' },
  { hasExpired: true, step: 'charge', loses: 'reply' },
] as const;
const USAGES = fc.record({
  keepOnExpiry: fc.boolean(),
  isOwnId: fc.boolean(),
  keyCount: fc.integer({ min: 1, max: 3 }),
  chunks: fc.array(fc.bigInt({ min: ESTIMATE + 1n, max: 1_000n }), { minLength: 1, maxLength: 3 }),
});

type Case = (typeof FAULTS)[number] &
  (typeof USAGES extends fc.Arbitrary<infer Usage> ? Usage : never);

const warnings = recordWarnings();
let stage = new Stage();

afterEach(async () => {
  await stage[Symbol.asyncDispose]();
  stage = new Stage();
});

/** Reserves and spends with a client of its own, which reaches the server at `portOf` through a proxy. */
async function startCaller(given: Case, name: string, portOf: () => number) {
  const { hasExpired, step, loses, keepOnExpiry, isOwnId, keyCount, chunks } = given;
  const port = leasePort();
  const proxy = stage.use(await TcpProxy.listen(port, portOf));
  const client = stage.use(
    connect({ servers: `127.0.0.1:${port}`, direct: false, timeoutMs: 500 }),
  );
  const keys = Array.from({ length: keyCount }, (_, at) => `key-${name}-${at}`);
  const hold = await client.reserve(
    keys.map((key) => ({ key, amount: ESTIMATE, max: ESTIMATE })),
    {
      ttlMs: hasExpired ? 1 : 3_600_000,
      keepOnExpiry,
      timeoutMs: 60_000,
      ...(isOwnId && { id: `id-${name}` }),
    },
  );
  for (const chunk of chunks) hold.spend(keys.map(() => chunk));
  const used = chunks.reduce((sum, chunk) => sum + chunk);

  /** Resolves when the step is lost, and the caller has left. */
  async function release(): Promise<void> {
    const lost = Promise.withResolvers<undefined>();
    proxy.onSent = (_socket, bytes) => {
      if (!bytes.includes(step === 'settlement' ? hold.id : `key-${name}-`)) return;
      proxy.onSent = undefined;
      // Blocking affects only later chunks.
      if (loses === 'reply') proxy.block('toClient', 'toTarget');
      else proxy.cut();
      lost.resolve(undefined);
    };
    await Promise.all([hold.release(), lost.promise]);
  }

  return {
    ...given,
    client,
    proxy,
    used,
    release,
    id: hold.id,
    isReported: () =>
      warnings.some(
        (text) => text.includes(`"${hold.id}" ("${keys[0]}": ${used}`) && text.includes('in doubt'),
      ),
    /** Returns the value of the keys, which must be equal. */
    counted: async (observer: AtomicClient): Promise<bigint | undefined> => {
      const { results } = await observer.transaction(
        keys.map((key) => ({ type: 'get', key }) as const),
      );
      expect(new Set(results.map(({ value }) => value)).size).toBe(1);
      return results[0]?.value;
    },
  };
}

/** Continues the group with its first member alone. */
async function recover(group: ClusterProcess): Promise<void> {
  await Promise.all(group.servers.map((server) => group.kill(server)));
  group.restart(group.server(0));
  const { peer } = group.server(0);
  const reset = ['reset_peers', `--peer=${peer}`, `--new-peers=${peer}`, `--conf=${peer}`];
  await group.until('it is reset', async () => (await group.atomic('admin', ...reset)).code === 0);
}

it.each([
  ['nothing else', 1],
  ['an eviction', 2],
  ['a recovery', 3],
  ['a recovery that loses the step', 4],
] as const)('charges at most once, and reports each loss, after %s', async (event, seed) => {
  const isRecovery = event.startsWith('a recovery');
  const group = stage.group({ size: isRecovery ? 3 : 1 });
  await group.start();
  let server = group.server(isRecovery ? 1 : 0);
  let observer = stage.observer(group.conf);
  const usages = await fc.sample(USAGES, {
    seed,
    numRuns: FAULTS.length * budget({ short: 2, long: 10 }),
  });
  const callers = await Promise.all(
    usages.map((usage, at) => {
      const fault = FAULTS[at % FAULTS.length] ?? assert.fail();
      return startCaller({ ...usage, ...fault }, String(at), () => server.port);
    }),
  );
  const live = callers.filter(({ hasExpired }) => !hasExpired);
  const reservations = () => Array.fromAsync(observer.reservations());
  await group.until(
    'the others have expired',
    async () => (await reservations()).length === live.length,
  );
  const catchUp = () =>
    stage.observer(`127.0.0.1:${group.server(0).port}`).get('any', { consistency: 'member' });
  await catchUp();
  if (event === 'a recovery that loses the step') await group.kill(group.server(0));

  await Promise.all(callers.map(({ release }) => release()));
  for (const { loses, step, hasExpired, counted, used } of callers) {
    if (loses === 'request' || (hasExpired && step === 'settlement')) continue;
    await group.until('the step is applied', async () => (await counted(observer)) === used);
  }
  if (event === 'an eviction') await evictSessions(group.conf);
  if (event === 'a recovery') await catchUp();
  if (isRecovery) {
    await recover(group);
    server = group.server(0);
    observer = stage.observer(`127.0.0.1:${server.port}`);
  }

  for (const { proxy } of callers) proxy.restore();
  await Promise.all(
    callers.map(async ({ client, id, isReported, counted, used, hasExpired, keepOnExpiry }) => {
      // A reserve waits until the settlement of its ID has ended.
      await client.reserve([{ key: 'none', amount: 1, max: 0 }], {
        id,
        ttlMs: 1,
        timeoutMs: 60_000,
      });
      const mayLose = hasExpired && isReported();
      const allowed = mayLose ? [used, keepOnExpiry ? ESTIMATE : 0n] : [used];
      expect(allowed).toContain(await counted(observer));
    }),
  );
  expect(await reservations()).toEqual([]);
  expect(callers.some(({ isReported }) => isReported())).toBe(event !== 'nothing else');
  expect(warnings.filter((text) => !/postponed|in doubt/.test(text))).toEqual([]);
});
