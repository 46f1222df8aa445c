import { describe, expect, it } from '@jest/globals';
import { mutantOf } from '../simulation/mutants/all-mutants.ts';
import { hunt } from '../simulation/mutants/hunt.ts';

/** A sample of mutants that are detected quickly. `npm run mutants` runs all of them. */
const FAST = [
  'saves its term without its vote',
  'keeps entries that conflict with the leader',
  'commits entries of older terms by counting',
  'uses a configuration only once it is committed',
  'serves reads before an entry of its own term is committed',
  'does not check its log records',
  'keeps 64-bit values in JavaScript numbers',
  'applies a forwarded write twice',
  'returns a stored result for other arguments',
  'expires keys by its local clock',
  'applies half of a transaction',
  'returns an expired reservation twice',
  'commits a read as a barrier',
  'omits request IDs from its snapshots',
  'uses the voters of a reset before its lineage is durable',
  'counts a responsive member whose sync is stalled in the fault tolerance',
  'ignores the commit positions of clients',
];

describe('the simulation', () => {
  it.each(FAST)('detects a mutant that %s', async (name) => {
    expect((await hunt(mutantOf(name), 60)).foundBy).toBeDefined();
  });
});
