import { afterEach, beforeEach, describe, expect, it } from '@jest/globals';
import { basename } from 'node:path';
import { keptOf, packKept, type Kept } from '../../common/backup/retention.ts';
import { ATOMIC_BACKUP } from '../../operator/api/atomic-backup.ts';
import { atomicClusterSpecSchema } from '../../operator/api/cluster/cluster-spec.ts';
import { admit, keepOf } from '../../operator/backup/admission.ts';
import { scheduledBackup } from '../../operator/backup/backup-object.ts';
import type { ClusterBackups } from '../../operator/backup/backup-view.ts';
import { BackupRig, BUCKET } from '../support/operator/backup-rig.ts';
import { flagOf, variableOf } from '../support/operator/fake-backup-jobs.ts';

const C0 = { namespace: 'demo', name: 'c0' };
const schedule = '*/2 * * * *';
const at = (time: string): string => `c0-20260101-${time}`;

let rig: BackupRig;

beforeEach(() => {
  rig = new BackupRig();
  rig.start();
});

afterEach(() => rig.stop());

/** Ends the backup that is running at each of these times. */
async function endAt(times: readonly string[], how: 'succeed' | 'fail' = 'succeed'): Promise<void> {
  for (const time of times) {
    await rig.until(time);
    if (how === 'succeed') rig.jobs.succeed();
    else rig.jobs.fail({ reason: 'AccessDenied', message: 'wrong key' });
    await rig.poll();
  }
}

/** Lets time pass without an operator. */
async function downUntil(time: string): Promise<void> {
  await rig.stop();
  await rig.until(time);
  rig.start();
  await rig.poll();
}

describe('a schedule', () => {
  it('creates one backup at each time, even if the previous one was deleted', async () => {
    await rig.create({ schedule });
    await rig.until('00:01:59');
    expect(rig.phases()).toEqual({});
    await endAt(['00:02']);
    expect(rig.phases()).toEqual({ [at('0002')]: 'Complete' });
    expect(rig.kubernetes.cluster(0)?.status?.backup).toMatchObject({
      lastScheduleTime: '2026-01-01T00:02:00Z',
      nextScheduleTime: '2026-01-01T00:04:00Z',
    });
    rig.api.remove(ATOMIC_BACKUP, { ...C0, name: at('0002') });
    await downUntil('00:03');
    expect(rig.phases()).toEqual({});
    await rig.until('00:04');
    expect(rig.phases()).toEqual({ [at('0004')]: 'Running' });
  });

  it('follows its time zone', async () => {
    await rig.create({ schedule: '2 1 * * *', timeZone: 'Europe/Berlin' });
    await rig.until('00:02');
    expect(rig.phases()).toEqual({ [at('0002')]: 'Running' });
  });

  it('runs only the latest time that a stopped operator missed', async () => {
    await rig.create({ schedule });
    await downUntil('20:01');
    await endAt(['20:01:10']);
    expect(rig.phases()).toEqual({ [at('2000')]: 'Complete' });
  });

  it('runs only the latest time that passed during a slow backup', async () => {
    await rig.create({ schedule });
    await rig.until('00:09');
    expect(rig.phases()).toEqual({ [at('0002')]: 'Running' });
    await endAt(['00:09']);
    expect(rig.phases()).toEqual({ [at('0002')]: 'Complete', [at('0008')]: 'Running' });
  });

  it('skips old scheduled backups that were recreated without their status', async () => {
    await rig.create({ schedule });
    await rig.stop();
    await rig.until('00:07');
    for (const minute of [2, 4, 6]) {
      rig.api.put(
        ATOMIC_BACKUP,
        scheduledBackup({ metadata: C0 }, Date.UTC(2026, 0, 1, 0, minute)),
      );
    }
    await downUntil('00:07');
    expect(Object.values(rig.phases())).toEqual(['Unknown', 'Unknown', 'Running']);
    expect(rig.state(at('0002'))).toMatch(/^Unknown\/Superseded/);
  });

  it('is not stopped by a backup that claims a future time', async () => {
    await rig.create({ schedule });
    rig.api.put(ATOMIC_BACKUP, scheduledBackup({ metadata: C0 }, Date.UTC(2040, 0)));
    await endAt(['00:01', '00:02']);
    expect(rig.phases()).toMatchObject({ [at('0002')]: 'Complete' });
  });

  it.each([
    ['spec.backup.suspend', { suspend: true }, {}],
    ['spec.hibernate', {}, { hibernate: true }],
  ])('is suspended by %s', async (field, policy, spec) => {
    await rig.create({ schedule });
    rig.configure({ schedule, ...policy }, spec);
    await downUntil('05:00');
    expect(rig.phases()).toEqual({});
    expect(rig.backedUp()).toContain(`BackupSuspended: ${field}`);
    expect(rig.kubernetes.cluster(0)?.status?.backup?.nextScheduleTime).toBeUndefined();
  });

  it.each([{ schedule: '61 * * * *' }, { schedule, timeZone: 'Mars/Olympus' }])(
    '%j stalls the cluster, which serves and can be backed up on demand',
    async (policy) => {
      await rig.create();
      rig.configure(policy);
      await rig.request('manual');
      await endAt(['00:03']);
      expect(rig.phases()).toEqual({ manual: 'Complete' });
      expect(rig.backedUp()).toMatch(/^BackupSettingsInvalid: the schedule .* cannot be used/);
      expect(rig.kubernetes.condition('Stalled')?.reason).toBe('SettingNotApplied');
      expect(rig.kubernetes.condition('Available')?.status).toBe('True');
    },
  );

  it('is overdue an hour after the first time that was not met', async () => {
    await rig.create({ schedule });
    await endAt(['00:02']);
    rig.configure({ schedule }, { paused: true });
    await downUntil('01:03');
    expect(rig.backedUp()).toMatch(/^Complete/);
    await rig.until('01:05');
    expect(rig.backedUp()).toMatch(/^BackupOverdue: .* at 2026-01-01T00:04:00Z: .*is paused/);
  });
});

describe('retention', () => {
  beforeEach(() => rig.create({ schedule, retention: { count: 2 } }));

  it('deletes expired scheduled backups, and keeps one on demand', async () => {
    await rig.request('manual');
    await endAt(['00:01', '00:02', '00:04', '00:06']);
    const kept = { manual: 'Complete', [at('0004')]: 'Complete', [at('0006')]: 'Complete' };
    expect(rig.phases()).toEqual(kept);
    const urls = Object.keys(kept).map((name) => rig.backup(name)?.status?.location?.s3?.url);
    expect(urls).toEqual(rig.jobs.stored);
  });

  it('marks a backup on demand after eight later ones, and names those to the Jobs', async () => {
    for (let number = 0; number <= 8; number++) {
      await rig.request(`manual-${number}`);
      rig.jobs.succeed();
      await rig.poll();
    }
    expect(rig.phases()).toMatchObject({ 'manual-0': 'Expired', 'manual-1': 'Complete' });
    expect(rig.backup('manual-0')?.status?.conditions).toMatchObject([{ status: 'False' }]);
    await rig.until('00:02');
    const names = rig.jobs.stored.map((location) => basename(location));
    expect(variableOf(rig.jobs.only, 'ATOMIC_ON_DEMAND_NAMES')).toBe(names.join(','));
    expect(variableOf(rig.jobs.only, 'ATOMIC_ON_DEMAND')).toBeUndefined();
  });

  it.each([
    [{}, ['7', '24', '7']],
    [{ count: 7 }, ['7', '24', '7']],
    [{ count: 7, daily: 30 }, ['7', '0', '30']],
    [{ hourly: 0 }, ['7', undefined, undefined]],
    [{ count: 8 }, ['8', undefined, undefined]],
  ])('of %j keeps the newest, hourly and daily backups %j', async (retention, numbers) => {
    rig.configure({ schedule, retention });
    await endAt(['00:02']);
    await rig.until('00:04');
    const flags = ['--keep', '--keep-hourly', '--keep-daily'];
    expect(flags.map((flag) => flagOf(rig.jobs.only, flag))).toEqual(numbers);
  });

  it.each([
    ['list', (kept: Kept) => ({ kept })],
    ['packed list', (kept: Kept) => ({ packedKept: packKept(kept) })],
  ])(
    'drops a backup between two that the hourly or daily retention has kept, by a %s',
    async (_, report) => {
      rig.configure({ schedule, retention: { count: 1, daily: 2 } });
      await endAt(['00:02', '00:04']);
      await rig.until('00:06');
      const [oldest = ''] = rig.jobs.stored.map((location) => basename(location));
      rig.jobs.succeed({
        oldestKept: oldest,
        kept: undefined,
        ...report(keptOf([oldest, '20260101T000600Z-new'])),
      });
      await rig.poll();
      expect(Object.keys(rig.phases())).toEqual([at('0002'), at('0006')]);
    },
  );

  it('limits the AtomicBackups while the Jobs delete nothing', async () => {
    const minutes = Array.from({ length: 28 }, (_, index) =>
      String(2 * index + 2).padStart(2, '0'),
    );
    for (const minute of minutes) {
      await rig.until(`00:${minute}`);
      rig.jobs.succeed({ oldestKept: '2025', kept: undefined });
    }
    await rig.poll();
    const kept = minutes.filter((minute) => minute !== '06' && minute !== '08');
    expect(Object.keys(rig.phases())).toEqual(kept.map((minute) => at(`00${minute}`)));
  });

  it('keeps the last complete backup and the last three failures', async () => {
    await endAt(['00:02']);
    await endAt(['00:04', '00:06', '00:08', '00:10'], 'fail');
    expect(Object.keys(rig.phases())).toEqual(['0002', '0006', '0008', '0010'].map(at));
    expect(rig.backedUp()).toMatch(/^BackupFailed: .*0010 failed: wrong key; .*0002/);
  });

  it.each([
    ['another prefix', { s3: { url: 's3://bucket/other' } }],
    ['another endpoint', { s3: { url: 's3://bucket/daily', endpoint: 'https://other.example' } }],
  ])('does not mark the backups in %s', async (_, destination) => {
    await rig.request('elsewhere', { destination });
    await endAt(['00:01', '00:02', '00:04', '00:06']);
    expect(rig.phases()).toMatchObject({ elsewhere: 'Complete' });
  });

  it('neither marks nor counts the backups of a former cluster of the same name', async () => {
    await endAt(['00:02']);
    const { spec, status } = rig.backup(at('0002')) ?? {};
    const location = { s3: { url: 's3://bucket/daily/former-id/20250101T000000Z-abcd' } };
    const former = {
      ...status,
      clusterID: 'former-id',
      location,
      startedAt: '2027-01-01T00:00:00Z',
    };
    rig.api.put(ATOMIC_BACKUP, { metadata: { ...C0, name: 'former' }, spec, status: former });
    await endAt(['00:04', '00:06']);
    expect(rig.phases()).toMatchObject({ former: 'Complete' });
    expect(rig.kubernetes.cluster(0)?.status?.backup?.lastComplete?.name).toBe(at('0006'));
  });
});

describe('after a loss', () => {
  const requested = { metadata: { ...C0, name: 'requested' }, status: { destination: BUCKET } };
  const readOnly = { problem: 'RecoveryReadOnly', available: 'False' } as const;

  /** Returns the view of a cluster whose last backup is of the lineage `x`. */
  function viewOf(
    id: string,
    {
      problem,
      available = 'True',
    }: { readonly problem?: string; readonly available?: 'True' | 'False' },
  ): ClusterBackups {
    const conditions = [
      { type: 'Available', status: available, reason: '', message: '', lastTransitionTime: '' },
    ];
    const rest = { severity: 'critical', message: '', remedy: '', since: '' } as const;
    const problems = problem === undefined ? [] : [{ kind: problem, ...rest }];
    const location = { s3: { url: 's3://bucket/daily/id/name' } };
    const lastComplete = {
      name: 'b',
      location,
      index: 1,
      counters: 1,
      startedAt: '',
      lineage: 'x',
    };
    const group = { clusterID: 'id', leader: 'c0-0', lineage: { id, sequence: 0 } };
    const status = { ...group, conditions, problems, backup: { lastComplete } };
    const spec = atomicClusterSpecSchema.parse({ backup: { destination: BUCKET } });
    return { cluster: { metadata: C0, spec, status }, backups: [], nowMs: 0 };
  }

  it.each([
    ['runs for an intact cluster', 'x', {}, 7],
    ['pauses while data may be lost', 'x', { problem: 'StateCorrupt' }, undefined],
    ['pauses while a recovery is read-only', 'x', readOnly, undefined],
    ['pauses until the new lineage has a backup', 'x.1', {}, undefined],
  ] as const)('retention %s', (...[, id, states, keep]) => {
    expect(keepOf(requested, viewOf(id, states))?.count).toBe(keep);
  });

  it('only a backup on demand starts during a read-only recovery, and records no lineage', () => {
    const scheduled = scheduledBackup({ metadata: C0 }, 0);
    const view = { ...viewOf('x', readOnly), backups: [scheduled, requested] };
    expect(admit(scheduled, view)).toMatchObject({ phase: 'Pending', reason: 'ClusterNotReady' });
    expect(admit(requested, view)).toMatchObject({ phase: 'Running' });
    expect(admit(requested, view).fields?.lineage).toBeUndefined();
  });

  it.each([
    ['members rejoin', { problem: 'RecoveryRunning' }],
    ['the leader is read-only without a recovery', { available: 'False' }],
  ] as const)('a scheduled backup starts while %s', (_, states) => {
    const started = admit(scheduledBackup({ metadata: C0 }, 0), viewOf('x', states));
    expect(started).toMatchObject({ phase: 'Running', fields: { lineage: 'x' } });
  });
});
