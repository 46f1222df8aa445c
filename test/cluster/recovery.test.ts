// Recovery from the permanent loss of a majority. More cases are in long/recovery-faults.test.ts.
import { describe, expect } from '@jest/globals';
import { requires } from '../support/requires.ts';
import { loseNode, returnNode } from './support/nodes.ts';
import {
  boundHolds,
  cluster,
  journal,
  members,
  podsOf,
  promisedBy,
  recoveries,
  reopen,
  setUpRecoveryTests,
  together,
  whole,
} from './support/recovery-fixture.ts';

const MINUTES = 60_000;

const it = requires('expendableNodes', 'root');

setUpRecoveryTests();

/** The operator notes how far the group has come once in a while: some writes must be among that. */
async function someAreNoted(): Promise<void> {
  await cluster.eventually('the operator has noted some of the writes', async () => {
    const { watermark } = await cluster.status();
    const [first] = await journal.acknowledged();
    return first !== undefined && first.at < new Date(watermark?.observedAt ?? 0);
  });
}

describe('two of three members', () => {
  it(
    'that are gone with their nodes and disks cost what the plan says, and join anew',
    async () => {
      const { survivors, others, nodes } = await members();
      const { lineage: { sequence } = { sequence: NaN } } = await cluster.status();
      const before = await Promise.all(others.map(({ ordinal }) => cluster.incarnation(ordinal)));
      await journal.begin();
      await someAreNoted();
      await together(nodes, loseNode);
      await journal.end();
      const start = performance.now();
      const name = await recoveries.begun();
      const plan = await recoveries.planned(name);
      expect(plan).toMatchObject({
        survivors: podsOf(survivors),
        needsAcceptMissing: [],
        needsAcceptUnfenced: [],
      });
      expect(await promisedBy(plan)).not.toEqual([]);
      await recoveries.approve(name, plan);
      await reopen(name);
      await boundHolds('nodes and disks of two of three', plan);
      await together(nodes, returnNode);
      await whole(name, 3);
      await boundHolds('the same, once all have joined', plan);
      const seconds = ((performance.now() - start) / 1_000).toFixed(0);
      process.stderr.write(`from the loss to Completed: ${seconds} s\n`);
      const after = await Promise.all(others.map(({ ordinal }) => cluster.incarnation(ordinal)));
      expect(after.filter((one) => before.includes(one))).toEqual([]);
      const { lineage } = await cluster.status();
      expect(lineage).toEqual({ id: plan.newLineage, sequence: sequence + 1 });
    },
    10 * MINUTES,
  );
});
