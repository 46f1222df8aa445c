import { afterEach, beforeEach, expect, it } from '@jest/globals';
import { ATOMIC_BACKUP } from '../../operator/api/atomic-backup.ts';
import { ATOMIC_CLUSTER } from '../../operator/api/atomic-cluster.ts';
import { ANNOTATIONS } from '../../operator/api/names.ts';
import { choiceBackup } from '../../operator/backup/backup-object.ts';
import { BackupRig } from '../support/operator/backup-rig.ts';
import { flagOf, variableOf } from '../support/operator/fake-backup-jobs.ts';

const STORED = '20251231T100000Z-1a2b3c4d';

let rig: BackupRig;

beforeEach(() => {
  rig = new BackupRig();
  rig.start();
});

afterEach(() => rig.stop());

function cluster() {
  const found = rig.kubernetes.cluster(0);
  if (found === undefined) throw new Error('the cluster does not exist');
  return found;
}

async function succeed(missingBackup?: string): Promise<void> {
  rig.jobs.succeed({ missingBackup });
  await rig.poll();
}

it('reports a backup whose writes are missing, and records the decision with another', async () => {
  await rig.createReady();
  await rig.poll();
  await succeed(STORED);
  expect(rig.kubernetes.problem('HistoryConflict')).toContain(`--from-backup ${STORED}`);
  expect(rig.kubernetes.problem('HistoryConflict')).toMatch(
    /Stop the applications that write.*Both histories have a backup/,
  );
  expect(rig.kubernetes.condition('Stalled')).toMatchObject({
    status: 'True',
    message: expect.stringContaining('accept-history'),
  });
  const annotations = { [ANNOTATIONS.acceptHistory]: cluster().status?.historyConflict?.id ?? '' };
  await rig.request('undecided');
  expect(flagOf(rig.jobs.only, '--keep')).toBeUndefined();
  expect(variableOf(rig.jobs.only, 'ATOMIC_ABANDON')).toBeUndefined();
  await succeed(STORED);

  rig.api.put(ATOMIC_CLUSTER, { ...cluster(), metadata: { ...cluster().metadata, annotations } });
  await rig.poll();
  expect(variableOf(rig.jobs.only, 'ATOMIC_ABANDON')).toBe(STORED);
  await succeed();
  await rig.until('00:06');
  expect(rig.jobs.active).toEqual([]);
  expect(rig.kubernetes.problem('HistoryConflict')).toBe('');
  await rig.request('decided');
  expect(flagOf(rig.jobs.only, '--keep')).toBe('7');
});

it('records no choice that a recovery has not requested', async () => {
  await rig.create();
  rig.api.put(ATOMIC_BACKUP, choiceBackup(cluster(), { lineage: 'x.1' }));
  await rig.poll();
  expect(variableOf(rig.jobs.only, 'ATOMIC_CHOOSE_LINEAGE')).toBeUndefined();
});
