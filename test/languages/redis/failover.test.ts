import { describe, expect } from '@jest/globals';
import { budget } from '../../support/budget.ts';
import { requires } from '../../support/requires.ts';
import { Counting } from './counting.ts';
import { RespGroup } from './group.ts';
import { LIBRARIES } from './libraries.ts';

const KILLS = budget({ short: 3, long: 8 });
/** The first timeout is the default. The second is longer than a command may wait. */
const FREEZES = [
  { electionTimeoutMs: 1_000, mustFail: false },
  { electionTimeoutMs: 5_000, mustFail: true },
];
/** redis-py removes the error code and, in a pipeline, names the command. */
const SERVER_ERROR = /(outcome unknown|not applied): /;

const withAllLibraries = requires(...LIBRARIES.flatMap(({ facilities }) => facilities));

/** Starts `group` and a client of each library at its first member. */
async function startCounting(group: RespGroup, running: AsyncDisposableStack): Promise<Counting[]> {
  await group.start();
  const port = group.cluster.server(0).respPort;
  const drivers = await Promise.all(
    LIBRARIES.map(async ({ name, open }) => ({ name, driver: await open(port, 'default') })),
  );
  return drivers.map(({ name, driver }) => running.use(new Counting(driver, name)));
}

/** Waits until every caller has new values or errors. */
async function untilMore(
  what: 'values' | 'errors',
  group: RespGroup,
  countings: readonly Counting[],
): Promise<void> {
  const lists = countings.flatMap(({ callers }) => callers.map((caller) => caller[what]));
  const before = lists.map((list) => ({ list, length: list.length }));
  await group.cluster.until(`every caller has more ${what}`, () =>
    Promise.resolve(before.every(({ list, length }) => list.length > length)),
  );
}

/** Stops the callers and returns what the tests check. */
async function outcomeOf(group: RespGroup, counting: Counting) {
  await counting.stop();
  const { key, callers, increments } = counting;
  const returned = callers.flatMap(({ values }) => values);
  return {
    key,
    increments,
    total: await group.valueOf(key),
    returned: returned.length,
    errors: callers.flatMap(({ errors }) => errors),
    duplicates: returned.length - new Set(returned).size,
    outOfOrder: callers.flatMap(({ values }) =>
      values.filter((value, at) => value <= (values[at - 1] ?? 0)),
    ),
  };
}

describe('Redis clients with default settings at a surviving member', () => {
  withAllLibraries(`count exactly and in order through ${KILLS} leader kills`, async () => {
    await using running = new AsyncDisposableStack();
    const group = running.use(new RespGroup());
    const { cluster } = group;
    const countings = await startCounting(group, running);
    for (let kill = 0; kill < KILLS; kill++) {
      await untilMore('values', group, countings);
      const leader = await group.leaderOtherThan(cluster.server(0));
      await cluster.kill(leader);
      await untilMore('values', group, countings);
      cluster.restart(leader);
      await cluster.serving(leader);
    }

    for (const counting of countings) {
      const outcome = await outcomeOf(group, counting);
      const { key, increments } = outcome;
      const counts = { increments, total: increments, returned: increments };
      expect(outcome).toEqual({ key, ...counts, errors: [], duplicates: 0, outOfOrder: [] });
    }
  });

  for (const { electionTimeoutMs, mustFail } of FREEZES) {
    withAllLibraries(
      `never time out while the leader is frozen, with an election timeout of ${electionTimeoutMs} ms`,
      async () => {
        await using running = new AsyncDisposableStack();
        const group = running.use(new RespGroup(electionTimeoutMs));
        const countings = await startCounting(group, running);
        await untilMore('values', group, countings);
        const leader = await group.leaderOtherThan(group.cluster.server(0));
        leader.child.kill('SIGSTOP');
        // The first new values may have been committed before the freeze.
        await untilMore(mustFail ? 'errors' : 'values', group, countings);
        await untilMore('values', group, countings);
        leader.child.kill('SIGCONT');
        await group.cluster.serving(leader);
        await untilMore('values', group, countings);

        for (const counting of countings) {
          const outcome = await outcomeOf(group, counting);
          expect(outcome).toMatchObject({ duplicates: 0, outOfOrder: [] });
          expect(outcome.errors.filter((error) => !SERVER_ERROR.test(error))).toEqual([]);
          expect(outcome.total).toBeGreaterThanOrEqual(outcome.returned);
          expect(outcome.total).toBeLessThanOrEqual(outcome.increments);
        }
      },
    );
  }
});
