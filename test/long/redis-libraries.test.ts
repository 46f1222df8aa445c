// The libraries that take too long to install or to start for CI.
import { afterAll, beforeAll, describe, expect } from '@jest/globals';
import { LONG_APPLICATIONS } from '../languages/limiters/applications.ts';
import { Deployment, type Program } from '../languages/limiters/deployment.ts';
import { avoidMidnight, expectSharedLimit } from '../languages/limiters/shared-limit.ts';
import { LONG_LOCK_APPLICATIONS } from '../languages/locks/applications.ts';
import { expectOneHolder } from '../languages/locks/one-holder.ts';
import { litellmInterpreter } from '../languages/programs.ts';
import { RespGroup } from '../languages/redis/group.ts';
import { requires } from '../support/requires.ts';
import { RawClient } from '../support/resp/raw-client.ts';

const LITELLM: Program = {
  command: async (redisPort, port) => [
    await litellmInterpreter(),
    'test/long/litellm/main.py',
    String(redisPort),
    String(port),
  ],
};

// The long election timeout keeps two starting JVMs from causing an election.
const group = new RespGroup(3_000);

beforeAll(() => group.start());
afterAll(() => group[Symbol.asyncDispose]());

describe('two instances share an exact limit, which starts again after its window', () => {
  for (const application of LONG_APPLICATIONS) {
    requires(...application.facilities)(application.name, () =>
      expectSharedLimit(application, group),
    );
  }
});

describe('a lock of two instances has one holder, also after the leader is killed', () => {
  for (const application of LONG_LOCK_APPLICATIONS) {
    requires(...application.facilities)(application.name, () =>
      expectOneHolder(application, group),
    );
  }
});

requires('python3')('two instances of LiteLLM share their spend and their budget', async () => {
  await avoidMidnight();
  await using deployment = await Deployment.start(LITELLM, group);
  const complete = (count: number) => deployment.send(count, (url) => fetch(`${url}/complete`), 1);
  deployment.expectStatuses(await complete(4), { 200: 4 });

  // Each instance adds its costs and reads the sum once a second.
  for (const url of deployment.urls) {
    const knowsSum = async () => (await (await fetch(`${url}/spend`)).text()) === '0.0015';
    await group.cluster.until(`${url} knows the spend of both instances`, knowsSum);
  }
  using client = await RawClient.connect(deployment.leader.respPort);
  expect(await client.call('GET', 'provider_spend:openai:1d')).toBe('$6\r\n0.0015\r\n');
  deployment.expectStatuses(await complete(2), { 429: 2 });
});
