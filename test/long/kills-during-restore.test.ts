import { expect, it } from '@jest/globals';
import { copiedDisk } from '../support/operator/fake-restore-jobs.ts';
import { RestoreRun } from '../support/operator/restore-run.ts';

const DISKS = [copiedDisk(0), copiedDisk(1, { lastLog: { term: 3, index: 9 } }), copiedDisk(2)];

const SCENARIOS = [
  {
    source: 'a location',
    staged: ['data-c0-0', 's3://backups/newest'],
    start: (run: RestoreRun) => {
      run.create({ location: { s3: { url: 's3://backups' } } });
    },
  },
  {
    source: 'volumes with another name',
    staged: ['data-c0-0', copiedDisk(1).peerId],
    start: (run: RestoreRun) => {
      run.copyVolumes('old', DISKS);
      run.create({ volumes: { clusterName: 'old' } });
    },
  },
  {
    source: 'volumes with the same name',
    staged: ['data-c0-1', copiedDisk(1).peerId],
    start: (run: RestoreRun) => {
      run.copyVolumes('c0', DISKS);
      run.create({ volumes: {} });
    },
  },
];

function expectRestored(run: RestoreRun, staged: readonly string[], killAfter?: number): void {
  const { metadata, status } = run.kubernetes.cluster(0) ?? {};
  expect({ killAfter, ...status }).toMatchObject({
    killAfter,
    voters: 3,
    lineage: { id: `restored-as-${metadata?.uid ?? ''}` },
    restore: { counters: 7 },
  });
  expect([...run.jobs.staged]).toEqual([staged]);
  expect([...run.jobs.copies.keys()].filter((claim) => claim.includes('c0'))).toEqual([]);
  expect(run.jobs.jobs()).toEqual([]);
}

it.each(SCENARIOS)(
  'a restore from $source converges with the operator killed after each of its writes',
  async ({ start, staged }) => {
    const restore = async (killAfter: number): Promise<readonly number[]> => {
      await using run = new RestoreRun();
      run.killAfter = killAfter;
      start(run);
      await run.untilReady();
      expectRestored(run, staged, killAfter);
      expect(run.kills).toBe(killAfter === Infinity ? 0 : 1);
      // A kill after a read or an event leaves the same objects as one after the previous write.
      const { writes } = run.kubernetes.api;
      return writes.filter(({ type }) => type.kind !== 'Event').map(({ number }) => number);
    };
    for (const request of await restore(Infinity)) await restore(request);
  },
);

it.each(SCENARIOS)(
  'a restore from $source converges if each operator survives one more read or write than the last',
  async ({ start, staged }) => {
    await using run = new RestoreRun();
    start(run);
    await run.until(() => {
      const next = run.kubernetes.api.requests.length + run.kills + 1;
      if (run.killAfter === Infinity) run.killAfter = next;
      return run.kubernetes.settled() === 1;
    });
    expectRestored(run, staged);
    expect(run.kills).toBeGreaterThan(10);
  },
);
