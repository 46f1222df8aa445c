// The scenario in which all disks are slow. Calls may fail here, unlike in the other scenarios.
import assert from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Redis } from 'ioredis';
import { restoreDisk, slowDisk } from '../../support/disk/slow-disk.ts';
import { buildCommit } from '../../support/releases/commit-build.ts';
import type { ModeOptions, Outcome } from '../modes/mode.ts';
import { estimateOf, ratioOf, withError } from '../report/estimate.ts';
import { median } from '../report/median.ts';
import { table } from '../report/table.ts';
import { AtomicraftServers } from '../systems/atomicraft-servers.ts';
import { startAtomicraft, type Files, type Group } from './groups.ts';
import { verdictOf } from './report.ts';

const BASELINE = { version: '0.5.0', commit: '3075cc10' };
const SYNC_MS = 200;
const CALLS_PER_SECOND = 100;
const SHARE_MIN = 0.99;
/** A backlog needs time to grow, so a slot is this many times as long as usual: 20 s by default. */
const SLOT_FACTOR = 40;
const ROUNDS_MAX = 3;

const LIMITER = `local hits = redis.call('INCR', KEYS[1])
if hits == 1 then redis.call('PEXPIRE', KEYS[1], ARGV[1]) end
return hits`;

type Call = (redis: Redis, key: string) => Promise<unknown>;
type Slot = { readonly share: number; readonly medianMs: number };

const limit: Call = (redis, key) => redis.eval(LIMITER, 1, key, 86_400_000);
/** `ratioMax` is the target for the median. */
const WORKLOADS: readonly { title: string; call: Call; ratioMax: number }[] = [
  { title: '`INCR`', call: (redis, key) => redis.incr(key), ratioMax: 0.4 },
  { title: "A limiter's script", call: limit, ratioMax: 0.55 },
];

/** Loads this tree and the baseline at the same time, because both mostly wait for their disks. */
export async function measureSlowDisks(files: Files, options: ModeOptions): Promise<Outcome> {
  const { print, stop, length } = options;
  const title = `All syncs of ${SYNC_MS} ms, ${CALLS_PER_SECOND} calls a second on three connections`;
  print(title);
  const { server } = await buildCommit(BASELINE.commit, print);
  await using running = new AsyncDisposableStack();
  const layout = { size: 3, hasSlowFollower: false, obeysSlowDisk: true };
  const ownGroup = await startAtomicraft(running, files, layout);
  const baselineGroup = await startAtomicraft(running, files, layout, server);
  const lines = [[title, 'Atomicraft', BASELINE.version, 'Ratio', 'Target']];
  const results = [];
  for (const workload of WORKLOADS) {
    const rounds: (readonly [own: Slot, baseline: Slot])[] = [];
    while (rounds.length < Math.min(options.rounds, ROUNDS_MAX)) {
      stop.throwIfAborted();
      const key = `${results.length}:${rounds.length}`;
      const measure = (group: Group): Promise<Slot> =>
        measureSlot(group, (redis) => workload.call(redis, key), SLOT_FACTOR * length.durationMs);
      rounds.push(await Promise.all([measure(ownGroup), measure(baselineGroup)]));
    }
    const own = rounds.map(([slot]) => slot);
    const baseline = rounds.map(([, slot]) => slot);
    const ratio = ratioOf(own, baseline, ({ medianMs }) => medianMs);
    const verdicts = {
      share: own.every(({ share }) => share >= SHARE_MIN) ? 'met' : 'MISSED',
      median: verdictOf(ratio, workload.ratioMax),
    };
    results.push({ title: workload.title, own, baseline, ratio, verdicts });
    lines.push(
      [
        `${workload.title}: calls that succeed`,
        ...[own, baseline].map(formatShares),
        '',
        `${100 * SHARE_MIN} %: ${verdicts.share}`,
      ],
      [
        `${workload.title}: median, including failures`,
        ...[own, baseline].map(formatMedians),
        withError(ratio),
        `${workload.ratioMax}: ${verdicts.median}`,
      ],
    );
  }
  const verdicts = results.flatMap((result) => Object.values(result.verdicts));
  const failures = verdicts.filter((verdict) => verdict === 'MISSED').length;
  return { table: table(lines), data: { slowDisks: results }, failures };
}

/** Calls all members in turn at a fixed rate, without waiting for the replies. */
async function measureSlot(
  { servers, redisClients }: Group,
  call: (redis: Redis) => Promise<unknown>,
  durationMs: number,
): Promise<Slot> {
  assert.ok(servers instanceof AtomicraftServers);
  const { cluster } = servers;
  const succeeds = (reply: Promise<unknown>): Promise<boolean> =>
    reply.then(
      () => true,
      () => false,
    );
  // This connects, loads Lua, and waits until the writes of the last slot have ended.
  for (const redis of redisClients)
    await cluster.until('the group runs scripts', () => succeeds(limit(redis, 'ready')));
  for (const server of cluster.servers) slowDisk(server, SYNC_MS);
  const calls: Promise<{ hasSucceeded: boolean; ms: number }>[] = [];
  const startedAt = performance.now();
  for (let dueMs = 0; dueMs < durationMs; dueMs += 1_000 / CALLS_PER_SECOND) {
    const waitMs = startedAt + dueMs - performance.now();
    if (waitMs > 0) await sleep(waitMs);
    const redis = redisClients[calls.length % redisClients.length] ?? assert.fail('no connection');
    const sentAt = performance.now();
    calls.push(
      succeeds(call(redis)).then((hasSucceeded) => ({
        hasSucceeded,
        ms: performance.now() - sentAt,
      })),
    );
  }
  const ended = await Promise.all(calls);
  for (const server of cluster.servers) restoreDisk(server);
  return {
    share: ended.filter(({ hasSucceeded }) => hasSucceeded).length / ended.length,
    medianMs: median(ended.map(({ ms }) => ms)),
  };
}

/** Formats the range of the rounds. It rounds down, so that 100 % means every call. */
function formatShares(slots: readonly Slot[]): string {
  const percents = slots.map(({ share }) => Math.floor(100 * share));
  return `${[...new Set([Math.min(...percents), Math.max(...percents)])].join(' to ')} %`;
}

function formatMedians(slots: readonly Slot[]): string {
  return withError(estimateOf(slots.map(({ medianMs }) => medianMs)), ' ms');
}
