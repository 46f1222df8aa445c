import { afterEach, beforeEach, describe, expect, it } from '@jest/globals';
import { ATOMIC_CLUSTER } from '../../../../../operator/api/atomic-cluster.ts';
import type { PodObject } from '../../../../../operator/observation/kubernetes-objects.ts';
import { ApiError } from '../../../../../operator/controller/api-error.ts';
import { PODS } from '../../../../../operator/resources/resource-types.ts';
import {
  commandsIn,
  loseContact,
  loseDisks,
  recoveries,
  settleGuarded,
} from '../../../../support/operator/lost-majority.ts';
import { PluginRun, type PluginResult } from '../../../../support/operator/plugin-run.ts';

const SECOND_MS = 1_000;

let run: PluginRun;
beforeEach(async () => {
  run = new PluginRun();
  await settleGuarded(run);
});
afterEach(() => run.stop());

const plan = () => run.follow(['recover', 'plan', 'c0']);
const states = () => recoveries(run).map(({ status }) => status?.state);

/** Gives the first command that was printed, or the one that is named. */
async function paste(
  { out, err }: PluginResult,
  name = '',
  ...more: readonly string[]
): Promise<PluginResult> {
  const found = commandsIn(`${out}\n${err}`).find(([, command = '']) => command.startsWith(name));
  if (found === undefined) throw new Error(`no command ${name} in: ${out}\n${err}`);
  return run.follow([...found, ...more]);
}

it('recover leads to a whole group also when the status of the cluster was lost with the majority', async () => {
  run.kubernetes.loseNodes(1, 2);
  await run.clock.advance(SECOND_MS);
  const { api } = run.kubernetes;
  const { metadata, spec } = run.kubernetes.cluster(0) ?? { metadata: { name: 'c0' } };
  api.put(ATOMIC_CLUSTER, { metadata, ...{ spec } });
  await run.clock.advance(20 * SECOND_MS);
  const approved = await paste(await plan());
  expect(approved.out).toContain('ReadOnly: reads are served again, writes wait for you');
  const reopened = await paste(approved, 'reopen');
  expect(reopened.out).toMatch(/^Completed: 3 members take part/m);
});

describe('recover, when the disks of a majority are gone', () => {
  beforeEach(() => loseDisks(run));

  it('plan tells what loses nothing, then what would be done and lost, then one command', async () => {
    const { out, err, code } = await plan();
    expect({ err, code }).toEqual({ err: '', code: 0 });
    const hash = recoveries(run)[0]?.status?.plan?.hash ?? '';
    expect(hash).toMatch(/^[0-9a-f]{16}$/);
    expect(out.split('\n')).toEqual([
      'demo/c0 has lost its majority and waits for you; nothing was changed so far',
      '',
      'try this first: it loses nothing',
      '  - bring the volume of c0-1 back, or a copy made after its last write: an empty disk: what the member',
      '    held before is gone',
      '  - bring the volume of c0-2 back, or a copy made after its last write: an empty disk: what the member',
      '    held before is gone',
      '  - as soon as a majority is there, the group goes on by itself',
      '',
      'if that does not help, a plan',
      '  goes on with  c0-0 alone; the others join anew, with empty disks',
      expect.stringMatching(
        /^ {2}may be lost {3}writes confirmed after 2026-01-01T00:00:\d\dZ \(\d\ds ago\) that had reached only the$/,
      ),
      '                others; all earlier ones are kept',
      '  way back      at first only reads are served; until you have writes taken again, all can be put back',
      '                as it is now',
      expect.stringMatching(`^ {2}plan {10}${hash}, to be approved before 2026-01-01T00:3`),
      '',
      'what you do next',
      '  have the plan carried out:',
      `    kubectl atomic recover approve c0 -n demo --plan ${hash}`,
    ]);
    expect(run.writes).toBe(0);
  });

  it('leads to a whole group by the commands that it prints', async () => {
    const approved = await paste(await plan());
    expect({ err: approved.err, code: approved.code }).toEqual({ err: '', code: 0 });
    expect(approved.out).toContain('ReadOnly: reads are served again, writes wait for you');
    expect(states()).toEqual(['ReadOnly']);
    const reopened = await paste(approved, 'reopen');
    expect(reopened).toMatchObject({ err: '', code: 0 });
    expect(reopened.out).toMatch(/^Completed: 3 members take part/m);
    expect(states()).toEqual(['Completed']);
    await run.clock.advance(10 * SECOND_MS);
    const { status } = run.kubernetes.cluster(0) ?? {};
    expect(status).toMatchObject({ voters: 3, readyReplicas: 3, lineage: { sequence: 1 } });
    const { out } = await run.run('recover', 'status', 'c0');
    expect(commandsIn(out)).toEqual([]);
  });

  it('goes back as long as only reads are served, and then makes another plan', async () => {
    const back = await paste(await paste(await plan()), 'rollback');
    expect(back).toMatchObject({ err: '', code: 0 });
    expect(back.out).toMatch(/^RolledBack: history \S+ is in force again on c0-0/m);
    const again = await paste(back);
    expect(commandsIn(again.out)).toHaveLength(1);
    expect(states()).toEqual(['RolledBack', 'Planned']);
  });

  it('takes writes at once when that was approved too', async () => {
    const { out, code } = await paste(await plan(), 'approve', '--reopen', 'Automatic');
    expect(code).toBe(0);
    expect(out).toMatch(/^Completed: /m);
  });

  it('abort gives a plan up, which needs no right to approve, and nobody is asked again', async () => {
    run.denied.add('approve atomicclusterrecoveries');
    const { out, code } = await run.follow(['recover', 'abort', 'c0']);
    expect(code).toBe(0);
    expect(out).toMatch(/^Aborted: given up by a person; nothing was changed$/m);
    await run.clock.advance(60 * SECOND_MS);
    expect(states()).toEqual(['Aborted']);
  });

  describe('approve, while Kubernetes does not send clients to the survivor yet', () => {
    const setReady = (status: 'True' | 'False'): void => {
      const { api } = run.kubernetes;
      const pod = api.peek<PodObject>(PODS, { namespace: 'demo', name: 'c0-0' });
      if (pod === undefined) throw new Error('the survivor has no pod');
      const conditions = [{ type: 'Ready', status }];
      api.put(PODS, { ...pod, ...{ status: { ...pod.status, conditions } } });
    };

    it('waits before it says that reads are served', async () => {
      const [approve = []] = commandsIn((await plan()).out);
      setReady('False');
      const { ended, out } = run.start(approve);
      await run.clock.advance(10 * SECOND_MS);
      expect(states()).toEqual(['ReadOnly']);
      expect(out.join('\n')).not.toContain('reads are served again');
      setReady('True');
      await run.clock.advance(SECOND_MS);
      expect((await ended).out).toContain('ReadOnly: reads are served again, writes wait for you');
    });

    it('says so after a while, and goes on', async () => {
      const planned = await plan();
      setReady('False');
      const { out, code } = await paste(planned);
      expect(out).toContain('Kubernetes does not send clients there yet');
      expect(out).toContain('ReadOnly: reads are served again, writes wait for you');
      expect(code).toBe(0);
    });
  });

  it('ends with the word where nothing is to be waited for', async () => {
    const { out, code } = await paste(await plan(), 'approve', '--no-wait');
    expect(code).toBe(0);
    expect(out).toMatch(/^plan \w+ of c0-recovery-1 is approved$/);
  });
});

describe('recover, before the operator has noticed anything', () => {
  it('plans, whoever led when the status was written', async () => {
    run.kubernetes.loseNodes(0, 1);
    expect(run.kubernetes.cluster(0)?.status?.leader).toBe('c0-0');
    expect(await plan()).toMatchObject({ err: expect.stringContaining('Detected'), code: 0 });
    expect(states()).toEqual(['Planned']);
  });
});

describe('recover, when a majority is not heard of', () => {
  beforeEach(() => loseContact(run));

  it('leads on by the commands that it prints, which name every member that may still run', async () => {
    const incomplete = await plan();
    expect(incomplete.code).toBe(1);
    expect(incomplete.err).toBe('kubectl atomic: there is no plan for c0 yet');
    expect(incomplete.out).toContain('  - bring c0-1 back: it does not answer');
    const planned = await paste(incomplete);
    expect(planned).toMatchObject({ err: '', code: 0 });
    expect(planned.out).toContain('beware        c0-1, c0-2 may still run');
    expect(commandsIn(planned.out)).toEqual([
      expect.arrayContaining(['approve', '--accept-unfenced', 'c0-1,c0-2']),
    ]);
    expect(await paste(planned)).toMatchObject({ err: '', code: 0 });
    expect(states()).toEqual(['ReadOnly']);
  });

  it('ends by itself when the members come back', async () => {
    run.down.clear();
    await run.clock.advance(10 * SECOND_MS);
    expect(states()).toEqual(['Aborted']);
    const { err } = await plan();
    expect(err).toBe(
      'kubectl atomic: nothing is to be recovered, and nothing was changed: c0-0 leads c0',
    );
  });
});

describe('recover approve, before a person', () => {
  beforeEach(() => loseDisks(run));

  const approve = async (answers: string[], ...more: readonly string[]) => {
    const [argv = []] = commandsIn((await plan()).out);
    return run.follow([...argv, ...more], { answers });
  };

  it('tells once more what may be lost, and goes on when the name of the cluster is typed', async () => {
    const { out, code } = await approve([' c0 ']);
    expect(code).toBe(0);
    expect(out).toMatch(/^demo\/c0 goes on with c0-0 alone\nmay be lost: writes confirmed after /);
    expect(states()).toEqual(['ReadOnly']);
  });

  it.each([
    { answers: ['c1'], why: 'c1 is not c0' },
    { answers: ['yes'], why: 'yes is not c0' },
    { answers: [''], why: 'it was not confirmed' },
    { answers: [], why: 'it was not confirmed' },
  ])('changes nothing when $answers is typed', async ({ answers, why }) => {
    const { err, code } = await approve(answers);
    expect(code).toBe(1);
    expect(err).toBe(`kubectl atomic: ${why}: nothing was approved, nothing was changed`);
    expect(run.writes).toBe(0);
    expect(states()).toEqual(['Planned']);
  });

  it('asks nothing with --yes', async () => {
    const { out, code } = await approve([], '--yes');
    expect(code).toBe(0);
    expect(out).toMatch(/^plan \w+ of c0-recovery-1 is approved/);
  });
});

describe('recover, while it is followed', () => {
  beforeEach(() => loseDisks(run));

  const away = new ApiError('connect ECONNREFUSED', { code: 0 });

  it('goes on after an outage of the API server, and tells of it once', async () => {
    const [argv = []] = commandsIn((await plan()).out);
    await run.stop();
    const following = run.start(argv);
    await run.clock.advance(SECOND_MS);
    run.outage = away;
    await run.clock.advance(5 * SECOND_MS);
    run.outage = undefined;
    run.startOperator();
    await run.clock.advance(30 * SECOND_MS);
    const { out, code } = await following.ended;
    expect(code).toBe(0);
    expect(
      out.match(/cannot be seen, but goes on: the API server cannot be reached/g),
    ).toHaveLength(1);
    expect(out).toContain('ReadOnly: reads are served again');
  });

  it('goes on without whoever stops looking, who can look again by the same command', async () => {
    const [argv = []] = commandsIn((await plan()).out);
    await run.stop();
    const following = run.start(argv);
    await run.clock.advance(SECOND_MS);
    following.stop();
    const { err, code } = await following.ended;
    expect(code).toBe(1);
    expect(err).toBe(
      'kubectl atomic: c0-recovery-1 goes on without you; look again with kubectl atomic recover status c0 -n demo',
    );
    run.startOperator();
    expect(await run.follow(argv)).toMatchObject({ err: '', code: 0 });
    expect(run.writes).toBe(1);
  });

  it('tells when no operator looks, and that the word stands', async () => {
    const [argv = []] = commandsIn((await plan()).out);
    await run.stop();
    const { err, code } = await run.follow(argv);
    expect(code).toBe(1);
    expect(err).toContain(
      'c0-recovery-1 was not looked at by the operator for 1m; what was said stands, and counts once it runs: kubectl get pods',
    );
    run.startOperator();
    expect(await run.follow(argv)).toMatchObject({ err: '', code: 0 });
  });
});

it('recover plan waits for the grace period, and says so, for as long as it is told to', async () => {
  run.kubernetes.loseNodes(1, 2);
  await run.clock.advance(2 * SECOND_MS);
  const { out, err, code } = await run.follow(['recover', 'plan', 'c0', '--timeout', '4s']);
  expect({ out, code }).toEqual({ out: '', code: 1 });
  const [news, end] = err.split('\n');
  expect(news).toMatch(/^\S+Z Detected: no leader for \d s; after 15 s the disks are read$/);
  expect(end).toMatch(/c0-recovery-1 is Detected: .*; it goes on, but 4s are over$/);
  expect(await plan()).toMatchObject({ code: 0 });
});
