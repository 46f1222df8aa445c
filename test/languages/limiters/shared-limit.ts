// The checks that every limiter must pass. Some libraries start a window with its first request,
// and others at a multiple of its length on the clock. A burst that begins and ends between two
// such multiples is in one window of either kind, so only such a burst has an exact result.
import { randomUUID } from 'node:crypto';
import { setTimeout as pause } from 'node:timers/promises';
import { expect } from '@jest/globals';
import { Redis } from 'ioredis';
import type { RespGroup } from '../redis/group.ts';
import type { Application } from './applications.ts';
import { Deployment, type Statuses } from './deployment.ts';

export const DAY_SECONDS = 86_400;

/** Keeps a burst away from the start of a window, because the leader's clock is not exactly ours. */
const MARGIN_MS = 100;
const BURSTS_MAX = 3;

/** Checks that two instances share one exact limit, and that it starts again after its window. */
export async function expectSharedLimit(application: Application, group: RespGroup): Promise<void> {
  await using deployment = await Deployment.start(application, group);

  const key = await exhaustDailyLimit(deployment);
  if (application.counts !== 'none') {
    const values = await valuesOf(group, key, application.database);
    expect(values).toEqual([application.counts === 'all' ? 200n : 50n]);
  }
  if (application.database !== undefined) expect(await countersOf(group, key)).toEqual([]);

  for (const seconds of application.shortWindows) {
    if (await checkTwoWindows(deployment, group, seconds)) return;
  }
  throw new Error(`12 requests never fit in windows of ${application.shortWindows.join(', ')} s`);
}

/**
 * Returns the key of a limit that has admitted exactly 50 of 200 requests. A burst is repeated if a
 * command timed out, as the first ones can on a busy machine, because some libraries then allow it.
 */
async function exhaustDailyLimit(deployment: Deployment<Application>): Promise<string> {
  for (let burst = 1; ; burst++) {
    const key = randomUUID();
    const { timeouts } = deployment;
    await avoidMidnight();
    const statuses = await deployment.hit(200, { key, limit: 50, seconds: DAY_SECONDS });
    if (deployment.timeouts > timeouts && burst < BURSTS_MAX) continue;
    deployment.expectStatuses(statuses, { 200: 50, 429: 150 });
    return key;
  }
}

/** Waits for the next day in UTC if it begins within two minutes, as it ends some daily windows. */
export async function avoidMidnight(): Promise<void> {
  const leftMs = msUntilNextWindow(DAY_SECONDS);
  if (leftMs < 120_000) await pause(leftMs + MARGIN_MS);
}

/** Reads, over gRPC, the counters that a library keeps for `key`. */
export async function countersOf(
  group: RespGroup,
  key: string,
): Promise<{ name: string; value: bigint }[]> {
  const counters = [];
  for await (const counter of group.counters.list()) {
    if (counter.name.includes(key)) counters.push(counter);
  }
  return counters;
}

/** Reads the values for `key` in a database. gRPC sees only database 0. */
async function valuesOf(group: RespGroup, key: string, database = 0): Promise<bigint[]> {
  if (database === 0) return (await countersOf(group, key)).map(({ value }) => value);
  const redis = new Redis(group.cluster.server(0).respPort, '127.0.0.1', { db: database });
  try {
    const values = [];
    for await (const names of redis.scanStream({ match: `*${key}*`, count: 1_000 })) {
      for (const name of names as string[]) values.push(await redis.get(name));
    }
    return values.filter((value) => value !== null).map(BigInt);
  } finally {
    redis.disconnect();
  }
}

/** Exhausts a limit, and again after its keys have expired. Returns false if it was too slow. */
async function checkTwoWindows(
  deployment: Deployment<Application>,
  group: RespGroup,
  seconds: number,
): Promise<boolean> {
  const rule = { key: randomUUID(), limit: 5, seconds };
  const checkWindow = async (): Promise<boolean> => {
    const statuses = await inOneWindow(seconds, () => deployment.hit(12, rule));
    if (statuses !== undefined) deployment.expectStatuses(statuses, { 200: 5, 429: 7 });
    return statuses !== undefined;
  };
  if (!(await checkWindow())) return false;
  await pause(seconds * 1_000);
  const { database } = deployment.application;
  const haveExpired = async () => (await valuesOf(group, rule.key, database)).length === 0;
  await group.cluster.until('the keys of the window expire', haveExpired);
  return checkWindow();
}

/** Runs `burst` at the start of the next window. Returns undefined if it ran beyond its end. */
async function inOneWindow(
  seconds: number,
  burst: () => Promise<Statuses>,
): Promise<Statuses | undefined> {
  const startMs = Date.now() + msUntilNextWindow(seconds);
  await pause(startMs + MARGIN_MS - Date.now());
  const statuses = await burst();
  return Date.now() < startMs + seconds * 1_000 - MARGIN_MS ? statuses : undefined;
}

function msUntilNextWindow(seconds: number): number {
  return seconds * 1_000 - (Date.now() % (seconds * 1_000));
}
