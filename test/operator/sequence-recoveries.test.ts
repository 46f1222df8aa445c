// The sequences and raises of a recovery, through the plugin and the operator.
import { afterEach, beforeEach, describe, expect, it } from '@jest/globals';
import assert from 'node:assert/strict';
import { ATOMIC_CLUSTER_RECOVERY } from '../../operator/api/atomic-cluster-recovery.ts';
import { approvalsGuard } from '../../operator/api/definitions/guard-policy.ts';
import {
  ADMISSION_POLICIES,
  ADMISSION_POLICY_BINDINGS,
} from '../../operator/resources/resource-types.ts';
import { BUCKET } from '../support/operator/backup-rig.ts';
import { FakeBackupJobs } from '../support/operator/fake-backup-jobs.ts';
import { recoveries } from '../support/operator/lost-majority.ts';
import { PluginRun } from '../support/operator/plugin-run.ts';
import { listed, ORDERS } from '../support/operator/sequence-rules.ts';

const SECOND_MS = 1_000;
const CLUSTER = { namespace: 'demo', name: 'c0' };
const SPEC = { replicas: 5, disasterRecovery: { quorumLossGracePeriod: '15s' } };
const RAISES = [{ keyspace: 'shop', prefix: 'a/b=c', amount: '1000' }];

let run: PluginRun;
beforeEach(() => {
  run = new PluginRun();
  const { policy, binding } = approvalsGuard();
  run.kubernetes.api.put(ADMISSION_POLICIES, policy);
  run.kubernetes.api.put(ADMISSION_POLICY_BINDINGS, binding);
});
afterEach(() => run.stop());

const pass = (seconds = 5) => run.clock.advance(seconds * SECOND_MS);
const status = () => recoveries(run)[0]?.status;
const survivors = () => [0, 1].map((ordinal) => run.kubernetes.members.disk(CLUSTER, ordinal));
const reopen = (...flags: string[]) =>
  run.follow(['recover', 'reopen', 'c0', '--no-wait', ...flags]);

async function loseMajority(): Promise<void> {
  run.kubernetes.loseNodes(2, 3, 4);
  await pass(25);
}

async function approve(): Promise<void> {
  await run.follow(['recover', 'approve', 'c0', '--plan', status()?.plan?.hash ?? '']);
  expect(status()?.state).toBe('ReadOnly');
}

async function patch(spec: object): Promise<void> {
  const key = { namespace: 'demo', name: 'c0-recovery-1' };
  await run.kubernetes.api.patch(ATOMIC_CLUSTER_RECOVERY, key, { body: { spec } });
  await pass();
}

describe('the plan for a cluster with rules', () => {
  const INVOICES = { ...ORDERS, prefix: 'invoices' };
  const backup = { destination: BUCKET, suspend: true };
  const spec = { ...SPEC, backup, sequences: [ORDERS, INVOICES] };

  async function succeed(): Promise<void> {
    new FakeBackupJobs(run.kubernetes.api, run.clock).succeed();
    await pass();
  }

  beforeEach(async () => {
    run.kubernetes.members.sequences = [listed()];
    await run.settle(1, spec);
    await succeed();
  });

  it('names only those that have had a grant, as the status does', async () => {
    const { out } = await run.run('status', 'c0');
    expect(out).toContain('Sequence shop/orders: Open, protected');
    expect(out).toContain('Sequence shop/invoices: Pending, not protected yet');
    expect(out).toMatch(/SequenceUnprotected .*: shop\/invoices: unprotected/);
    await loseMajority();
    expect((await run.follow(['recover', 'plan', 'c0'])).out).toMatch(
      /^ {2}sequences +protected: shop\/orders; the numbers of other counters may repeat$/m,
    );
    await approve();
    await reopen();
    await pass();
    run.kubernetes.members.sequences = [listed(), listed({ ...INVOICES, state: 'closed' })];
    await pass();
    run.kubernetes.members.sequences = [listed(), listed(INVOICES)];
    await succeed();
    expect(run.kubernetes.condition('SequencesReady')?.reason).toBe('Protected');
    expect(status()?.plan?.sequences).not.toContain('invoices');
  });

  it('names none after the destination has changed, and keeps its hash', async () => {
    await loseMajority();
    const { hash } = status()?.plan ?? {};
    const destination = { s3: { url: 's3://other' } };
    run.kubernetes.applyClusters(1, { ...spec, backup: { ...backup, destination } });
    await pass();
    expect(status()?.plan).toMatchObject({
      hash,
      sequences: expect.stringMatching(/^no sequence/),
    });
  });
});

describe('the raises of a recovery', () => {
  const users = [{ name: 'checkout', keyspace: 'shop' }];

  beforeEach(async () => {
    await run.settle(1, { ...SPEC, users });
    await loseMajority();
    await approve();
  });

  it('are stored on every survivor before any is reopened', async () => {
    expect(await reopen('--raise', 'shop/a/b=c=1000')).toMatchObject({ err: '', code: 0 });
    await pass(20);
    expect(survivors()).toMatchObject([{ raises: RAISES }, { raises: RAISES }]);
    expect(status()?.state).toBe('Completed');
  });

  it('keep the group read-only while a survivor cannot store them', async () => {
    run.kubernetes.members.sequenceFailure = new Error('its disk is full');
    await patch({ reopen: 'Automatic', raises: RAISES });
    expect(status()).toMatchObject({ state: 'ReadOnly', message: expect.stringContaining('full') });
    expect(survivors().map(({ reset }) => reset?.phase)).toEqual(['COMMITTED', 'COMMITTED']);
  });

  it('do not outlast a rollback', async () => {
    run.kubernetes.members.failingSequences.add('c0-1');
    await reopen('--raise', 'shop/a/b=c=1000');
    await pass();
    expect(survivors()[0]?.raises).toEqual(RAISES);
    run.kubernetes.members.failingSequences.clear();
    await run.follow(['recover', 'rollback', 'c0']);
    await run.follow(['recover', 'plan', 'c0']);
    const hash = recoveries(run)[1]?.status?.plan?.hash ?? '';
    await run.follow(['recover', 'approve', 'c0', '--plan', hash, '--reopen', 'Automatic']);
    expect(survivors()[0]).toMatchObject({ raises: [], reset: undefined });
  });

  it('are rejected once the group is reopened', async () => {
    run.kubernetes.applyClusters(1, { ...SPEC, users, replicas: 9 });
    run.down.add('c0-8');
    await reopen();
    await pass();
    expect(await reopen('--raise', 'shop/orders=5')).toMatchObject({
      code: 1,
      err: expect.stringContaining('is Rejoining'),
    });
  });

  it('are not requested from an operator that would ignore them', async () => {
    await run.stop();
    const [recovery] = recoveries(run);
    assert(recovery?.status?.plan !== undefined);
    const plan = { ...recovery.status.plan, sequences: undefined };
    run.kubernetes.api.put(ATOMIC_CLUSTER_RECOVERY, {
      ...recovery,
      status: { ...recovery.status, plan },
    });
    expect((await reopen('--raise', 'shop/orders=5')).err).toContain('the operator is too old');
    expect(recoveries(run)[0]?.spec?.resolution).not.toBe('Reopen');
  });

  it('are rejected for a keyspace that no user has', async () => {
    expect(await reopen('--raise', 'shop/orders=5', '--raise', 'checkout/orders=5')).toMatchObject({
      code: 1,
      err: expect.stringContaining('no user has the keyspace checkout'),
    });
    expect(recoveries(run)[0]?.spec?.resolution).not.toBe('Reopen');
  });

  it('keep the group read-only if a prefix is mistyped, until it is corrected', async () => {
    run.kubernetes.members.unusedPrefixes.add('odrers');
    const withRaise = (raise: string) => run.follow(['recover', 'reopen', 'c0', '--raise', raise]);
    const { code, err } = await withRaise('shop/odrers=5');
    expect(code).toBe(1);
    expect(err).toContain('c0-0: no counter starts with it');
    expect(err).toContain('recover reopen c0 -n demo --raise KEYSPACE/PREFIX=AMOUNT');
    expect(err).toContain(
      `kubectl patch acr c0-recovery-1 -n demo --field-manager=atomicraft-admin --type=merge -p '{"spec":{"raises":[]}}'`,
    );
    await pass(20);
    expect(survivors().map(({ reset }) => reset?.phase)).toEqual(['COMMITTED', 'COMMITTED']);
    expect(status()?.conditions).toContainEqual(
      expect.objectContaining({ type: 'Stalled', reason: 'Blocked' }),
    );

    expect(await withRaise('shop/a/b=c=1000')).toMatchObject({
      out: expect.not.stringContaining('no counter'),
      err: '',
      code: 0,
    });
    expect(survivors()).toMatchObject([{ raises: RAISES }, { raises: RAISES }]);
  });

  it('do not delay an automatic reopening if they match no counter', async () => {
    run.kubernetes.members.unusedPrefixes.add('a/b=c');
    await patch({ reopen: 'Automatic', raises: RAISES });
    await pass(20);
    expect(status()?.state).toBe('Completed');
  });

  it.each(['orders=5', 'shop/orders', 'Shop/orders=5', 'shop/orders=0'])(
    'cannot be %s',
    async (text) => {
      expect(await reopen('--raise', text)).toMatchObject({
        code: 2,
        err: expect.stringContaining('shop/orders=1000000'),
      });
    },
  );
});
