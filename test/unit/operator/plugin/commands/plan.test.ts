import { afterEach, beforeEach, describe, expect, it } from '@jest/globals';
import { PluginRun } from '../../../../support/operator/plugin-run.ts';

let run: PluginRun;
beforeEach(async () => {
  run = new PluginRun();
  await run.settle();
});
afterEach(() => run.stop());

async function planned(...argv: readonly string[]): Promise<readonly string[]> {
  const before = run.writes;
  const { out, err, code } = await run.run('plan', 'c0', ...argv);
  expect({ err, code }).toEqual({ err: '', code: 0 });
  expect(run.writes).toBe(before);
  return out.split('\n');
}

describe('plan', () => {
  it('shows every step of a scale-up', async () => {
    expect(await planned('--replicas', '5')).toEqual([
      'demo/c0: to 5 members of version 1.0.0',
      '',
      'STEP  OPERATION  ACTION       DESCRIPTION        LEADER  VOTERS  TOLERANCE',
      '   1  ScaleUp    SetReplicas  adding c0-3, c0-4  c0-0         3          1',
      '   2  ScaleUp    ChangePeers  adding c0-3, c0-4  c0-0         5  1, then 2',
      '',
      '2 steps, assuming nothing else changes; nothing was changed',
    ]);
  });

  it('shows a rolling update, including the leadership transfer', async () => {
    expect((await planned('--version', '2.0.0')).slice(2)).toEqual([
      'STEP  OPERATION  ACTION          DESCRIPTION                                           LEADER  VOTERS  TOLERANCE',
      '   1  Roll       ApplyTemplate   applying the new template to the StatefulSet          c0-0         3          1',
      '   2  Roll       EvictPod        restarting c0-2 with the new template                 c0-0         3  0, then 1',
      '   3  Roll       EvictPod        restarting c0-1 with the new template                 c0-0         3  0, then 1',
      '   4  Roll       TransferLeader  transferring leadership to c0-1, which is up to date  c0-1         3          1',
      '   5  Roll       EvictPod        restarting c0-0 with the new template                 c0-1         3  0, then 1',
      '',
      '5 steps, assuming nothing else changes; nothing was changed',
    ]);
  });

  it('shows the outage when a single member restarts', async () => {
    await run.settle(1, { replicas: 1 });
    expect((await planned('--version', '2.0.0')).join('\n')).toContain('outage, then 0');
  });

  it.each([[[]], [['--replicas', '3']], [['--version', '1.0.0']]])(
    'shows no steps for %p, which changes nothing',
    async (argv) => {
      expect(await planned(...argv)).toEqual([
        'demo/c0: to 3 members of version 1.0.0',
        '',
        'no steps needed; nothing was changed',
      ]);
    },
  );

  it('plans no update when the operator only builds templates differently', async () => {
    // Simulate an operator of another release, whose status says that the pods are up to date.
    const cluster = run.kubernetes.cluster(0);
    await run.stop();
    run.changeCluster({
      spec: { ...cluster?.spec, image: { repository: 'elsewhere/atomicraft' } },
    });
    const { status, metadata } = run.kubernetes.cluster(0) ?? {};
    const { generation } = metadata ?? {};
    const conditions = (status?.conditions ?? []).map((one) => ({
      ...one,
      ...(generation !== undefined && { observedGeneration: generation }),
    }));
    run.changeCluster({ status: { ...status, conditions } });
    expect(await planned()).toContain('no steps needed; nothing was changed');
    expect(await planned('--version', '2.0.0')).toContain(
      '5 steps, assuming nothing else changes; nothing was changed',
    );
  });

  it('shows where the operator would be blocked', async () => {
    run.down.add('c0-2');
    expect((await planned('--replicas', '5')).slice(2)).toEqual([
      'STEP  OPERATION  ACTION  DESCRIPTION                                                      LEADER  VOTERS  TOLERANCE',
      'wait  ScaleUp    -       only 2 of 3 voters are participating: waiting for a quorum of 5  c0-0         3          0',
      '',
      'after 0 steps the operator would be blocked until this is resolved',
    ]);
  });

  it('notes that no step runs while the cluster is paused', async () => {
    await run.run('pause', 'c0');
    const lines = await planned('--replicas', '1');
    expect(lines.at(-1)).toBe(
      'note: spec.paused is set: no step runs until the cluster is resumed',
    );
    expect(lines).toContain('4 steps, assuming nothing else changes; nothing was changed');
  });

  it('notes what Kubernetes has rejected', async () => {
    await run.stop();
    const stalled = {
      type: 'Stalled',
      status: 'True',
      reason: 'Rejected',
      message: 'no PriorityClass with name typo was found',
      lastTransitionTime: '2030-01-01T00:00:00Z',
    } as const;
    run.changeCluster({ status: { ...run.kubernetes.cluster(0)?.status, conditions: [stalled] } });
    expect(await planned('--version', '2.0.0')).toContain(
      `note: some steps cannot run until this is resolved: ${stalled.message}`,
    );
  });

  it('uses the recorded status without permission to read status pages', async () => {
    run.denied.add('get pods/proxy');
    expect((await planned('--replicas', '5')).slice(-3)).toEqual([
      '2 steps, assuming nothing else changes; nothing was changed',
      'note: no status page could be read: member states come from the AtomicCluster status',
      'note: cannot show log indexes and lag: permission denied; check with kubectl auth can-i get pods --subresource=proxy -n demo',
    ]);
  });

  it('fails without permission to list pods', async () => {
    run.denied.add('list pods');
    const { out, err, code } = await run.run('plan', 'c0', '--replicas', '5');
    expect({ out, code }).toEqual({ out: '', code: 1 });
    expect(err).toContain('kubectl auth can-i list pods -n demo');
  });

  it('fails for a hibernating cluster', async () => {
    await run.run('hibernate', 'c0');
    const { err, code } = await run.run('plan', 'c0', '--replicas', '5');
    expect(code).toBe(1);
    expect(err).toContain('kubectl atomic wake c0');
  });

  it('prints its steps as JSON', async () => {
    const { out } = await run.run('plan', 'c0', '--replicas', '1', '-o', 'json');
    expect(JSON.parse(out)).toMatchObject({
      steps: [{ type: 'act', action: 'changePeers', voters: 1 }, {}, {}, {}],
      blockedBy: null,
      notes: [],
    });
  });
});
