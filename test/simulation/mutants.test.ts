import { describe, expect, it } from '@jest/globals';
import { mutantOf } from './mutants/all-mutants.ts';
import { hunt } from './mutants/hunt.ts';

/** Of each kind one that is found fast; `npm run mutants` hunts them all. */
const FAST = [
  'saves its term without its vote',
  'keeps its own entries where the leader has others',
  'commits entries of older terms by counting',
  'uses a configuration only once it is committed',
  'answers reads before an entry of its own term is committed',
  'does not check its log records',
  'keeps 64-bit values in JavaScript numbers',
  'obeys the voters of a reset before its history is durable',
];

describe('the simulation', () => {
  it.each(FAST)('finds a product that %s', async (name) => {
    expect((await hunt(mutantOf(name), 60)).foundBy).toBeDefined();
  });
});
