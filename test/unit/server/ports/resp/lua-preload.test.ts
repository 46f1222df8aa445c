import { expect, it } from '@jest/globals';
import { LuaPreload } from '../../../../../server/ports/resp/procedures/lua-preload.ts';
import { silentLogger } from '../../../../../common/logging/logger.ts';
import { ManualClock } from '../../../../support/manual-clock.ts';
import { peer } from '../../../../support/raft/core-cluster.ts';

/** Starts a leader without Lua. `told` lists the members that it has told to load Lua. */
function startedLeader(othersHaveLua: boolean) {
  const clock = new ManualClock();
  const told: string[] = [];
  const evaluator = {
    hasLua: false,
    preloadLua: () => {
      evaluator.hasLua = true;
    },
  };
  const others = [peer('b'), peer('c')];
  const preload = new LuaPreload({
    node: {
      peer: peer('a'),
      leaderId: () => peer('a'),
      formatStatus: () => ({
        version: 7,
        older: [],
        keeping: [],
        unknown: [],
        unbound: [],
        others,
      }),
    },
    evaluator,
    exchange: (member, hasLua) => {
      if (hasLua) told.push(member);
      return Promise.resolve(othersHaveLua);
    },
    clock,
    logger: silentLogger,
  });
  const close = (): void => {
    preload.close();
  };
  return { clock, evaluator, others, told, [Symbol.dispose]: close };
}

it('loads Lua at a restarted member that leads at once', async () => {
  using leader = startedLeader(true);
  await leader.clock.advance(1_000);
  expect(leader.evaluator.hasLua).toBe(true);
});

it('tells each member once after the first script, although it has asked them before', async () => {
  using leader = startedLeader(false);
  await leader.clock.advance(1_000);
  expect(leader.evaluator.hasLua).toBe(false);
  leader.evaluator.preloadLua();
  await leader.clock.advance(5_000);
  expect(leader.told).toEqual(leader.others);
});
