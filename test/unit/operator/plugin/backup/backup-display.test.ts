import { afterEach, beforeEach, describe, expect, it } from '@jest/globals';
import {
  ATOMIC_BACKUP,
  type AtomicBackupObject,
} from '../../../../../operator/api/atomic-backup.ts';
import {
  commandsIn,
  loseDisks,
  recoveries,
  settleGuarded,
} from '../../../../support/operator/lost-majority.ts';
import { PluginRun } from '../../../../support/operator/plugin-run.ts';

const SECOND_MS = 1_000;
const LOCATION = {
  s3: { url: 's3://backups/id/one', endpoint: 'http://s3:9000', region: 'eu', secretName: 'key' },
};
const LAST_COMPLETE = {
  name: 'nightly',
  location: LOCATION,
  index: 1,
  counters: 5,
  startedAt: '2025-12-31T21:00:00Z',
};

let run: PluginRun;
beforeEach(async () => {
  run = new PluginRun();
  await settleGuarded(run);
  const { name, ...result } = LAST_COMPLETE;
  const backup: AtomicBackupObject = {
    metadata: { namespace: 'demo', name },
    spec: { clusterName: 'c0' },
    status: { ...result, phase: 'Complete' },
  };
  run.kubernetes.api.put(ATOMIC_BACKUP, backup);
  await run.clock.advance(SECOND_MS);
});
afterEach(() => run.stop());

describe('the newest backup', () => {
  it('is shown by status, with its age', async () => {
    const { out } = await run.run('status', 'c0');
    expect(out).toMatch(/^Last backup: nightly, 3h\w* old, 5 counters, in s3:..backups.id.one$/m);
    const json = await run.run('status', 'c0', '-o', 'json');
    expect(JSON.parse(json.out)).toMatchObject({ backup: { lastComplete: LAST_COMPLETE } });
  });

  it('is offered with a recovery plan, by a command that restores it', async () => {
    await loseDisks(run);
    const { out } = await run.follow(['recover', 'plan', 'c0']);
    expect(out.replaceAll(/\n +/g, ' ')).toContain(
      'Alternatively, recover from a backup: the newest backup is nightly in ' +
        's3://backups/id/one, with 5 counters up to index 1; restoring it loses writes ' +
        'acknowledged after 2025-12-31T21:00:00Z (at least 2 committed log entries)',
    );
    expect(commandsIn(out)).toContainEqual(
      'recover plan c0 -n demo --from-backup nightly'.split(' '),
    );
  });

  it('is offered when no disk is left for a plan', async () => {
    run.kubernetes.loseNodes(0);
    await loseDisks(run);
    const { out, code } = await run.follow(['recover', 'plan', 'c0']);
    expect(commandsIn(out).map(([name]) => name)).toEqual(['recover']);
    expect(code).toBe(1);
  });

  it('is no longer offered once the plan is approved', async () => {
    await loseDisks(run);
    const { plan, backupAlternative } = recoveries(run)[0]?.status ?? {};
    expect(backupAlternative).toContain('nightly');
    await run.follow(['recover', 'approve', 'c0', '--plan', plan?.hash ?? '']);
    expect(recoveries(run)[0]?.status?.backupAlternative).toBeUndefined();
  });
});

describe('the schedule of backups', () => {
  async function schedule(text: string): Promise<void> {
    run.kubernetes.applyClusters(1, { backup: { destination: LOCATION, schedule: text } });
    await run.clock.advance(SECOND_MS);
  }

  it('is shown by status, and needs no attention while it is met', async () => {
    await schedule('0 3 * * *');
    expect((await run.run('status', 'c0')).out).toMatch(/\nNext backup: 2026-01-01T03:00:00Z$/);
    expect((await run.run('explain', 'c0')).out).not.toContain('Suggested actions:');
  });

  it('is reported by status and explain if it is invalid', async () => {
    await schedule('0 3 * * 7');
    expect((await run.run('status', 'c0')).out).toContain('BackupSettingsInvalid (warning, for');
    const { out } = await run.run('explain', 'c0');
    expect(out).toContain('the day of the week has "7"');
    expect(out).toContain('Remedy: correct spec.backup');
  });
});
