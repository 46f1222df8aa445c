import { describe, expect, it } from '@jest/globals';
import { mutantOf } from './mutants/all-mutants.ts';
import { hunt } from './mutants/hunt.ts';

/** A sample of mutants that are detected quickly. `npm run mutants` runs all of them. */
const FAST = [
  'commits entries of older terms by counting',
  'does not check its log records',
  'applies a forwarded write twice',
  'does not remember settlements',
  'counts an event again if it has other keys',
  'uses the voters of a reset before its lineage is durable',
];

describe('the simulation', () => {
  it.each(FAST)('detects a mutant that %s', async (name) => {
    expect((await hunt(mutantOf(name), 60)).foundBy).toBeDefined();
  });
});
