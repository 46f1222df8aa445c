// Two installations of the operator watch the same namespace.
import { expect, it } from '@jest/globals';
import { PluginRun } from '../support/operator/plugin-run.ts';
import { RunningOperator } from '../support/operator/running-operator.ts';

const SECOND_MS = 1_000;

it('reports a steady conflict that names both, changes nothing, and goes on once one is left', async () => {
  const run = new PluginRun();
  await run.settle();
  const { kubernetes, clock } = run;
  const { api, members } = kubernetes;
  const second = new RunningOperator({ api, clock, connect: members.connect, leaseName: 'second' });
  try {
    await clock.advance(15 * SECOND_MS);
    kubernetes.applyClusters(1, { replicas: 5 });
    await clock.advance(5 * SECOND_MS);
    const reports = new Set<string>();
    kubernetes.afterRequest = () => {
      const { conditions, problems, operation } = kubernetes.cluster(0)?.status ?? {};
      reports.add(JSON.stringify([conditions, problems, operation]));
      return undefined;
    };
    await clock.advance(200 * SECOND_MS);
    expect([...reports]).toHaveLength(1);
    expect(kubernetes.cluster(0)?.status?.voters).toBe(3);
    expect(kubernetes.condition('Stalled')).toMatchObject({
      reason: 'OperatorConflict',
      message: expect.stringMatching(/^the operators demo\/operator and demo\/second manage/),
    });
    await second.stop();
    await clock.advance(260 * SECOND_MS);
    expect(kubernetes.settled()).toBe(1);
    const { voters, operators, problems } = kubernetes.cluster(0)?.status ?? {};
    expect([voters, operators, problems]).toEqual([5, undefined, undefined]);
  } finally {
    await Promise.all([second.stop(), run.stop()]);
  }
});
