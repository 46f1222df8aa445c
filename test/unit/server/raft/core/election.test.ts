import { expect, it } from '@jest/globals';
import { CoreCluster } from '../../../../support/raft/core-cluster.ts';

const SAVE_MS = 2_000;

it('elects the first of three candidates, although its voters save as slowly as it does', () => {
  const cluster = new CoreCluster('abcde');
  const { term } = cluster.state('a').hardState;
  for (const node of cluster.nodes.values()) node.diskIsFast = false;
  const save = (letters: string): void => {
    for (const letter of letters) {
      cluster.flushDisk(letter);
      cluster.settle();
    }
  };
  // No member hears of a candidate until that one has saved its term.
  cluster.now += 2_000;
  for (const letter of 'abc') {
    cluster.tick(letter);
    cluster.settle();
    expect(cluster.state(letter).role.type).toBe('candidate');
  }
  cluster.run(SAVE_MS);
  save('abc');
  cluster.run(SAVE_MS - 100);
  save('de');
  expect(cluster.state('a')).toMatchObject({
    role: { type: 'leader' },
    hardState: { term: term + 1 },
  });
});
