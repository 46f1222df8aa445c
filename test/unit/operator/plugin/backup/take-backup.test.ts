import { afterEach, beforeEach, describe, expect, it } from '@jest/globals';
import {
  ATOMIC_BACKUP,
  type AtomicBackupObject,
  type BackupStatus,
} from '../../../../../operator/api/atomic-backup.ts';
import { ApiError } from '../../../../../operator/controller/api-error.ts';
import { FakeBackupJobs } from '../../../../support/operator/fake-backup-jobs.ts';
import { PluginRun } from '../../../../support/operator/plugin-run.ts';

const SECOND_MS = 1_000;
const DESTINATION = { s3: { url: 's3://backups/shop', secretName: 's3' } };
const STARTED_AT = '2026-01-01T00:00:01Z';

// A test that starts no operator writes the status that it needs.
let run: PluginRun;
beforeEach(() => {
  run = new PluginRun();
  run.kubernetes.applyClusters(1, { backup: { destination: DESTINATION } });
});
afterEach(() => run.stop());

const backups = () => run.kubernetes.api.peekAll<AtomicBackupObject>(ATOMIC_BACKUP);

/** Gives the backup this status, and lets the command observe it. */
async function report(status: BackupStatus, reason: string, message: string): Promise<void> {
  await run.clock.advance(SECOND_MS);
  const condition = { type: 'Complete', reason, message, lastTransitionTime: STARTED_AT };
  const conditions = [{ ...condition, status: status.phase === 'Complete' ? 'True' : 'False' }];
  for (const backup of backups()) {
    const reported = { ...backup, status: { ...status, observedGeneration: 1, conditions } };
    run.kubernetes.api.put(ATOMIC_BACKUP, reported);
  }
  await run.clock.advance(SECOND_MS);
}

function complete(): Promise<void> {
  const location = { s3: { ...DESTINATION.s3, url: 's3://backups/shop/id/one' } };
  return report({ phase: 'Complete', location, startedAt: STARTED_AT }, 'Verified', '5 counters');
}

describe('backup', () => {
  it('follows the operator until the backup is complete', async () => {
    await run.settle(1, { backup: { destination: DESTINATION, suspend: true } });
    const { ended } = run.start(['backup', 'c0']);
    await run.clock.advance(6 * SECOND_MS);
    new FakeBackupJobs(run.kubernetes.api, run.clock).succeed();
    await run.clock.advance(6 * SECOND_MS);
    const { out, code } = await ended;
    expect(out).toMatch(/Z Running: .*\nComplete \(Verified\): verified 7 counters/);
    expect(code).toBe(0);
  });

  it('prints each step once, and then the command that restores the backup', async () => {
    const { ended } = run.start(['backup', 'c0']);
    await report({ phase: 'Pending' }, 'Queued', 'another backup runs first');
    await report({ phase: 'Running' }, 'Running', 'the Job is running');
    await complete();
    const { out, err, code } = await ended;
    expect({ err, code }).toEqual({ err: '', code: 0 });
    expect(out.split('\n')).toEqual([
      expect.stringMatching(/^atomicbackup.atomicraft.dev\/c0-202601010000-[0-9a-f]{6} created$/),
      expect.stringMatching(/^2026\S+Z Pending \(Queued\): another backup runs first$/),
      expect.stringMatching(/^2026\S+Z Running: the Job is running$/),
      'Complete (Verified): 5 counters',
      `it holds every write acknowledged before ${STARTED_AT}`,
      'to restore it as a new cluster:',
      '  kubectl atomic restore NEW-NAME -n demo --like c0 --from s3://backups/shop/id/one --s3-secret s3',
    ]);
    expect(backups().map(({ spec }) => spec)).toEqual([{ clusterName: 'c0' }]);
  });

  it('writes only the object to standard output with -o json', async () => {
    const { ended } = run.start(['backup', 'c0', '-o', 'json']);
    await report({ phase: 'Running' }, 'Running', 'the Job is running');
    await complete();
    expect(JSON.parse((await ended).out)).toMatchObject({ status: { phase: 'Complete' } });
  });

  it.each(['Failed', 'Expired'] as const)('fails with the cause if it is %s', async (phase) => {
    const { ended } = run.start(['backup', 'c0']);
    await report({ phase }, 'AccessDenied', 'correct the Secret');
    const { err, code } = await ended;
    expect(err).toContain(`is ${phase} (AccessDenied): correct the Secret`);
    expect(code).toBe(1);
  });

  it('keeps waiting while the API server is unreachable', async () => {
    const { ended } = run.start(['backup', 'c0']);
    await run.clock.advance(SECOND_MS);
    run.outage = new ApiError('connection refused', { code: 0 });
    await complete();
    run.outage = undefined;
    await run.clock.advance(SECOND_MS);
    const { out, code } = await ended;
    expect(out).toContain('cannot read the backup, which continues regardless');
    expect(code).toBe(0);
  });

  it('fails if it is interrupted, and leaves the backup running', async () => {
    const command = run.start(['backup', 'c0']);
    await report({ phase: 'Running' }, 'Running', 'the Job is running');
    command.stop();
    const { err, code } = await command.ended;
    expect(err).toContain('continues in the background; check it with kubectl get atomicbackup');
    expect({ code, count: backups().length }).toEqual({ code: 1, count: 1 });
  });

  it('fails if no operator reconciles the backup', async () => {
    const { err, code } = await run.follow(['backup', 'c0', '--timeout', '5s']);
    expect(err).toContain('has not been reconciled for 5s');
    expect(code).toBe(1);
  });

  it.each([
    [
      '--to s3://other --s3-endpoint http://s3:9000 --s3-region eu --s3-secret key',
      { s3: { url: 's3://other', endpoint: 'http://s3:9000', region: 'eu', secretName: 'key' } },
    ],
    ['--claim archive --path a/b', { volume: { claimName: 'archive', path: 'a/b' } }],
  ])('requests the destination %s', async (flags, destination) => {
    const { out, code } = await run.run('backup', 'c0', '--no-wait', ...flags.split(' '));
    expect(out).toContain('it is not complete yet');
    expect(code).toBe(0);
    expect(backups()[0]?.spec).toEqual({ clusterName: 'c0', destination });
  });

  it.each([
    ['--to /tmp/backup', 'for a volume, use --claim'],
    ['--to s3://other --claim archive', 'cannot use --to together with --claim'],
    ['--s3-secret key', 'require --to'],
    ['--path daily', '--path requires --claim'],
    ['--claim archive --path ../up', '--path must be a relative path'],
    ['--to s3://other --s3-secret other/key', 'a Secret in the same namespace'],
    ['--claim data-c0-0', "has the name of a member's volume"],
  ])('rejects %s', async (flags, message) => {
    const { err, code } = await run.run('backup', 'c0', ...flags.split(' '));
    expect(err).toContain(message);
    expect({ code, writes: run.writes }).toEqual({ code: 2, writes: 0 });
  });

  it.each([
    [{}, 'c0 has no backup destination'],
    [{ hibernate: true }, 'first run kubectl atomic wake c0'],
  ])('creates nothing for a cluster with the spec %j', async (spec, message) => {
    run.changeCluster({ spec });
    const { err, code } = await run.run('backup', 'c0');
    expect(err).toContain(message);
    expect({ code, writes: run.writes }).toEqual({ code: 1, writes: 0 });
  });

  it('reports a missing permission', async () => {
    run.denied.add('create atomicbackups');
    const { err } = await run.run('backup', 'c0');
    expect(err).toContain('kubectl auth can-i create atomicbackups.atomicraft.dev -n demo');
  });
});
