import { expect, it } from '@jest/globals';
import { isSavingHardState } from '../../../../../server/raft/core/state.ts';
import { CoreCluster, peer } from '../../../../support/raft/core-cluster.ts';

const STEP_MS = 20;
const SEEDS = 20;
/** Ten saves of the slowest disk that docs/concepts/guarantees.md permits. */
const ELECTION_MS_MAX = 20_000;

/** Starts members that need these times to save a term and vote. Returns whether they elect a leader. */
function elects(savesMs: readonly number[], seed: number): boolean {
  const letters = 'abcde'.slice(0, savesMs.length);
  const cluster = new CoreCluster(letters, { seed });
  const savedAt = new Map<string, number>();
  for (const node of cluster.nodes.values()) node.diskIsFast = false;
  while (cluster.leaders().length === 0 && cluster.now < ELECTION_MS_MAX) {
    cluster.now += STEP_MS;
    for (const [at, saveMs] of savesMs.entries()) {
      const letter = letters.charAt(at);
      cluster.tick(letter);
      const isSaving = isSavingHardState(cluster.state(letter));
      const dueAt = savedAt.get(letter) ?? cluster.now + (isSaving ? saveMs : 0);
      savedAt.set(letter, dueAt);
      if (cluster.now >= dueAt) {
        savedAt.delete(letter);
        cluster.flushDisk(letter);
      }
      cluster.settle();
    }
  }
  return cluster.leaders().length > 0;
}

// Several members become candidates, because none hears of a rival until that one has saved its term.
it.each([
  [[2_000, 2_000, 2_000]],
  [[1_200, 1_200, 2_000]],
  [[2_000, 2_000, 2_000, 2_000, 2_000]],
  [[1_400, 1_400, 1_400, 2_000, 2_000]],
  [[1_000, 1_000, 1_000, 2_000, 2_000]],
  [[600, 600, 600, 2_000, 2_000]],
])('elects a leader among members whose saves take %j ms', (savesMs) => {
  const seeds = Array.from({ length: SEEDS }, (_, at) => at + 1);
  expect(seeds.filter((seed) => !elects(savesMs, seed))).toEqual([]);
});

it('repeats the vote request of a slow candidate, instead of waiting for its long timeout', () => {
  const cluster = new CoreCluster('abc');
  cluster.crash('c');
  cluster.node('a').diskIsFast = false;
  cluster.now += 2_000;
  cluster.tick('a');
  cluster.settle();
  const { term } = cluster.state('a').hardState;
  cluster.isolate('a');
  cluster.run(3_000);
  cluster.node('a').diskIsFast = true;
  cluster.flushDisk('a');
  cluster.settle();
  // Only a can win, as if it had the longer log.
  cluster.deliver = (message) => message.type !== 'voteRequest' || message.from === peer('a');
  cluster.run(1_000);
  expect(cluster.state('a')).toMatchObject({ role: { type: 'leader' }, hardState: { term } });
});
