import { randomUUID } from 'node:crypto';
import { afterAll, beforeAll, describe, expect } from '@jest/globals';
import { leasePort } from '../../support/network/port-lease.ts';
import { requires } from '../../support/requires.ts';
import {
  envoyRateLimitService,
  goLimiters,
  limitersInterpreter,
  redisExporter,
} from '../programs.ts';
import { RespGroup } from '../redis/group.ts';
import { APPLICATIONS, ENVOY_SERVICE, SLIDING_WINDOW, askEnvoyService } from './applications.ts';
import { Deployment } from './deployment.ts';
import { DAY_SECONDS, avoidMidnight, countersOf, expectSharedLimit } from './shared-limit.ts';
import { WebServer } from './web-server.ts';

const EXPORTER_PORT = leasePort();

// The long election timeout keeps a busy machine from causing an election.
const group = new RespGroup(3_000);

beforeAll(async () => {
  // Downloads and compilers overlap. A failed build is reported by the test that needs it.
  const builds = [envoyRateLimitService, limitersInterpreter, redisExporter, goLimiters];
  await Promise.allSettled(builds.map((build) => build()));
  await group.start();
});
afterAll(() => group[Symbol.asyncDispose]());

describe('two instances share an exact limit, which starts again after its window', () => {
  for (const application of APPLICATIONS) {
    requires(...application.facilities)(application.name, () =>
      expectSharedLimit(application, group),
    );
  }
});

requires('python3')('the sliding window of limits weighs the previous window', async () => {
  await using deployment = await Deployment.start(SLIDING_WINDOW, group);
  const rule = { key: randomUUID(), limit: 10, seconds: DAY_SECONDS };
  deployment.expectStatuses(await deployment.hit(30, rule), { 200: 10, 429: 20 });

  // The library derives the time from the key's TTL, which starts at two windows. With 55 % of a
  // window left, it renames the key and counts 5 of its 10 requests.
  for (const { name } of await countersOf(group, rule.key)) {
    await group.counters.expire(name, DAY_SECONDS * 550);
  }
  deployment.expectStatuses(await deployment.hit(30, rule), { 200: 5, 429: 25 });
  const values = (await countersOf(group, rule.key)).map(({ value }) => value);
  expect(new Set(values)).toEqual(new Set([10n, 5n]));
});

requires('go')('envoyproxy/ratelimit blocks a request that also has a 600-byte value', async () => {
  await using deployment = await Deployment.start(ENVOY_SERVICE, group);
  const send = (apiKey: string) =>
    deployment.send(12, (url) =>
      askEnvoyService(url, [
        { entries: [{ key: 'remote_address', value: '192.0.2.1' }] },
        { entries: [{ key: 'api_key', value: apiKey }] },
      ]),
    );
  await avoidMidnight();
  deployment.expectStatuses(await send('short'), { 200: 5, 429: 7 });
  deployment.expectStatuses(await send('k'.repeat(600)), { 429: 12 });
});

requires('go')('redis_exporter exports the keys in --check-single-keys', async () => {
  await group.counters.add('orders', 41n);
  const flags = [
    `--redis.addr=redis://127.0.0.1:${group.cluster.server(0).respPort}`,
    `--web.listen-address=127.0.0.1:${EXPORTER_PORT}`,
    '--check-single-keys=orders',
  ];
  await using exporter = new WebServer([await redisExporter(), ...flags], EXPORTER_PORT);
  await exporter.listening();
  const lines = (await (await fetch(`${exporter.url}/metrics`)).text()).split('\n');
  expect(lines).toContain('redis_up 1');
  expect(lines).toContain('redis_key_value{db="db0",key="orders"} 41');
  expect(lines).toContain('redis_key_size{db="db0",key="orders"} 2');
});
