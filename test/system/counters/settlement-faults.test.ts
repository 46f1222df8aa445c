// Loses the request or the reply of each step of a reservation's life, and then the session or the lineage.
import { afterEach, expect, it } from '@jest/globals';
import assert from 'node:assert/strict';
import { setTimeout as pause } from 'node:timers/promises';
import * as fc from 'fast-check';
import { connect, type AtomicClient } from '../../../client/index.ts';
import { evictSessions, Stage } from '../../languages/clients/stage.ts';
import { budget } from '../../support/budget.ts';
import { recordWarnings } from '../../support/client/warnings.ts';
import { leasePort } from '../../support/network/port-lease.ts';
import { TcpProxy } from '../../support/network/tcp-proxy.ts';
import type { ClusterProcess } from '../../support/processes/cluster-process.ts';

const ESTIMATE = 50n;
/** A report is due after a second, and the reservation must outlast that. */
const REPORTED_TTL_MS = 4_000;
const FAULTS = [
  { hasExpired: false, step: 'reserve', loses: 'reply' },
  { hasExpired: false, step: 'renewal', loses: 'reply' },
  { hasExpired: false, step: 'report', loses: 'request' },
  { hasExpired: false, step: 'report', loses: 'reply' },
  { hasExpired: true, step: 'report', loses: 'request' },
  { hasExpired: true, step: 'report', loses: 'reply' },
  { hasExpired: false, step: 'settlement', loses: 'request' },
  { hasExpired: false, step: 'settlement', loses: 'reply' },
  { hasExpired: true, step: 'settlement', loses: 'request' },
  { hasExpired: true, step: 'settlement', loses: 'reply' },
  { hasExpired: true, step: 'charge', loses: 'request' },
  { hasExpired: true, step: 'charge', loses: 'reply' },
] as const;
const USAGES = fc.record({
  keepOnExpiry: fc.boolean(),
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

/** Prepares a caller with a client of its own, which reaches the server at `portOf` through a proxy. */
async function startCaller(given: Case, name: string, portOf: () => number) {
  const { hasExpired, step, loses, keepOnExpiry, keyCount, chunks } = given;
  const port = leasePort();
  const proxy = stage.use(await TcpProxy.listen(port, portOf));
  const client = stage.use(
    connect({ servers: `127.0.0.1:${port}`, direct: false, timeoutMs: 500 }),
  );
  const keys = Array.from({ length: keyCount }, (_, at) => `key-${name}-${at}`);
  const expiringMs = step === 'report' ? REPORTED_TTL_MS : 1;
  const reserve = () =>
    client.reserve(
      keys.map((key) => ({ key, amount: ESTIMATE, max: ESTIMATE })),
      { ttlMs: hasExpired ? expiringMs : 3_600_000, keepOnExpiry, timeoutMs: 60_000 },
    );
  // The other reservations exist before any member is stopped.
  let hold = step === 'reserve' || step === 'report' ? undefined : await reserve();
  let used = 0n;
  let ended: Promise<unknown> = Promise.resolve();

  function spend(amounts: readonly bigint[]): void {
    for (const amount of amounts) {
      hold?.spend(keys.map(() => amount));
      used += hold === undefined ? 0n : amount;
    }
  }

  /** Resolves when the proxy has lost the next message with this text, or its reply. */
  function lose(text: string): Promise<void> {
    return new Promise((resolve) => {
      proxy.onSent = (_socket, bytes) => {
        if (!bytes.includes(text)) return;
        proxy.onSent = undefined;
        // Blocking affects only later chunks.
        if (loses === 'reply') proxy.block('toClient', 'toTarget');
        else proxy.cut();
        resolve();
      };
    });
  }

  async function finish(): Promise<void> {
    spend(chunks);
    await hold?.release();
  }

  /** Resolves when the step is lost. The caller has then left, unless it waits for its reservation. */
  async function run(): Promise<void> {
    if (step === 'reserve') {
      const lost = lose(`key-${name}-`);
      ended = reserve().then((granted) => ((hold = granted), finish()), String);
      return lost;
    }
    hold ??= await reserve();
    const lost = lose(step === 'charge' ? `key-${name}-` : hold.id);
    if (step === 'renewal') await hold.extend(3_600_000).catch(String);
    if (step === 'report') {
      spend(chunks);
      await lost;
      if (hasExpired) await pause(REPORTED_TTL_MS);
    }
    await Promise.all([finish(), lost]);
  }

  return {
    ...given,
    client,
    proxy,
    run,
    used: () => used,
    /** Resolves with the reservation's ID, if the caller has got one. */
    ended: () => ended.then(() => hold?.id),
    isReported: () =>
      warnings.some(
        (text) => text.includes(`("${keys[0]}": ${used} `) && text.includes('in doubt'),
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
  const live = callers.filter(
    ({ hasExpired, step }) => !hasExpired && step !== 'reserve' && step !== 'report',
  );
  const reservations = () => Array.fromAsync(observer.reservations());
  await group.until(
    'the others have expired',
    async () => (await reservations()).length === live.length,
  );
  const catchUp = () =>
    stage.observer(`127.0.0.1:${group.server(0).port}`).get('any', { consistency: 'member' });
  await catchUp();
  if (event === 'a recovery that loses the step') await group.kill(group.server(0));

  await Promise.all(callers.map(({ run }) => run()));
  for (const { loses, step, hasExpired, counted, used } of callers) {
    if (loses === 'request' || step !== (hasExpired ? 'charge' : 'settlement')) continue;
    await group.until('the step is applied', async () => (await counted(observer)) === used());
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
    callers.map(
      async ({ client, ended, isReported, counted, used, step, hasExpired, ...given }) => {
        const id = await ended();
        if (id === undefined) {
          // The reserve has failed, so nothing is used, and the client releases what it may hold.
          await group.until('nothing is held', async () => (await counted(observer)) === 0n);
          return;
        }
        // A reserve waits until the settlement of its ID has ended.
        await client.reserve([{ key: 'none', amount: 1, max: 0 }], {
          id,
          ttlMs: 1,
          timeoutMs: 60_000,
        });
        const isLost = event === 'a recovery that loses the step' && step === 'report';
        const mayLose = (hasExpired || isLost) && isReported();
        // The report has the first half of the usage.
        const rest = step === 'report' ? [used() / 2n] : [];
        const kept = given.keepOnExpiry ? ESTIMATE : 0n;
        const lower = [isLost ? 0n : kept, kept, ...rest, ...rest.map((half) => half + kept)];
        expect(mayLose ? [used(), ...lower] : [used()]).toContain(await counted(observer));
      },
    ),
  );
  expect(await reservations()).toEqual([]);
  expect(callers.some(({ isReported }) => isReported())).toBe(event !== 'nothing else');
  expect(warnings.filter((text) => !/postponed|in doubt/.test(text))).toEqual([]);
});
