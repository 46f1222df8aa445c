import { afterEach, beforeEach, describe, expect, it } from '@jest/globals';
import { ATOMIC_BACKUP, type BackupStatus } from '../../operator/api/atomic-backup.ts';
import { JOBS } from '../../operator/resources/resource-types.ts';
import { BackupRig } from '../support/operator/backup-rig.ts';

let rig: BackupRig;
beforeEach(() => {
  rig = new BackupRig();
  rig.start();
});
afterEach(() => rig.stop());

/** Recreates a backup with a new UID and this status. */
async function restore(name: string, status?: BackupStatus): Promise<void> {
  const { metadata, spec } = rig.backup(name) ?? {};
  const { annotations = {}, labels = {} } = metadata ?? {};
  const key = { namespace: 'demo', name };
  rig.api.remove(ATOMIC_BACKUP, key);
  rig.api.put(ATOMIC_BACKUP, {
    metadata: { ...key, annotations, labels },
    spec,
    ...(status && { status }),
  });
  await rig.poll();
}

describe('an AtomicBackup that is restored with its namespace', () => {
  it.each([
    { was: 'complete', withStatus: false, state: 'Complete/Restored' },
    { was: 'complete', withStatus: true, state: 'Complete/Verified' },
    { was: 'running', withStatus: false, state: 'Unknown/Restored' },
    { was: 'running', withStatus: true, state: 'Unknown/Restored' },
    { was: 'failed', withStatus: false, state: 'Unknown/Restored' },
  ])(
    'is $state if it was $was (with its status: $withStatus)',
    async ({ was, withStatus, state }) => {
      await rig.create();
      await rig.request('old');
      if (was === 'complete') rig.jobs.succeed();
      if (was === 'failed') rig.jobs.fail({ reason: 'AccessDenied', message: 'wrong key' });
      await rig.poll();
      await restore('old', withStatus ? rig.backup('old')?.status : undefined);
      expect(rig.state('old')).toContain(state);
      // GitOps tools look for Stalled and Reconciling, and the alert for the problem BackupFailed.
      expect(rig.backup('old')?.status?.conditions?.map(({ type }) => type)).toEqual(['Complete']);
      expect(rig.backedUp()).not.toContain('Failed');
      expect(rig.api.peekAll(JOBS)).toEqual([]);
    },
  );

  it('stays until retention has passed its stored backup, if it was scheduled', async () => {
    const name = 'c0-20260101-0002';
    await rig.create({ schedule: '*/2 * * * *', retention: { count: 2 } });
    const phases = [];
    for (const time of ['00:02', '00:04', '00:06']) {
      await rig.until(time);
      rig.jobs.succeed();
      await rig.poll();
      if (time === '00:02') await restore(name);
      phases.push(rig.phases()[name]);
    }
    expect(phases).toEqual(['Complete', 'Complete', undefined]);
  });
});
