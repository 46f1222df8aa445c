// The other way out of a history conflict; operator.test.ts keeps the leader's history.
import { expect } from '@jest/globals';
import { requires } from '../../support/requires.ts';
import {
  cluster,
  recoveries,
  reopen,
  setUpRecoveryTests,
  waitForCompletion,
} from '../support/recovery-fixture.ts';
import { loseWriteOfMajority } from '../support/stale-majority.ts';
import { DATA_LOSS } from '../../../operator/api/conditions/recorded-problems.ts';

const MINUTES = 60_000;

const it = requires('expendableNodes', 'root');

setUpRecoveryTests();

it(
  'recovers the writes that only a member in a history conflict holds',
  async () => {
    await loseWriteOfMajority(cluster);
    await cluster.kubectl('delete', 'pvc', 'data-counters-0', 'data-counters-2', '--wait=false');
    await cluster.kubectl('delete', 'pod', 'counters-0', 'counters-2');
    const name = await recoveries.waitForActive();
    const plan = await recoveries.waitForPlan(name);
    expect(plan).toMatchObject({ survivors: ['counters-1'], kept: { what: 'Unknown' } });
    await recoveries.approve(name, plan);
    await reopen(name);
    await waitForCompletion(name, 3);
    expect(await cluster.valueOf('8')).toBe('120');
    expect((await cluster.status()).historyConflict).toBeUndefined();
    expect(await cluster.problem(...DATA_LOSS)).toBe('');
  },
  10 * MINUTES,
);
