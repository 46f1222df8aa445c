import { afterEach, beforeEach, describe, expect, it } from '@jest/globals';
import { readFileSync } from 'node:fs';
import { parse } from 'yaml';
import { ATOMIC_BACKUP } from '../../../../../operator/api/atomic-backup.ts';
import { ATOMIC_CLUSTER } from '../../../../../operator/api/atomic-cluster.ts';
import type { ConditionType } from '../../../../../operator/api/conditions/condition-reasons.ts';
import { FakeRestoreJobs } from '../../../../support/operator/fake-restore-jobs.ts';
import { PluginRun } from '../../../../support/operator/plugin-run.ts';

const SECOND_MS = 1_000;
const RESTORE = ['restore', 'c0', '--from', 's3://backups/shop'];

type Condition = readonly [ConditionType, 'True' | 'False', reason: string, message: string];

const READY: Condition = ['Ready', 'True', 'Running', '3 members are participating'];

// A test that starts no operator writes the status that it needs.
let run: PluginRun;
beforeEach(() => {
  run = new PluginRun();
});
afterEach(() => run.stop());

/** Gives the cluster this state of its restore and these conditions, and lets the command observe them. */
async function report(state: string, ...reported: readonly Condition[]): Promise<void> {
  await run.clock.advance(SECOND_MS);
  const lastTransitionTime = run.clock.wallTime().toISOString();
  const conditions = reported.map(([type, status, reason, message]) => {
    return { type, status, reason, message, lastTransitionTime };
  });
  const restore = { state, source: 'the backup', counters: 5, index: 9 };
  run.changeCluster({ status: { observedGeneration: 1, clusterID: 'old', restore, conditions } });
  await run.clock.advance(SECOND_MS);
}

function putBackup(name: string, phase: string): void {
  const backup = {
    metadata: { namespace: 'demo', name },
    spec: { clusterName: 'old' },
    status: { phase, location: { s3: { url: 's3://backups/shop/one' } } },
  };
  run.kubernetes.api.put(ATOMIC_BACKUP, backup);
}

describe('restore', () => {
  it('follows the operator until the cluster is ready, as status and explain do', async () => {
    run.startOperator();
    const jobs = new FakeRestoreJobs(run.kubernetes);
    // The fake clock would not wait for certificates.
    const spec = { paused: true, tls: { mode: 'Disable' } };
    run.kubernetes.api.put(ATOMIC_CLUSTER, { metadata: { namespace: 'demo', name: 'old' }, spec });
    const { ended } = run.start([...RESTORE, '--like', 'old']);
    await run.clock.advance(5 * SECOND_MS);
    for (const command of ['status', 'explain']) {
      expect((await run.run(command, 'c0')).out).toContain('is verifying s3://backups/shop');
    }
    jobs.run();
    await run.clock.advance(30 * SECOND_MS);
    const { out, code } = await ended;
    expect(out).toMatch(/Restoring: .*\nRestored: restored 7 counters .*\nReady: 3 members/s);
    expect(code).toBe(0);
    expect((await run.run('status', 'c0')).out).toContain('Restored: restored 7 counters');
  });

  it('prints each step, and succeeds only when the cluster is restored and ready', async () => {
    const { ended } = run.start(RESTORE);
    await report('Restoring', ['Ready', 'False', 'Creating', 'verifying the backup']);
    await report('Restored', ['Ready', 'False', 'Scaling', 'adding c0-1']);
    await report('Restored', READY);
    const { out, err, code } = await ended;
    expect(code).toBe(0);
    expect(err).toMatch(
      /only the user default and no limit.*--like.*\n.*no locks.*\n.*sequences issue no numbers/,
    );
    expect(out.replaceAll(/^2026\S+Z /gm, '').split('\n')).toEqual([
      'atomiccluster.atomicraft.dev/c0 created',
      'Restoring: verifying the backup',
      'Scaling: adding c0-1',
      'Restored: restored 5 counters up to log index 9 from the backup',
      'Ready: 3 members are participating',
    ]);
  });

  it('fails with the cause when the restore stalls', async () => {
    const { ended } = run.start(RESTORE);
    const cause = 'counters.bin is truncated';
    await report('Corrupt', ['Stalled', 'True', 'RestoreFailed', cause]);
    const { err, code } = await ended;
    expect(err).toContain(`c0 is not restored (Corrupt): ${cause}`);
    expect(err).toContain('kubectl delete atomiccluster c0 -n demo');
    expect(code).toBe(1);
  });

  it('does not suggest deleting a cluster that stalls after it was restored', async () => {
    const { ended } = run.start(RESTORE);
    await report('Restored', ['Stalled', 'True', 'PodFailing', 'c0-1 cannot start']);
    const { err, code } = await ended;
    expect(err).toContain('c0 was restored, but is not ready (PodFailing): c0-1 cannot start');
    expect(err).not.toContain('delete');
    expect(code).toBe(1);
  });

  it('fails if the cluster is ready with the data of existing volumes', async () => {
    const { ended } = run.start(RESTORE);
    await report('Adopted', READY);
    const { err, code } = await ended;
    expect(err).toContain(
      'nothing was restored into c0: the volumes already held the data of cluster old',
    );
    expect((await run.run('status', 'c0')).out).toContain('Restored: nothing; the volumes already');
    expect(code).toBe(1);
  });

  it('follows its own unfinished restore when repeated, but rejects a finished one', async () => {
    await run.run(...RESTORE, '--no-wait');
    const { ended } = run.start(RESTORE);
    await report('Restored', READY);
    expect(await ended).toMatchObject({ out: expect.stringContaining('unchanged'), code: 0 });
    const { err, code } = await run.run(...RESTORE);
    expect(err).toContain('has already been restored from this source');
    expect({ code, writes: run.writes }).toEqual({ code: 1, writes: 1 });
  });

  it('never changes an existing cluster', async () => {
    run.kubernetes.applyClusters(1);
    const { err, code } = await run.run(...RESTORE);
    expect(err).toContain('AtomicCluster c0 already exists; nothing was changed');
    expect(err).toContain('recover plan with --from-backup');
    expect({ code, writes: run.writes }).toEqual({ code: 1, writes: 0 });
  });

  it.each([
    ['--backup nightly', { backupName: 'nightly' }],
    ['--volumes old', { volumes: { clusterName: 'old' } }],
    ['--claim archive', { location: { volume: { claimName: 'archive' } } }],
    [
      '--from s3://old --s3-secret key',
      { location: { s3: { url: 's3://old', secretName: 'key' } } },
    ],
  ])('creates a cluster with the source %s', async (flags, restoreFrom) => {
    putBackup('nightly', 'Complete');
    const { code } = await run.run('restore', 'c0', '--no-wait', ...flags.split(' '));
    expect(code).toBe(0);
    expect(run.kubernetes.cluster(0)?.spec).toEqual({ bootstrap: { restoreFrom } });
  });

  it('prints the manifest with its settings, and creates nothing, with --dry-run', async () => {
    const settings = '--replicas 5 --version 1.10 --storage-size 20Gi --storage-class fast';
    const { out } = await run.run(...RESTORE, '--dry-run', ...settings.split(' '));
    expect(parse(out)).toEqual({
      apiVersion: 'atomicraft.dev/v1alpha1',
      kind: 'AtomicCluster',
      metadata: { namespace: 'demo', name: 'c0' },
      spec: {
        replicas: 5,
        version: '1.10',
        storage: { size: '20Gi', storageClassName: 'fast' },
        bootstrap: { restoreFrom: { location: { s3: { url: 's3://backups/shop' } } } },
      },
    });
    expect(run.writes).toBe(0);
  });

  it.each([
    ['', 2, 'pass exactly one of'],
    ['--backup nightly --volumes old', 2, 'pass exactly one of'],
    ['--volumes old --storage-size large', 2, 'invalid value for spec.storage.size'],
    ['--volumes old --like typo', 1, 'AtomicCluster typo not found'],
    ['--from s3://backups/shop --like lost', 1, 'replace --like with --dry-run'],
    ['--backup missing', 1, 'AtomicBackup missing not found in namespace demo'],
    ['--backup nightly', 1, 'AtomicBackup nightly is Expired'],
  ])('creates nothing with the flags "%s"', async (flags, code, message) => {
    putBackup('nightly', 'Expired');
    const result = await run.run('restore', 'c0', ...(flags === '' ? [] : flags.split(' ')));
    expect(result).toMatchObject({ code, err: expect.stringContaining(message) });
    expect(run.writes).toBe(0);
  });
});

describe('a restore beside the original cluster', () => {
  const metadata = { labels: { route: 'production' }, annotations: { copy: 'shop' } };
  const copied = {
    replicas: 5,
    version: '1.0.0',
    image: { repository: 'private/atomicraft', digest: `sha256:${'a'.repeat(64)}` },
    storage: { size: '20Gi', storageClassName: 'fast' },
    raft: { memoryBudgetMiB: 900 },
    pod: { resources: { limits: { memory: '2Gi' } } },
    podTemplate: { spec: { securityContext: { runAsUser: 7 } } },
    users: [{ name: 'reports', keyspace: 'shop', access: 'ReadOnly' }],
    tls: { mode: 'Require', clientNames: ['shop'] },
    resp: { enabled: false },
    networkPolicy: { allowedSources: [] },
  };
  const spec = {
    ...copied,
    storage: { ...copied.storage, ...metadata, retention: { whenDeleted: 'Delete' } },
    pod: { ...copied.pod, ...metadata },
    podTemplate: { ...copied.podTemplate, metadata },
    users: copied.users.map((user) => ({ ...user, secretMetadata: metadata })),
    tls: { ...copied.tls, secretName: 'members', publicSecretName: 'public' },
    allowAnonymous: true,
    commonMetadata: metadata,
    service: { type: 'LoadBalancer' },
    backup: { destination: { s3: { url: 's3://backups/shop' } }, takeOverFrom: 'a/b@3f9a1c2e' },
    sequences: [{ keyspace: 'shop', prefix: 'orders', step: 1_000 }],
    bootstrap: { policy: 'RestoreIfPresent' },
    paused: true,
    hibernate: true,
  };

  beforeEach(() => {
    const original = { metadata: { namespace: 'demo', name: 'old' }, spec };
    run.kubernetes.api.put(ATOMIC_CLUSTER, original);
    putBackup('nightly', 'Complete');
  });

  it.each(['--backup nightly', '--volumes old', '--from s3://backups/shop --like old'])(
    'copies access and capacity, but no destination, sequence or address, with %s',
    async (flags) => {
      const { err } = await run.run('restore', 'c0', '--no-wait', ...flags.split(' '));
      expect(run.kubernetes.cluster(0)?.spec).toEqual({
        ...copied,
        bootstrap: { restoreFrom: expect.anything() },
      });
      expect(err).toMatch(/access rules of old.*\n.*no backups, its sequences issue no numbers/);
    },
  );

  it.each([
    [undefined, 'Require', 'Require'],
    [undefined, 'Prefer', 'Prefer'],
    [undefined, 'Disable', 'Disable'],
    [{ mode: 'Require' }, 'Disable', 'Require'],
    [{ mode: 'Disable' }, 'Require', 'Require'],
    [undefined, undefined, undefined],
  ])('copies tls: %j with the effective mode %s as %s', async (tls, tlsMode, copy) => {
    const original = { metadata: { namespace: 'demo', name: 'own' }, spec: { tls } };
    run.kubernetes.api.put(ATOMIC_CLUSTER, { ...original, status: { tlsMode } });
    const { err } = await run.run(...RESTORE, '--like', 'own', '--no-wait');
    expect(run.kubernetes.cluster(0)?.spec?.tls?.mode).toBe(copy);
    expect(err.includes('it has no TLS')).toBe(copy === 'Disable');
  });

  it("warns that the passwords in a user's own Secret also work on the copy", async () => {
    const users = [{ name: 'shop', passwordSecretName: 'vault' }];
    const original = { metadata: { namespace: 'demo', name: 'own' }, spec: { users } };
    run.kubernetes.api.put(ATOMIC_CLUSTER, original);
    const { err } = await run.run(...RESTORE, '--like', 'own', '--no-wait');
    expect(err).toContain('both clusters accept the passwords in the Secret vault');
  });

  it('warns that a copy of the production example grants no locks', async () => {
    const example = parse(readFileSync('deploy/examples/production.yaml', 'utf8')) as object;
    const metadata = { namespace: 'demo', name: 'counters' };
    run.kubernetes.api.put(ATOMIC_CLUSTER, { ...example, metadata });
    const { err } = await run.run(...RESTORE, '--like', 'counters', '--no-wait');
    expect(err).toContain('it grants no locks');
  });

  it('prefers the flags to the copied settings', async () => {
    const flags = '--like old --dry-run --replicas 1 --version 2.0.0 --storage-size 30Gi';
    const { out } = await run.run(...RESTORE, ...flags.split(' '));
    expect(parse(out)).toHaveProperty('spec', {
      ...copied,
      replicas: 1,
      version: '2.0.0',
      image: { repository: 'private/atomicraft' },
      storage: { size: '30Gi', storageClassName: 'fast' },
      bootstrap: expect.anything(),
    });
  });
});
