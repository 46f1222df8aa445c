// Each test takes its commands from a status or from the output of the previous command, so every
// remedy is run in the state that names it.
import { afterEach, beforeEach, describe, expect, it } from '@jest/globals';
import { protectionText } from '../../operator/recovery/plan/protected-sequences.ts';
import { atomicClusterSpecSchema } from '../../operator/api/cluster/cluster-spec.ts';
import { ATOMIC_BACKUP } from '../../operator/api/atomic-backup.ts';
import { ATOMIC_CLUSTER_RECOVERY } from '../../operator/api/atomic-cluster-recovery.ts';
import type { ClaimObject } from '../../operator/observation/kubernetes-objects.ts';
import { CLAIMS, JOBS, STATEFUL_SETS } from '../../operator/resources/resource-types.ts';
import {
  BackupRecoveryWorld,
  SOURCE,
  WITH_POLICY,
  WITH_BACKUPS,
} from '../support/operator/backup-recovery-world.ts';
import { flagOf, variableOf, type BackupJob } from '../support/operator/fake-backup-jobs.ts';
import { recoveries } from '../support/operator/lost-majority.ts';
import { PluginRun, type PluginResult } from '../support/operator/plugin-run.ts';
import { recordedProblem, RECOVERY } from '../../operator/api/conditions/recorded-problems.ts';

const CLAIM = { namespace: 'demo', name: 'data-c0-2' };
const FROM_LATEST = 'kubectl atomic recover plan c0 --from-backup latest';

let run: PluginRun;
let world: BackupRecoveryWorld;
beforeEach(() => {
  run = new PluginRun();
  world = new BackupRecoveryWorld(run.kubernetes);
});
afterEach(async () => {
  await run.stop();
  expect(world.violations).toEqual([]);
});

/** Lets time pass, while the Jobs run and a group of three takes writes. */
async function pass(seconds: number): Promise<void> {
  for (let second = 0; second < seconds; second++) {
    await run.clock.advance(1_000);
    world.run();
    const { group } = world.disks[0] ?? {};
    if (group && world.disks.every((disk) => disk.group === group && !disk.reset)) group.index++;
  }
}

/** Runs the first `recover` command in the text that contains `part`, and returns its output. */
async function paste(
  text: string | undefined,
  part = '',
  { code = 0, flags = [] as string[] } = {},
): Promise<string> {
  const command = text?.match(/recover \w+ c0( -\S+ [^\s;]+)*/g)?.find((one) => one.includes(part));
  if (command === undefined) throw new Error(`no command with "${part}" in: ${text ?? ''}`);
  const results: PluginResult[] = [];
  void run.start([...command.split(' '), ...flags]).ended.then((result) => results.push(result));
  while (results.length === 0) await pass(1);
  expect(results).toEqual([expect.objectContaining({ code })]);
  return results[0]?.out ?? '';
}

const NO_WAIT = { flags: ['--no-wait'] };
const required = () => {
  const { status } = run.kubernetes.cluster(0) ?? {};
  const recovery = recordedProblem(status, ...RECOVERY.filter((kind) => kind !== 'QuorumLost'));
  return recovery?.message ?? recordedProblem(status, 'QuorumLost')?.remedy;
};
const sources = () => world.disks.map(({ group }) => group?.source);
const backedUpWith = (name: string) => world.backups.map((job) => variableOf(job, name));
const readOnly = async () => paste(await paste(FROM_LATEST), 'approve');

async function complete(plan: string): Promise<void> {
  await paste(await paste(plan, 'approve'), 'reopen');
  await expectRecovered();
}

async function expectRecovered(): Promise<void> {
  await pass(5);
  expect(world.status).toEqual(expect.objectContaining({ state: 'Completed' }));
  expect(sources()).toEqual([SOURCE, SOURCE, SOURCE]);
  expect(run.kubernetes.settled()).toBe(1);
}

describe('a healthy cluster', () => {
  beforeEach(() => run.settle(1, WITH_POLICY));

  it('keeps its plan under load, and goes back twice', async () => {
    const plan = await paste(FROM_LATEST);
    expect(plan).toContain('all writes acknowledged after 2026-01-01T00:00:00Z are lost');
    const planned = world.recovery;
    world.index++;
    await pass(60);
    expect(world.recovery).toEqual(planned);
    await complete(await paste(required()));
    await complete(await paste(FROM_LATEST));
    expect(run.kubernetes.cluster(0)?.status?.lineage?.sequence).toBe(2);
  });

  it('selects the latest backup again when the command is repeated', async () => {
    await paste(FROM_LATEST);
    world.index = 5;
    const plan = await paste(FROM_LATEST);
    expect(world.status.plan?.lastLog.index).toBe(5);
    expect(world.status.plan?.loss).toMatch(/has 1 key$/);
    await complete(plan);
  });

  it('plans from the survivors after a loss, unless a backup was chosen since', async () => {
    await paste(FROM_LATEST);
    run.kubernetes.loseNodes(1, 2);
    await pass(30);
    expect(await paste(required())).toMatch(/survivors:?\s+c0-0 only/);
    await paste(FROM_LATEST);
    await complete(await paste(required()));
  });

  it('aborts a plan that is still unapproved after a day', async () => {
    await paste(FROM_LATEST);
    const wallTime = run.clock.wallTime.bind(run.clock);
    for (const [hours, state] of [
      [23, 'Planned'],
      [24, 'Aborted'],
    ] as const) {
      run.clock.wallTime = () => new Date(wallTime().getTime() + hours * 3_600_000);
      await pass(10);
      expect(world.status.state).toBe(state);
    }
  });

  it('accepts the location of a backup', async () => {
    await paste('recover plan c0 --from-backup s3://bucket/id/20260101T000000Z-1a2b3c4d');
    expect(world.status.backup?.selector).toBe('20260101T000000Z-1a2b3c4d');
  });

  it('rejects a time without a zone', async () => {
    const { err } = await run.start('recover plan c0 --from-backup 2026-01-01T10:00:00'.split(' '))
      .ended;
    expect(err).toContain('Z or an offset');
    expect(world.recovery).toBeUndefined();
  });

  it('mentions no missing majority after an abort or a rollback', async () => {
    expect(await paste(await paste(FROM_LATEST), 'abort')).not.toContain('majority');
    expect(await paste(await readOnly(), 'rollback')).not.toContain('majority');
  });

  it('offers another backup instead of a corrupt one', async () => {
    world.faults.set('find_backup', 'it is corrupt');
    await paste(FROM_LATEST, '', { code: 1 });
    expect(required()).toContain('it is corrupt');
    expect(world.steps).toBe(0);
    world.faults.clear();
    await complete(await paste(required(), '--from-backup'));
  });

  it('voids an approval if the backup is changed with it', async () => {
    await paste(FROM_LATEST);
    world.apply({ approvedPlanHash: world.status.plan?.hash ?? '', fromBackup: 'OTHER' });
    await pass(10);
    expect([world.status.state, world.steps]).toEqual(['Failed', 0]);
  });

  describe('whose volume is too small for the backup', () => {
    beforeEach(async () => {
      world.faults.set('stage_backup', 'the volume is full');
      await paste(await paste(FROM_LATEST), 'approve', NO_WAIT);
      await pass(10);
      expect(run.kubernetes.condition('Available')?.status).toBe('True');
    });

    it('continues with larger volumes', async () => {
      run.kubernetes.applyClusters(1, { ...WITH_POLICY, storage: { size: '99Gi' } });
      await pass(10);
      expect(run.kubernetes.api.peek<ClaimObject>(CLAIMS, CLAIM)?.status?.capacity).toEqual({
        storage: '99Gi',
      });
      world.faults.clear();
      await pass(45);
      expect(world.status.state).toBe('ReadOnly');
    });

    it('can abort, even while a member is down', async () => {
      const remedy = required();
      run.down.add('c0-2');
      expect(await paste(remedy, 'abort')).toContain('Aborted');
    });
  });

  describe('whose destination fails at the reopening', () => {
    let steps: string;
    beforeEach(async () => {
      steps = await readOnly();
      world.faults.set('backup', 'the bucket is down');
      await paste(steps, 'reopen', NO_WAIT);
      await pass(20);
      expect(required()).toMatch(/is ReadOnly: .*the bucket is down/);
    });

    it('reopens once the destination works', async () => {
      world.faults.clear();
      await pass(45);
      await expectRecovered();
      expect(backedUpWith('ATOMIC_KEEP_BACKUP')).toEqual([SOURCE.split('/').at(-1)]);
    });

    it('includes raises that were added meanwhile in the backup', async () => {
      const raises = [{ keyspace: 'default', prefix: 'visits', amount: '5' }];
      world.apply({ raises });
      world.faults.clear();
      await pass(45);
      await expectRecovered();
      expect(backedUpWith('ATOMIC_PENDING_RAISES')).toEqual([JSON.stringify(raises)]);
    });

    it('reverses the choice with whichever backup is the first after a rollback', async () => {
      await paste(steps, 'rollback');
      await pass(15);
      world.faults.clear();
      const metadata = { namespace: 'demo', name: 'manual' };
      run.kubernetes.api.put(ATOMIC_BACKUP, { metadata, spec: { clusterName: 'c0' } });
      await pass(10);
      expect(world.backups[0]?.metadata.ownerReferences?.[0]?.name).toBe('manual');
      expect(backedUpWith('ATOMIC_CHOOSE_LINEAGE')[0]).toBe(world.status.plan?.lineage);
    });

    it('can roll back, and then records the former lineage', async () => {
      await paste(steps, 'rollback');
      world.faults.clear();
      await pass(120);
      expect(sources()).not.toContain(SOURCE);
      expect(world.chosen).toBe(world.status.plan?.lineage);
      expect(world.status.choiceRequested).toBe(false);
    });
  });
});

describe('a cluster that has lost data', () => {
  it('names a backup that is newer than its survivor, even without a status', async () => {
    await run.settle(1, WITH_POLICY);
    world.index = 1_000;
    world.restoreNamespace([1, 2]);
    await pass(30);
    expect(await paste(required())).toMatch(/survivors\s+lack/);
    await complete(await paste(world.status.plan?.newerBackup));
  });

  it('warns while it cannot check the backups, and still recovers from its survivor', async () => {
    await run.settle(1, WITH_POLICY);
    world.restoreNamespace([1, 2]);
    for (let second = 0; second < 30; second++) await run.clock.advance(1_000);
    expect(world.status.plan?.newerBackup).toMatch(/not been able to check.*still running/);
    world.faults.set('find_backup', 'the bucket is down');
    await pass(4);
    expect(world.status.plan?.newerBackup).toMatch(/not been able to check.*bucket is down/);
    await paste(await paste(await paste(required()), 'approve'), 'reopen');
    expect(world.status.state).toBe('Completed');
  });

  it.each([[[]], [[1, 2]], [[0, 1, 2]]])(
    'gets more memory for a backup after losing %j',
    async (lost) => {
      await run.settle(1, WITH_BACKUPS);
      world.restoreNamespace(lost);
      await pass(30);
      world.faults.set('stage_backup', 'the backup needs a memory limit of at least 9000Mi');
      await paste(await paste(FROM_LATEST), 'approve', NO_WAIT);
      await pass(10);
      await paste(required(), 'abort');
      run.kubernetes.applyClusters(1, {
        ...WITH_BACKUPS,
        pod: { resources: { limits: { memory: '9Gi' } } },
        updateStrategy: { canaryDeadline: '30s' },
      });
      await pass(15);
      expect(JSON.stringify(run.kubernetes.api.peekAll(STATEFUL_SETS))).toContain('9Gi');
      world.faults.clear();
      await complete(await paste(FROM_LATEST));
    },
  );

  it('does not report its empty volumes as adopted', async () => {
    await run.settle(1, WITH_BACKUPS);
    const restoreFrom = { location: { s3: { url: SOURCE } } };
    run.kubernetes.applyClusters(1, { ...WITH_BACKUPS, bootstrap: { restoreFrom } });
    world.restoreNamespace();
    await pass(40);
    await complete(await paste(required()));
    expect(run.kubernetes.cluster(0)?.status?.restore?.state).toBeUndefined();
  });

  it('is offered the newest backup without the policy, also after a rollback', async () => {
    await run.settle(1, WITH_BACKUPS);
    world.restoreNamespace();
    await pass(60);
    await paste(await paste(await paste(required()), 'approve'), 'rollback');
    expect(sources()).not.toContain(SOURCE);
    await pass(30);
    await complete(await paste(required()));
  });

  it('is only offered it if its status knows the lost volumes', async () => {
    await run.settle(1, WITH_POLICY);
    run.kubernetes.loseNodes(0, 1, 2);
    await pass(60);
    await complete(await paste(required()));
  });

  it('asks for a destination if it has none', async () => {
    await run.settle(1, { disasterRecovery: WITH_BACKUPS.disasterRecovery });
    world.restoreNamespace();
    await pass(30);
    await paste(required(), '', { code: 1 });
    await paste(required(), '--from-backup', { code: 1 });
    expect(required()).toContain('no spec.backup.destination: set it');
    run.kubernetes.applyClusters(1, WITH_BACKUPS);
    await pass(10);
    await complete(await paste(required()));
  });
});

describe('a restored namespace', () => {
  /** Restores the namespace with a recreated AtomicBackup, and returns its name. */
  async function restore(lost: readonly number[]): Promise<string> {
    await run.settle(1, WITH_BACKUPS);
    const { api } = run.kubernetes;
    const [metadata, spec] = [{ namespace: 'demo', name: 'old' }, { clusterName: 'c0' }];
    api.put(ATOMIC_BACKUP, { metadata, spec });
    await pass(15);
    const { annotations = {} } = api.peek(ATOMIC_BACKUP, metadata)?.metadata ?? {};
    api.remove(ATOMIC_BACKUP, metadata);
    world.backups.length = 0;
    api.put(ATOMIC_BACKUP, { metadata: { ...metadata, annotations }, spec });
    await pass(1);
    world.restoreNamespace(lost);
    const backup = { ...WITH_BACKUPS.backup, suspend: false };
    run.kubernetes.applyClusters(1, { ...WITH_BACKUPS, backup });
    await pass(40);
    return metadata.name;
  }

  it('takes a first backup, and selects the original backup by an old name', async () => {
    const name = await restore([]);
    const owners = world.backups.map(({ metadata }) => metadata.ownerReferences?.[0]?.name);
    expect(owners).toEqual([expect.stringMatching(/^c0-first-/)]);
    world.apply({ fromBackup: name });
    await run.clock.advance(3_000);
    const jobs = run.kubernetes.api.peekAll<BackupJob>(JOBS);
    expect(jobs.flatMap((job) => flagOf(job, '--select') ?? [])).toEqual([
      SOURCE.split('/').at(-1),
    ]);
  });

  it('asks for an approval with empty volumes, and reports no failed backup', async () => {
    await restore([0, 1, 2]);
    expect(run.kubernetes.condition('Stalled')?.message).toContain('needs an approval');
    expect(run.kubernetes.problem('NoBackup')).toMatch(/^the destination may hold/);
  });

  it('names its sequences in the plan and at the reopening', async () => {
    await restore([0, 1, 2]);
    const steps = await paste(await paste(required()), 'approve');
    const sequences = [{ keyspace: 'default', prefix: 'orders', step: 1_000 }];
    const spec = atomicClusterSpecSchema.parse({ ...WITH_BACKUPS, sequences });
    expect(protectionText({ spec, status: {} })).toMatch(/^protected if .*orders/);
    run.kubernetes.applyClusters(1, { ...WITH_BACKUPS, sequences });
    expect(await paste(steps, 'reopen', NO_WAIT)).toContain('SequencesReady');
  });
});

describe('RestoreIfPresent in a restored namespace', () => {
  const raises = [{ keyspace: 'default', prefix: 'visits', amount: '5' }];
  beforeEach(() =>
    run.settle(1, { ...WITH_BACKUPS, bootstrap: { ...WITH_POLICY.bootstrap, raises } }),
  );

  function setClaim(phase: string, name = CLAIM.name): void {
    const { metadata, spec } = run.kubernetes.api.peek<ClaimObject>(CLAIMS, CLAIM) ?? {};
    const { labels = {}, annotations = {} } = metadata ?? {};
    run.kubernetes.api.put(CLAIMS, {
      metadata: { ...CLAIM, name, labels, annotations },
      spec,
      status: { phase },
    });
  }

  it.each(['Reopen', 'Abort'])(
    'restores and raises, beside a restored recovery with %s',
    async (resolution) => {
      world.restoreNamespace();
      const spec = {
        clusterName: 'c0',
        fromBackup: 'OLD',
        approvedPlanHash: 'abcdef01',
        resolution,
      };
      run.kubernetes.api.put(ATOMIC_CLUSTER_RECOVERY, {
        metadata: { namespace: 'demo', name: 'c0-recovery-1' },
        spec,
      });
      await pass(60);
      await expectRecovered();
      expect(run.kubernetes.cluster(0)?.status?.restore?.state).toBeUndefined();
      expect(world.disks[0]?.raises).toEqual(raises);
      expect(backedUpWith('ATOMIC_PENDING_RAISES')).toEqual([JSON.stringify(raises)]);
    },
  );

  it.each([
    { withStatus: false, state: 'Unknown' },
    { withStatus: true, state: 'Completed' },
  ])(
    'shows earlier recoveries as $state, and uses a new one (with their status: $withStatus)',
    async ({ withStatus, state }) => {
      world.restoreNamespace();
      await pass(60);
      await complete(await paste(FROM_LATEST));
      await run.stop();
      const { api } = run.kubernetes;
      for (const {
        metadata: { name, labels = {} },
        spec,
        status,
      } of recoveries(run)) {
        const metadata = { namespace: 'demo', name, labels };
        api.remove(ATOMIC_CLUSTER_RECOVERY, metadata);
        api.put(ATOMIC_CLUSTER_RECOVERY, { metadata, spec, ...(withStatus && { status }) });
      }
      world.restoreNamespace();
      run.startOperator();
      await pass(60);
      expect(recoveries(run).map(({ status }) => status?.state)).toEqual([
        state,
        state,
        'Completed',
      ]);
      await expectRecovered();
      for (const { metadata, status } of recoveries(run)) {
        // GitOps tools consider such an object healthy.
        expect(status?.observedGeneration).toBe(metadata.generation);
        expect(status?.conditions).toEqual(
          expect.arrayContaining([
            expect.objectContaining({ type: 'Stalled', status: 'False' }),
            expect.objectContaining({ type: 'Reconciling', reason: 'Finished' }),
          ]),
        );
      }
    },
  );

  it.each([
    ['a member does not respond', () => run.down.add('c0-2')],
    [
      'a claim is not bound',
      () => {
        setClaim('Pending');
      },
    ],
  ])('waits while %s', async (_, hide) => {
    hide();
    world.restoreNamespace();
    await pass(60);
    await paste(required(), '', { code: 1 });
    await pass(30);
    expect(world.steps).toBe(0);
    run.down.clear();
    setClaim('Bound');
    await pass(40);
    await expectRecovered();
  });

  it.each(['Approved', 'Fencing', 'SafetyCopy'])(
    'writes nothing if a further claim appears in the state %s',
    async (state) => {
      world.restoreNamespace();
      run.kubernetes.afterRequest = () => {
        if (world.status.state !== state || run.down.has('c0-3')) return undefined;
        run.down.add('c0-3');
        setClaim('Bound', 'data-c0-3');
        return undefined;
      };
      await pass(60);
      expect(world.status.state).toBe('Failed');
      expect(
        world.disks.flatMap(({ group, reset, staged }) => group ?? reset ?? staged ?? []),
      ).toEqual([]);
    },
  );
});
