import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, it } from '@jest/globals';
import { ATOMIC_CLUSTER_RECOVERY } from '../../../../../operator/api/atomic-cluster-recovery.ts';
import { ApiError } from '../../../../../operator/controller/api-error.ts';
import type { RecoveryObject } from '../../../../../operator/recovery/recovery-object.ts';
import {
  commandsIn,
  loseContact,
  loseDisks,
  recoveries,
  settleGuarded,
} from '../../../../support/operator/lost-majority.ts';
import { PluginRun } from '../../../../support/operator/plugin-run.ts';

const SECOND_MS = 1_000;
const C0 = { namespace: 'demo', name: 'c0' };
const OTHER_HASH = '0123456789abcdef';

let run: PluginRun;

const planHash = () => recoveries(run)[0]?.status?.plan?.hash ?? '';
const approve = (hash = planHash()) => ['recover', 'approve', 'c0', '--plan', hash];

/** Gives a command that must fail without having written anything; returns what it says. */
async function refused(argv: readonly string[]): Promise<string> {
  const { writes } = run;
  const before = recoveries(run).map(({ spec }) => spec);
  const { out, err, code } = await run.follow(argv);
  expect({ out, code }).toEqual({ out: '', code: 1 });
  expect(run.writes).toBe(writes);
  expect(recoveries(run).map(({ spec }) => spec)).toEqual(before);
  return err;
}

/** Changes what is stored of the recovery, as if the operator had. */
function changeStatus(change: (status: NonNullable<RecoveryObject['status']>) => object): void {
  const [recovery] = recoveries(run);
  if (recovery?.status === undefined) throw new Error('there is no recovery');
  const status = { ...recovery.status, ...change(recovery.status) };
  run.kubernetes.api.put(ATOMIC_CLUSTER_RECOVERY, { ...recovery, ...{ status } });
}

describe('a plan that waits for a person', () => {
  // Whatever is refused leaves everything as it was: one lost cluster is enough.
  beforeAll(async () => {
    run = new PluginRun();
    await settleGuarded(run);
    await loseDisks(run);
  });
  afterAll(() => run.stop());
  afterEach(() => {
    run.denied.clear();
    expect(recoveries(run).map(({ status }) => status?.state)).toEqual(['Planned']);
  });

  it('is not approved under another hash', async () => {
    const err = await refused(approve(OTHER_HASH));
    expect(err).toContain(
      `the plan of c0 is ${planHash()}, not ${OTHER_HASH}: what it was made of has changed, or it is of another cluster; nothing was changed`,
    );
    expect(commandsIn(err)).toEqual([['recover', 'plan', 'c0', '-n', 'demo']]);
  });

  it('is not approved without the verb, which the message tells how to get', async () => {
    run.denied.add('approve atomicclusterrecoveries');
    const err = await refused(approve());
    expect(err).toContain('you may not decide about recoveries in namespace demo');
    expect(err).toContain('--clusterrole=atomicraft-recovery-approver');
    expect(err).toContain(
      'kubectl auth can-i approve atomicclusterrecoveries.atomicraft.dev -n demo',
    );
  });

  it('gives up no member for whoever has not the verb', async () => {
    run.denied.add('approve atomicclusterrecoveries');
    const err = await refused(['recover', 'plan', 'c0', '--accept-missing', 'c0-1']);
    expect(err).toContain('you may not decide about recoveries');
  });

  it('is not approved by whoever may not write it', async () => {
    run.denied.add('patch atomicclusterrecoveries');
    expect(await refused(approve())).toContain('you may not patch atomicclusterrecoveries');
  });

  it.each([
    ['reopen', 'c0-recovery-1 is Planned: writes can be taken again when it is ReadOnly'],
    ['rollback', 'c0-recovery-1 is Planned: before the reset it is given up by abort'],
  ])('cannot be told to %s', async (command, why) => {
    const err = await refused(['recover', command, 'c0']);
    expect(err).toContain(why);
    expect(commandsIn(err)).toEqual([['recover', 'status', 'c0', '-n', 'demo']]);
  });

  it.each([
    ['c0-1', 'c0-1 cannot be a survivor, its disk is Empty: an empty disk'],
    ['c1-0', 'c1-0 is no member of c0: members are called c0-0, c0-1'],
  ])('is not made of %s alone', async (pod, why) => {
    expect(await refused(['recover', 'plan', 'c0', '--survivors', pod])).toContain(why);
  });

  it('is not looked for in a cluster that does not exist', async () => {
    for (const command of ['plan', 'reopen', 'rollback', 'abort', 'status']) {
      const err = await refused(['recover', command, 'nope']);
      expect(err).toContain('there is no AtomicCluster nope in namespace demo: there are c0');
    }
  });

  it('is not approved while the API server is away', async () => {
    run.outage = new ApiError('connect ECONNREFUSED', { code: 0 });
    const err = await refused(approve());
    run.outage = undefined;
    expect(err).toContain('the API server cannot be reached');
  });
});

describe('an approval', () => {
  beforeEach(async () => {
    run = new PluginRun();
    await settleGuarded(run);
  });
  afterEach(() => run.stop());

  it('of a plan whose facts have changed is refused', async () => {
    await loseDisks(run);
    const stale = planHash();
    // The survivor has stood for election.
    run.kubernetes.members.lead(C0, 0);
    await run.clock.advance(5 * SECOND_MS);
    expect(planHash()).not.toBe(stale);
    expect(await refused(approve(stale))).toContain(
      `not ${stale}: what it was made of has changed`,
    );
  });

  it('of a plan whose survivor is damaged since is refused, and it cannot be chosen either', async () => {
    await loseDisks(run);
    const stale = planHash();
    run.kubernetes.members.disk(C0, 0).damage = 'the log is torn';
    await run.clock.advance(5 * SECOND_MS);
    expect(await refused(approve(stale))).toContain(
      'c0-recovery-1 has no plan to approve, it is Incomplete: no disk of a member could be read',
    );
    expect(await refused(['recover', 'plan', 'c0', '--survivors', 'c0-0'])).toContain(
      'c0-0 cannot be a survivor, its disk is Corrupt: the log is torn',
    );
  });

  it('of a plan that nobody has renewed in time is refused', async () => {
    await loseDisks(run);
    await run.stop();
    await run.clock.advance(31 * 60 * SECOND_MS);
    expect(await refused(approve())).toMatch(/plan \w+ expired at \S+Z, and it is \S+Z here/);
    const { out } = await run.run('recover', 'plan', 'c0');
    expect(out).toContain('the plan has expired, and the operator has not renewed it');
    expect(out).toContain('kubectl get pods -A -l app.kubernetes.io/name=atomic-operator');
  });

  it('of the plan of a former cluster of that name is refused', async () => {
    await loseDisks(run);
    await run.stop();
    changeStatus(({ plan }) => ({ plan: { ...plan, clusterID: 'former' } }));
    expect(await refused(approve())).toMatch(/plan \w+ is of cluster former, and c0 is \S+ now/);
  });

  it('that leaves out a member that may still run is refused, with the whole command', async () => {
    await loseContact(run);
    await run.follow(['recover', 'plan', 'c0', '--accept-missing', 'c0-1,c0-2']);
    const err = await refused([...approve(), '--accept-unfenced', 'c0-1']);
    expect(err).toContain('c0-2 may still run, and serve clients that reach them');
    expect(commandsIn(err)).toEqual([
      [
        ...approve().slice(0, 3),
        '-n',
        'demo',
        '--plan',
        planHash(),
        '--accept-unfenced',
        'c0-1,c0-2',
      ],
    ]);
  });

  it('beside a recovery that is carried out is refused, and so is another plan', async () => {
    await loseDisks(run);
    expect((await run.follow(approve())).code).toBe(0);
    const status = ['recover', 'status', 'c0', '-n', 'demo'];
    for (const argv of [
      approve(OTHER_HASH),
      ['recover', 'plan', 'c0'],
      ['recover', 'abort', 'c0'],
    ]) {
      expect(commandsIn(await refused(argv))).toEqual([status]);
    }
  });

  it('that nothing guards is not carried out, which is told at once', async () => {
    await run.stop();
    run = new PluginRun();
    await run.settle(1, { disasterRecovery: { quorumLossGracePeriod: '15s' } });
    await loseDisks(run);
    const { err, code } = await run.follow(approve());
    expect(code).toBe(1);
    expect(err).toContain('there is no ValidatingAdmissionPolicy atomicraft-recovery-approvals');
    expect(commandsIn(err)).toEqual([['recover', 'abort', 'c0', '-n', 'demo']]);
    expect(recoveries(run)[0]?.status?.state).toBe('Planned');
  });

  it('whose answer is lost may have been heard, and is given again without harm', async () => {
    await loseDisks(run);
    run.losesAnswers = true;
    const { err, code } = await run.follow(approve());
    run.losesAnswers = false;
    expect(code).toBe(1);
    expect(err).toContain('may or may not have been told: give the same command again');
    expect(await run.follow(approve())).toMatchObject({ err: '', code: 0 });
    expect(run.writes).toBe(1);
  });
});

describe('an approval, while the operator writes too,', () => {
  beforeEach(async () => {
    run = new PluginRun();
    await settleGuarded(run);
    await loseDisks(run);
    await run.stop();
  });

  const once = (change: Parameters<typeof changeStatus>[0]) => {
    run.beforePatch = () => {
      run.beforePatch = undefined;
      changeStatus(change);
    };
  };

  it('is given again as long as it is the same plan', async () => {
    const hash = planHash();
    once(() => ({ message: 'the same in other words' }));
    expect(await run.follow([...approve(), '--no-wait'])).toMatchObject({ err: '', code: 0 });
    expect(recoveries(run)[0]?.spec?.approvedPlanHash).toBe(hash);
  });

  it('is not given to a plan that has changed under it', async () => {
    once(({ plan }) => ({ plan: { ...plan, hash: OTHER_HASH } }));
    const { err, code } = await run.follow(approve());
    expect(code).toBe(1);
    expect(err).toContain(`the plan of c0 is ${OTHER_HASH}, not `);
    expect(recoveries(run)[0]?.spec?.approvedPlanHash).toBeUndefined();
  });
});

describe('a cluster that is well', () => {
  beforeAll(async () => {
    run = new PluginRun();
    await settleGuarded(run);
  });
  afterAll(() => run.stop());

  it('is not recovered', async () => {
    expect(await refused(['recover', 'plan', 'c0'])).toContain(
      'nothing is to be recovered, and nothing was changed: c0-0 leads c0',
    );
    for (const argv of [
      approve(OTHER_HASH),
      ...['reopen', 'rollback', 'abort'].map((one) => ['recover', one, 'c0']),
    ]) {
      expect(await refused(argv)).toContain('no recovery of c0 is under way, nothing was changed');
    }
    expect(await refused(['recover', 'status', 'c0'])).toContain(
      'there has been no recovery of c0',
    );
  });

  it.each([
    ['paused', 'resume'],
    ['hibernate', 'wake'],
  ])('is not recovered while it is %s, for nothing would be done', async (field, remedy) => {
    run.changeCluster({ spec: { [field]: true } });
    for (const argv of [['recover', 'plan', 'c0'], approve(OTHER_HASH)]) {
      expect(await refused(argv)).toContain(`first: kubectl atomic ${remedy} c0 -n demo`);
    }
  });
});
