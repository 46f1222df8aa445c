import { afterEach, beforeEach, describe, expect, it } from '@jest/globals';
import { ANNOTATIONS, commonLabels } from '../../operator/api/names.ts';
import type {
  ClaimObject,
  ContainerStatus,
  NodeObject,
  PodObject,
} from '../../operator/observation/kubernetes-objects.ts';
import { CLAIMS, NODES } from '../../operator/resources/resource-types.ts';
import { ATOMIC_CLUSTER } from '../../operator/api/atomic-cluster.ts';
import { ApiError } from '../../operator/controller/api-error.ts';
import {
  commandsIn,
  loseContact,
  loseDisks,
  recoveries,
  settleGuarded,
} from '../support/operator/lost-majority.ts';
import { PluginRun, type PluginResult } from '../support/operator/plugin-run.ts';

const SECOND_MS = 1_000;

let run: PluginRun;
beforeEach(async () => {
  run = new PluginRun();
  await settleGuarded(run);
});
afterEach(() => run.stop());

const plan = () => run.follow(['recover', 'plan', 'c0']);
const states = () => recoveries(run).map(({ status }) => status?.state);

/** Runs the first suggested command in the output, or the first with the given subcommand. */
async function paste(
  { out, err }: PluginResult,
  name = '',
  ...more: readonly string[]
): Promise<PluginResult> {
  const found = commandsIn(`${out}\n${err}`).find(([, command = '']) => command.startsWith(name));
  if (found === undefined) throw new Error(`no command ${name} in: ${out}\n${err}`);
  return run.follow([...found, ...more]);
}

it('recover restores the cluster even if its status was lost with the majority', async () => {
  run.kubernetes.loseNodes(1, 2);
  await run.clock.advance(SECOND_MS);
  const { api } = run.kubernetes;
  const { metadata, spec } = run.kubernetes.cluster(0) ?? { metadata: { name: 'c0' } };
  api.put(ATOMIC_CLUSTER, { metadata, spec });
  await run.clock.advance(20 * SECOND_MS);
  const approved = await paste(await plan());
  expect(approved.out).toContain('ReadOnly: the cluster serves reads again');
  const reopened = await paste(approved, 'reopen');
  expect(reopened.out).toMatch(/^Completed: 3 members are participating/m);
});

describe('recover, when the disks of a majority are gone', () => {
  beforeEach(() => loseDisks(run));

  it('plan prints the lossless alternatives, then the plan and its data loss, then one command', async () => {
    const { out, err, code } = await plan();
    expect({ err, code }).toEqual({ err: '', code: 0 });
    const hash = recoveries(run)[0]?.status?.plan?.hash ?? '';
    expect(hash).toMatch(/^[0-9a-f]{16}$/);
    expect(out.split('\n')).toEqual([
      'demo/c0 has lost its majority and needs your decision; nothing has been changed yet',
      '',
      'Try these first (no data loss):',
      "  - restore the volume of c0-1, or a copy taken after its last write: its disk is empty: the member's",
      '    previous data is not on it',
      "  - restore the volume of c0-2, or a copy taken after its last write: its disk is empty: the member's",
      '    previous data is not on it',
      '  - the cluster recovers automatically as soon as a majority is back',
      '',
      'Otherwise, the recovery plan:',
      '  survivors           c0-0 only; the other members rejoin with empty disks',
      expect.stringMatching(
        /^ {2}possible data loss {2}writes acknowledged after 2026-01-01T00:00:\d\dZ \(\d\ds ago\) that reached only the$/,
      ),
      '                      other members; all earlier writes are kept',
      '  repeated numbers    a counter that loses writes goes back, and issues their numbers again',
      '  rollback            the cluster is read-only at first; until you reopen it for writes, you can roll',
      '                      back to the current state',
      expect.stringMatching(`^ {2}plan {16}${hash}, must be approved before 2026-01-01T00:3`),
      '',
      'Next steps:',
      '  to approve the plan:',
      `    kubectl atomic recover approve c0 -n demo --plan ${hash}`,
    ]);
    expect(run.writes).toBe(0);
  });

  it('restores the cluster with the commands that it prints', async () => {
    const approved = await paste(await plan());
    expect({ err: approved.err, code: approved.code }).toEqual({ err: '', code: 0 });
    expect(approved.out).toContain(
      'ReadOnly: the cluster serves reads again; writes are disabled until you reopen it',
    );
    expect(states()).toEqual(['ReadOnly']);
    const reopened = await paste(approved, 'reopen');
    expect(reopened).toMatchObject({ err: '', code: 0 });
    expect(reopened.out).toMatch(/^Completed: 3 members are participating/m);
    expect(states()).toEqual(['Completed']);
    await run.clock.advance(10 * SECOND_MS);
    const { status } = run.kubernetes.cluster(0) ?? {};
    expect(status).toMatchObject({ voters: 3, readyReplicas: 3, lineage: { sequence: 1 } });
    const { out } = await run.run('recover', 'status', 'c0');
    expect(commandsIn(out)).toEqual([]);
  });

  it('rolls back while read-only, and then creates another plan', async () => {
    const back = await paste(await paste(await plan()), 'rollback');
    expect(back).toMatchObject({ err: '', code: 0 });
    expect(back.out).toMatch(/^RolledBack: plan .* \(lineage \S+\) is active again on c0-0/m);
    const again = await paste(back);
    expect(commandsIn(again.out)).toHaveLength(1);
    expect(states()).toEqual(['RolledBack', 'Planned']);
  });

  it('enables writes immediately with --reopen Automatic', async () => {
    const { out, code } = await paste(await plan(), 'approve', '--reopen', 'Automatic');
    expect(code).toBe(0);
    expect(out).toMatch(/^Completed: /m);
  });

  it('abort needs no approve permission, and the operator creates no further recovery', async () => {
    run.denied.add('approve atomicclusterrecoveries');
    const { out, code } = await run.follow(['recover', 'abort', 'c0']);
    expect(code).toBe(0);
    expect(out).toMatch(/^Aborted: aborted by an administrator; nothing was changed$/m);
    await run.clock.advance(60 * SECOND_MS);
    expect(states()).toEqual(['Aborted']);
  });

  describe("approve, while the survivor's pod is not ready", () => {
    it('waits before it reports that reads are served', async () => {
      const [approve = []] = commandsIn((await plan()).out);
      run.kubernetes.fixReadiness(false, 'c0-0');
      const { ended, out } = run.start(approve);
      await run.clock.advance(10 * SECOND_MS);
      expect(states()).toEqual(['ReadOnly']);
      expect(out.join('\n')).not.toContain('serves reads again');
      run.kubernetes.fixReadiness(true, 'c0-0');
      await run.clock.advance(SECOND_MS);
      expect((await ended).out).toContain('ReadOnly: the cluster serves reads again');
    });

    it('warns after a timeout and succeeds', async () => {
      const planned = await plan();
      run.kubernetes.fixReadiness(false, 'c0-0');
      const { out, code } = await paste(planned);
      expect(out).toContain('the Service does not route clients to the recovered cluster yet');
      expect(out).toContain('ReadOnly: the cluster serves reads again');
      expect(code).toBe(0);
    });
  });

  it('exits right after the approval with --no-wait', async () => {
    const { out, code } = await paste(await plan(), 'approve', '--no-wait');
    expect(code).toBe(0);
    expect(out).toMatch(/^plan \w+ of c0-recovery-1 is approved$/);
  });
});

describe('recover, before the operator has noticed the loss', () => {
  it('plans even though the status still names a leader', async () => {
    run.kubernetes.loseNodes(0, 1);
    expect(run.kubernetes.cluster(0)?.status?.leader).toBe('c0-0');
    expect(await plan()).toMatchObject({ err: expect.stringContaining('Detected'), code: 0 });
    expect(states()).toEqual(['Planned']);
  });
});

describe('recover, while the pod of a lost member is starting', () => {
  const serverWith = (state: ContainerStatus['state']): PodObject['status'] => ({
    phase: state?.running ? 'Running' : 'Pending',
    containerStatuses: [
      {
        name: 'server',
        image: '',
        imageID: '',
        ready: false,
        restartCount: 0,
        started: false,
        state,
      },
    ],
  });

  beforeEach(async () => {
    run.kubernetes.loseNodes(1, 2);
    await run.clock.advance(5 * SECOND_MS);
    run.breakPod('c0-2', { phase: 'Pending' });
    await run.clock.advance(15 * SECOND_MS);
  });

  it('waits for its disk, and then prints the plan', async () => {
    expect(recoveries(run)[0]?.status?.replicas?.[2]?.state).toBe('Starting');
    const { ended } = run.start(['recover', 'plan', 'c0']);
    await run.clock.advance(10 * SECOND_MS);
    run.kubernetes.loseNodes(2);
    run.down.clear();
    await run.clock.advance(10 * SECOND_MS);
    const { code, out } = await ended;
    expect(code).toBe(0);
    expect(out).not.toContain('--accept-missing');
  });

  it.each([
    ['is created', { phase: 'Pending' }],
    ['runs but has not passed its startup probe', serverWith({ running: {} })],
  ])('waits for minutes while the pod %s, and does not advise giving it up', async (_, status) => {
    const node: NodeObject = {
      metadata: { name: 'node-2' },
      status: { conditions: [{ type: 'Ready', status: 'True' }] },
    };
    run.kubernetes.api.put(NODES, node);
    run.breakPod('c0-2', status);
    await run.clock.advance(5 * SECOND_MS);
    const { ended } = run.start(['recover', 'plan', 'c0']);
    await run.clock.advance(200 * SECOND_MS);
    run.kubernetes.loseNodes(2);
    run.down.clear();
    await run.clock.advance(10 * SECOND_MS);
    const { code, out, err } = await ended;
    expect(code).toBe(0);
    expect(out + err).not.toContain('accept-missing');
  });

  it('prints the next steps if the pod cannot start, and waits only once', async () => {
    run.breakPod('c0-2', serverWith({ waiting: { reason: 'ImagePullBackOff' } }));
    // The volume of a member that a scale-down has removed.
    const annotations = { [ANNOTATIONS.quarantinedAt]: run.clock.wallTime().toISOString() };
    const metadata = {
      namespace: 'demo',
      name: 'data-c0-3',
      labels: commonLabels('c0'),
      annotations,
    };
    const removed: ClaimObject = { metadata, status: { phase: 'Bound' } };
    run.kubernetes.api.put(CLAIMS, removed);
    const { code, out, err } = await plan();
    expect(code).toBe(1);
    expect(err).toContain('waiting for c0-2 to start');
    expect(out).not.toContain('c0-3');
    expect(out).toContain('--accept-missing c0-2');
    expect((await plan()).err).toBe('kubectl atomic: there is no plan for c0 yet');
  });

  it('prints the next steps at --timeout', async () => {
    const startMs = run.clock.now();
    const { out } = await run.follow(['recover', 'plan', 'c0', '--timeout', '5s']);
    expect(out).toContain('--accept-missing c0-2');
    expect(run.clock.now() - startMs).toBeLessThan(10 * SECOND_MS);
  });
});

describe('recover, when a majority is unreachable', () => {
  beforeEach(() => loseContact(run));

  it('prints commands that name every member that may still be running', async () => {
    const incomplete = await plan();
    expect(incomplete.code).toBe(1);
    expect(incomplete.err).toBe('kubectl atomic: there is no plan for c0 yet');
    expect(incomplete.out).toContain('  - bring c0-1 back: it is not responding');
    const planned = await paste(incomplete);
    expect(planned).toMatchObject({ err: '', code: 0 });
    expect(planned.out).toContain('warning             c0-1, c0-2 may still be running');
    expect(commandsIn(planned.out)).toEqual([
      expect.arrayContaining(['approve', '--accept-unfenced', 'c0-1,c0-2']),
    ]);
    expect(await paste(planned)).toMatchObject({ err: '', code: 0 });
    expect(states()).toEqual(['ReadOnly']);
  });

  it('aborts automatically when the members come back', async () => {
    run.down.clear();
    await run.clock.advance(10 * SECOND_MS);
    expect(states()).toEqual(['Aborted']);
    const { err } = await plan();
    expect(err).toBe(
      'kubectl atomic: no recovery is needed: c0-0 is the leader of c0; nothing was changed',
    );
  });
});

describe('recover approve, in an interactive terminal', () => {
  beforeEach(() => loseDisks(run));

  const approve = async (inputs: string[], ...more: readonly string[]) => {
    const [argv = []] = commandsIn((await plan()).out);
    return run.follow([...argv, ...more], { inputs });
  };

  it('repeats the possible data loss and continues once the cluster name is typed', async () => {
    const { out, code } = await approve([' c0 ']);
    expect(code).toBe(0);
    expect(out).toMatch(
      /^demo\/c0 will continue with c0-0 only\npossible data loss: writes acknowledged after /,
    );
    expect(states()).toEqual(['ReadOnly']);
  });

  it.each([
    { inputs: ['c1'], why: 'c1 does not match c0' },
    { inputs: ['yes'], why: 'yes does not match c0' },
    { inputs: [''], why: 'not confirmed' },
    { inputs: [], why: 'not confirmed' },
  ])('changes nothing when $inputs is typed', async ({ inputs, why }) => {
    const { err, code } = await approve(inputs);
    expect(code).toBe(1);
    expect(err).toBe(`kubectl atomic: ${why}; the plan was not approved and nothing was changed`);
    expect(run.writes).toBe(0);
    expect(states()).toEqual(['Planned']);
  });

  it('does not prompt with --yes', async () => {
    const { out, code } = await approve([], '--yes');
    expect(code).toBe(0);
    expect(out).toMatch(/^plan \w+ of c0-recovery-1 is approved/);
  });
});

describe('recover, while it follows the progress', () => {
  beforeEach(() => loseDisks(run));

  const outage = new ApiError('connect ECONNREFUSED', { code: 0 });

  it('continues after an API server outage and reports it once', async () => {
    const [argv = []] = commandsIn((await plan()).out);
    await run.stop();
    const following = run.start(argv);
    await run.clock.advance(SECOND_MS);
    run.outage = outage;
    await run.clock.advance(5 * SECOND_MS);
    run.outage = undefined;
    run.startOperator();
    await run.clock.advance(30 * SECOND_MS);
    const { out, code } = await following.ended;
    expect(code).toBe(0);
    expect(out.match(/which continues regardless: cannot reach the API server/g)).toHaveLength(1);
    expect(out).toContain('ReadOnly: the cluster serves reads again');
  });

  it('leaves the recovery running when interrupted, and can be run again', async () => {
    const [argv = []] = commandsIn((await plan()).out);
    await run.stop();
    const following = run.start(argv);
    await run.clock.advance(SECOND_MS);
    following.stop();
    const { err, code } = await following.ended;
    expect(code).toBe(1);
    expect(err).toBe(
      'kubectl atomic: c0-recovery-1 continues in the background; check it with kubectl atomic recover status c0 -n demo',
    );
    run.startOperator();
    expect(await run.follow(argv)).toMatchObject({ err: '', code: 0 });
    expect(run.writes).toBe(1);
  });

  it('reports that the operator is not running and that the approval is saved', async () => {
    const [argv = []] = commandsIn((await plan()).out);
    await run.stop();
    const { err, code } = await run.follow(argv);
    expect(code).toBe(1);
    expect(err).toContain(
      'c0-recovery-1 has not been reconciled for 1m; your change is saved and takes effect when the operator runs; check it with kubectl get deployments,pods',
    );
    run.startOperator();
    expect(await run.follow(argv)).toMatchObject({ err: '', code: 0 });
  });
});

it('recover plan reports the grace period and waits until --timeout', async () => {
  run.kubernetes.loseNodes(1, 2);
  await run.clock.advance(2 * SECOND_MS);
  const { out, err, code } = await run.follow(['recover', 'plan', 'c0', '--timeout', '4s']);
  expect({ out, code }).toEqual({ out: '', code: 1 });
  const [progress, end] = err.split('\n');
  expect(progress).toMatch(
    /^\S+Z Detected: no leader for \d s; the disks will be read after 15 s$/,
  );
  expect(end).toMatch(
    /c0-recovery-1 is Detected: .*; timed out after 4s, but the recovery continues$/,
  );
  expect(await plan()).toMatchObject({ code: 0 });
});
