import { afterEach, beforeEach, describe, expect, it } from '@jest/globals';
import { ATOMIC_CLUSTER } from '../../operator/api/atomic-cluster.ts';
import type { ConditionType } from '../../operator/api/conditions/condition-reasons.ts';
import { ANNOTATIONS, LABELS } from '../../operator/api/names.ts';
import { ApiError } from '../../operator/controller/api-error.ts';
import type { StatefulSetObject } from '../../operator/observation/kubernetes-objects.ts';
import { rulesSchema } from '../../operator/observation/group/member-reports.ts';
import {
  CLAIMS,
  JOBS,
  PODS,
  SECRETS,
  SERVICE_ACCOUNTS,
  SERVICES,
  STATEFUL_SETS,
} from '../../operator/resources/resource-types.ts';
import { ORPHANED_RULES_MAX, type SequenceStatus } from '../../common/counters/sequences.ts';
import { BackupRig, BUCKET } from '../support/operator/backup-rig.ts';
import { flagOf, variableOf } from '../support/operator/fake-backup-jobs.ts';
import { FakeRestoreJobs } from '../support/operator/fake-restore-jobs.ts';
import { listed, ORDERS } from '../support/operator/sequence-rules.ts';

const SECOND_MS = 1_000;
const CLUSTER = { namespace: 'demo', name: 'c0' };
const CLOSED = { state: 'closed', ceiling: 0n } as const;
const DOWN = { reason: 'StorageUnavailable', message: 'the bucket is down' } as const;

let rig: BackupRig;
beforeEach(() => {
  rig = new BackupRig();
  rig.start();
});
afterEach(() => rig.stop());

const pass = (seconds = 3) => rig.clock.advance(seconds * SECOND_MS);
const jobs = () => rig.api.peekAll(JOBS, { labelSelector: 'app.kubernetes.io/component=ranges' });
const status = () => rig.kubernetes.cluster(0)?.status;

function condition(type: ConditionType = 'SequencesReady'): string {
  const { status: is = '', reason = '', message = '' } = rig.kubernetes.condition(type) ?? {};
  return `${is}/${reason}: ${message}`;
}

function configure(spec: object = {}, destination = BUCKET): void {
  rig.configure(
    { suspend: true, destination },
    { sequences: [ORDERS], users: [{ name: 'shop' }], ...spec },
  );
}

async function list(more: Partial<SequenceStatus> = {}): Promise<void> {
  rig.kubernetes.members.sequences = [listed(more)];
  await pass();
}

/** Lets the Job grant a range and succeed. */
async function grant(more: Partial<SequenceStatus> = {}, warnings: string[] = []): Promise<void> {
  await list(more);
  rig.jobs.succeed({ warnings });
  await pass();
}

/** Creates the cluster, and runs until its group exists. */
async function create(spec: object = {}): Promise<void> {
  rig.kubernetes.members.sequences = [listed(CLOSED)];
  configure(spec);
  await pass();
  new FakeRestoreJobs(rig.kubernetes).run();
  await pass(10);
}

describe('a new cluster with rules', () => {
  it('takes ranges beside the many rules that a restore has left', async () => {
    await create();
    await grant();
    const orphaned = Array.from({ length: ORPHANED_RULES_MAX }, (_, at) =>
      listed({ prefix: `${at}:`, state: 'closed', isOrphaned: true }),
    );
    rig.kubernetes.members.sequences = [...orphaned, listed({ highest: 600n })];
    await pass(30);
    expect(rulesSchema.safeParse(rig.kubernetes.members.sequences).success).toBe(true);
    expect(rig.jobs.only.spec.template.spec.containers[0]?.args).toContain('take_ranges');
    expect(status()?.sequences?.rules).toHaveLength(33);
    expect(status()?.sequences?.rules.at(-1)).toMatchObject({ prefix: 'orders', state: 'Open' });
  });

  it('warns about a rule whose keyspace no user has', async () => {
    await create({ users: [{ name: 'shpo' }] });
    await grant();
    expect(condition()).toContain('warning: the sequence shop/orders protects no application');
  });

  it.each([
    [{ keyspace: 'shpo', prefix: 'bills' }, 'no user has that keyspace'],
    [{ keyspace: 'shop', prefix: 'bills:*' }, 'remove the *'],
  ])('rejects an update that adds %j', async (added, cause) => {
    await create({ users: [{ name: 'shop' }] });
    await grant();
    const template = () => rig.api.peek<StatefulSetObject>(STATEFUL_SETS, CLUSTER)?.spec?.template;
    const before = template();
    configure({ sequences: [ORDERS, { ...added, step: 10 }] });
    await pass(30);
    expect(template()).toEqual(before);
    expect(JSON.stringify(status()?.conditions)).toContain('spec.sequences[1]: ');
    expect(JSON.stringify(status()?.conditions)).toContain(cause);
  });

  it('is ready once a Job has taken its first range', async () => {
    await create();
    expect(condition('Ready')).toMatch(/^False\/SequencesClosed: shop\/orders: closed/);
    expect(condition()).toMatch(/^False\/Closed/);
    const job = rig.jobs.only;
    expect(job.spec.template.spec.containers[0]?.args).toContain('take_ranges');
    expect(flagOf(job, '--into')).toBe('s3://bucket/daily');
    expect(flagOf(job, '--cluster-id')).toBe(status()?.clusterID);
    // The NetworkPolicy admits pods with this label.
    expect(job.spec.template.metadata.labels).toMatchObject({ [LABELS.cluster]: 'c0' });
    expect(JSON.stringify(job)).toContain('AWS_SECRET_ACCESS_KEY');
    expect(JSON.stringify(job)).toContain('{"name":"ATOMIC_OWNER","value":"demo/c0"}');
    expect(JSON.stringify(rig.api.peek(STATEFUL_SETS, CLUSTER))).not.toContain('AWS_');
    await grant();
    expect(condition('Ready')).toMatch(/^True/);
    expect(condition()).toBe('True/Protected: shop/orders: protected by s3://bucket/daily');
    expect(jobs()).toEqual([]);
  });

  it('is not ready with a store that fails', async () => {
    await create();
    rig.jobs.fail({ reason: 'StorageUnavailable', message: 'use another store' });
    await pass();
    expect(condition()).toMatch(/^False\/StorageUnavailable: .*use another store/);
    expect(condition('Ready')).toMatch(/^False\/SequencesClosed: .*use another store/);
  });

  it('is not ready while the leader does not list its rules', async () => {
    rig.kubernetes.members.sequenceFailure = new Error('it is busy');
    await create();
    expect(condition()).toMatch(/^Unknown\/Unknown: .*it is busy/);
    expect(condition('Ready')).toMatch(/^False\/SequencesClosed/);
  });

  it.each([
    [{ sequences: [ORDERS, { ...ORDERS, prefix: 'orders:1' }] }, BUCKET, 'overlap'],
    [{}, { volume: { claimName: 'backups' } }, 'set backup.destination.s3'],
  ])('starts no server with the invalid spec %j', async (spec, destination, message) => {
    configure(spec, destination);
    await pass(10);
    expect(condition('Stalled')).toMatch(/^True\/SpecInvalid: spec.sequences/);
    expect(condition('Stalled')).toContain(message);
    expect(rig.api.peek(STATEFUL_SETS, CLUSTER)).toBeUndefined();
  });
});

describe('a rule that is added to a running cluster', () => {
  it('is reported as unprotected until its first grant', async () => {
    await rig.create();
    expect(rig.kubernetes.condition('SequencesReady')).toBeUndefined();
    configure();
    await pass();
    expect(condition()).toMatch(
      /^False\/Pending: shop\/orders: unprotected, so numbers can repeat/,
    );
    expect(jobs()).toEqual([]);
    await list({ state: 'pending', ceiling: 0n });
    expect(condition()).toMatch(/^False\/Pending/);
    await grant();
    expect(condition()).toMatch(/^True\/Protected/);
  });
});

describe('a cluster with an open rule', () => {
  beforeEach(async () => {
    await create();
    await grant();
  });

  it('sends Kubernetes no request about the numbers of the first half of a step', async () => {
    const requests: string[] = [];
    rig.kubernetes.beforeRequest = ({ verb, type }) => void requests.push(`${verb} ${type.plural}`);
    for (const highest of [1n, 200n, 499n]) await list({ highest });
    expect(requests.filter((one) => /jobs|patch/.test(one))).toEqual([]);
  });

  it('starts one Job at half a step, also across a restart of the operator, and warns at a quarter', async () => {
    await list({ highest: 501n });
    const { uid } = rig.jobs.only.metadata;
    expect(condition()).toMatch(/^True/);
    rig.start();
    await list({ highest: 800n });
    expect(condition()).toMatch(/^False\/Low: shop\/orders: running out .* less than a quarter/);
    await list({ highest: 1_000n });
    expect(condition()).toMatch(/^False\/Exhausted/);
    expect(jobs().map(({ metadata }) => metadata.uid)).toEqual([uid]);
    await grant({ highest: 1_000n, ceiling: 2_000n });
    expect(condition()).toMatch(/^True/);
    expect(jobs()).toEqual([]);
  });

  it('starts it beside a running backup', async () => {
    await rig.request('manual');
    await list({ highest: 501n });
    expect(rig.jobs.active).toHaveLength(2);
  });

  it("starts it with the leader's image while it is stalled on another template", async () => {
    configure({ version: 'broken' });
    await pass();
    configure({ version: 'broken', sequences: [ORDERS, ORDERS] });
    await list({ highest: 501n });
    expect(condition('Stalled')).toMatch(/^True/);
    expect(JSON.stringify(rig.api.peek(STATEFUL_SETS, CLUSTER))).toContain(':broken');
    expect(JSON.stringify(rig.jobs.only)).toContain('atomicraft:1.0.0');
  });

  it('takes ranges while it is paused, and shows a late one in the reason of Ready', async () => {
    configure({ paused: true });
    await list({ highest: 800n });
    expect(condition('Ready')).toMatch(/^True\/SequencesLow/);
    await list({ highest: 1_000n });
    expect(condition('Ready')).toMatch(/^True\/SequencesStopped: .*shop\/orders: no numbers left/);
    expect(variableOf(rig.jobs.only, 'ATOMIC_CONF')).toBe('c0-0.demo.svc:8100');
    await grant({ highest: 1_000n, ceiling: 2_000n });
    expect(condition('Ready')).toMatch(/^True\/Paused/);
    expect(jobs()).toEqual([]);
  });

  it('keeps a Job that waits for a node, until the spec changes', async () => {
    await list({ highest: 1_000n });
    const { uid } = rig.jobs.only.metadata;
    rig.jobs.addPod({}, { conditions: [{ type: 'PodScheduled', status: 'False' }] });
    await pass(310);
    expect(rig.jobs.only).toMatchObject({
      metadata: { uid },
      spec: { activeDeadlineSeconds: 690 },
    });
    expect(condition('Ready')).toMatch(/^True\/SequencesStopped: .*cannot be scheduled/);
    configure({ pod: { jobResources: { requests: { cpu: '50m' } } } });
    await pass();
    expect(JSON.stringify(rig.jobs.only)).toContain('"cpu":"50m"');
  });

  it.each([
    ['start', { waiting: { reason: 'ContainerCreating' } }, 60],
    ['run', { running: {} }, 30],
  ])(
    'doubles the time to %s until a success, also across restarts of the operator',
    async (_, state, seconds) => {
      const expectTimeout = async (factor: number): Promise<void> => {
        const { uid } = rig.jobs.only.metadata;
        rig.jobs.addPod(state);
        rig.start();
        await pass(factor * seconds - 5);
        expect(rig.jobs.only.metadata.uid).toBe(uid);
        for (let late = 0; late < 10 && rig.jobs.only.metadata.uid === uid; late++) await pass(1);
        expect(rig.jobs.only.metadata.uid).not.toBe(uid);
      };
      await list({ highest: 501n });
      for (const factor of [1, 2, 4]) await expectTimeout(factor);
      await grant({ ceiling: 2_000n });
      await list({ highest: 1_501n, ceiling: 2_000n });
      await expectTimeout(1);
    },
  );

  it('stays ready while its Jobs fail, and retries them at a constant pace', async () => {
    await list(CLOSED);
    for (let attempt = 0; attempt < 10; attempt++) {
      rig.jobs.fail(DOWN);
      await pass(15);
      expect(condition()).toMatch(/^False\/StorageUnavailable: .*closed.*the bucket is down/);
      expect(condition('Ready')).toMatch(/^True\/SequencesStopped/);
      expect(jobs()).toHaveLength(1);
    }
    await grant({ ceiling: 2_000n });
    expect(condition()).toMatch(/^True/);
  });

  it.each([
    ['hangs', { running: {} }, 35, /^False\/Failed: .*running for too long/],
    ['cannot start', { waiting: { reason: 'ErrImagePull' } }, 65, /^False\/CannotStart/],
  ])('replaces a Job that %s', async (_, state, seconds, report) => {
    await list({ highest: 501n });
    const { uid } = rig.jobs.only.metadata;
    rig.jobs.addPod(state);
    await pass(seconds);
    expect(rig.jobs.only.metadata.uid).not.toBe(uid);
    expect(condition()).toMatch(report);
  });

  it('reports a rejected Job, and creates it once that is possible', async () => {
    const quota = new ApiError('exceeded quota', { code: 403, reason: 'Forbidden' });
    rig.kubernetes.beforeRequest = ({ verb, type }) =>
      verb === 'create' && type.plural === JOBS.plural ? quota : undefined;
    await list({ highest: 501n });
    expect(condition()).toMatch(/^False\/CannotStart: .*exceeded quota/);
    expect(condition('Ready')).toMatch(/^True/);
    rig.kubernetes.beforeRequest = () => undefined;
    await pass(15);
    expect(jobs()).toHaveLength(1);
  });

  it('is unprotected after a grant by hand until a Job has recorded it', async () => {
    await list({ highest: 1_000n });
    rig.jobs.fail(DOWN);
    await list({ highest: 1_000n, ceiling: 9_000n, isRecorded: false });
    expect(status()?.sequences?.rules).toMatchObject([{ state: 'Open', protected: false }]);
    await pass(15);
    await grant({ highest: 1_000n, ceiling: 9_000n });
    expect(status()?.sequences?.rules).toMatchObject([{ protected: true }]);
  });

  it('is unprotected in a new destination until a Job has run there, and reports its warnings', async () => {
    await list({ highest: 501n });
    configure({}, { s3: { url: 's3://other' } });
    await pass();
    await grant({ ceiling: 2_000n });
    expect(condition()).toMatch(/^False\/Pending/);
    expect(flagOf(rig.jobs.only, '--into')).toBe('s3://other');
    await grant({ ceiling: 2_000n }, ['it had lost ranges']);
    expect(condition()).toMatch(/^True\/Protected: .*s3:\/\/other; warning: it had lost ranges/);
    expect(rig.kubernetes.events('RangeJobWarning')).toHaveLength(1);
  });

  it('supplies a removed rule for as long as the group has it', async () => {
    configure({ sequences: [] });
    await list({ highest: 501n });
    await grant({ ceiling: 2_000n });
    rig.kubernetes.members.sequences = [];
    await pass();
    expect(status()).not.toHaveProperty('sequences');
    expect(rig.kubernetes.condition('SequencesReady')).toBeUndefined();
  });

  it('ignores a list of rules that is outside the limits', async () => {
    await list({ prefix: 'x'.repeat(5_000) });
    expect(condition()).toMatch(/^Unknown/);
    expect(status()?.sequences?.rules).toMatchObject([{ prefix: 'orders' }]);
  });
});

describe('a cluster whose members have all restarted', () => {
  const replicas = 3;

  beforeEach(async () => {
    await create({ replicas });
    await grant();
  });

  function restartAll(): void {
    for (const ordinal of [0, 1, 2]) rig.kubernetes.members.restart(CLUSTER, ordinal);
  }

  async function expectNewRange(): Promise<void> {
    await pass();
    expect(condition()).toMatch(/^False\/Closed/);
    await grant({ floor: 1_000n, highest: 1_000n, ceiling: 2_000n });
    expect(condition()).toMatch(/^True\/Protected/);
  }

  it('takes a range after hibernation', async () => {
    configure({ replicas, hibernate: true });
    await pass();
    expect(condition()).toMatch(/^Unknown/);
    configure({ replicas });
    await expectNewRange();
  });

  it('takes a range after a power loss, although a Job has succeeded just before it', async () => {
    await list({ highest: 501n });
    await rig.stop();
    rig.jobs.succeed();
    restartAll();
    rig.start();
    await expectNewRange();
  });

  it('takes a range on older volumes, before their history is accepted', async () => {
    await pass(40);
    const { group } = rig.kubernetes.members.disk(CLUSTER, 0);
    if (group !== undefined) group.index--;
    restartAll();
    await expectNewRange();
    expect(rig.kubernetes.problem('HistoryConflict')).toContain('acknowledged writes may be lost');
  });

  it.each([false, true])(
    'takes a range in a restored namespace with paused: %s',
    async (paused) => {
      await list({ highest: 501n });
      await rig.stop();
      const old = rig.jobs.only;
      rig.jobs.succeed();
      const types = [JOBS, PODS, CLAIMS, SECRETS, SERVICES, SERVICE_ACCOUNTS, STATEFUL_SETS];
      const saved = types.flatMap((type) =>
        rig.api.peekAll(type).map((object) => ({ type, object })),
      );
      for (const { type, object } of saved) rig.api.remove(type, object.metadata);
      rig.api.remove(ATOMIC_CLUSTER, CLUSTER);
      for (const { type, object } of saved) {
        const { name, labels = {}, annotations = {} } = object.metadata;
        rig.api.put(type, { ...object, metadata: { ...CLUSTER, name, labels, annotations } });
      }
      configure({ replicas, paused });
      restartAll();
      rig.start();
      await pass();
      const job = rig.jobs.only;
      expect(job.metadata.ownerReferences).not.toEqual(old.metadata.ownerReferences);
      expect(flagOf(job, '--cluster-id')).toBe(flagOf(old, '--cluster-id'));
      expect(variableOf(job, 'ATOMIC_OWNER')).toBe(variableOf(old, 'ATOMIC_OWNER'));
      await expectNewRange();
    },
  );
});

describe('the acceptance of a history conflict', () => {
  /** Lets the group fall behind its watermark, and accepts its history. */
  async function accept(): Promise<void> {
    await pass(40);
    const { group } = rig.kubernetes.members.disk(CLUSTER, 0);
    if (group !== undefined) group.index--;
    await pass(6);
    const { metadata, ...rest } = rig.kubernetes.cluster(0) ?? { metadata: CLUSTER };
    const annotations = { [ANNOTATIONS.acceptHistory]: status()?.historyConflict?.id ?? '' };
    rig.api.put(ATOMIC_CLUSTER, { ...rest, metadata: { ...metadata, annotations } }, 'user');
    await pass(6);
  }

  it('is recorded only after the sequences are closed, and closes them no more after that', async () => {
    await create();
    await grant();
    rig.kubernetes.members.sequenceFailure = new Error('it is busy');
    await accept();
    expect(rig.kubernetes.problem('HistoryConflict')).toContain('acknowledged writes may be lost');
    rig.kubernetes.members.sequenceFailure = undefined;
    await pass();
    expect(status()?.historyConflict?.acceptedAt).toBeDefined();
    expect(condition()).toMatch(/^False\/Closed/);
    await grant({ ceiling: 2_000n });
    expect(condition()).toMatch(/^True/);
  });

  it('needs no call in a cluster without rules', async () => {
    rig.kubernetes.members.sequenceFailure = new Error('it must not be called');
    await rig.create();
    await accept();
    expect(status()?.historyConflict?.acceptedAt).toBeDefined();
  });
});

it('checks the destination once an hour, although no range is due', async () => {
  await create();
  await grant();
  await pass(3_500);
  expect(jobs()).toEqual([]);
  await pass(110);
  expect(jobs()).toHaveLength(1);
});
