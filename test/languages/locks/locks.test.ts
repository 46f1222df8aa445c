import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { FIRST_OUTPUTS, runRecipe } from '../../support/documents/recipes.ts';
import { requires } from '../../support/requires.ts';
import { RespGroup } from '../redis/group.ts';
import { LOCK_APPLICATIONS } from './applications.ts';
import { expectOneHolder } from './one-holder.ts';

// The long election timeout keeps a busy machine from causing an election.
const group = new RespGroup(3_000);

beforeAll(() => group.start());
afterAll(() => group[Symbol.asyncDispose]());

describe('a lock of two instances has one holder, also after the leader is killed', () => {
  for (const application of LOCK_APPLICATIONS) {
    requires(...application.facilities)(application.name, () =>
      expectOneHolder(application, group),
    );
  }
});

it('the recipe for the Redis port fences off a holder that has paused', async () => {
  const url = `redis://127.0.0.1:${group.cluster.server(0).respPort}`;
  const command = ['env', `REDIS_URL=${url}`, process.execPath] as const;
  expect(await runRecipe([...command, 'examples/redis-lock/main.ts'], '')).toBe(FIRST_OUTPUTS.lock);
  expect(await group.counters.lookup('lock:report')).toMatchObject({ exists: false });
});
