import { afterEach, beforeEach, expect, it } from '@jest/globals';
import type { PodObject } from '../../../../operator/observation/kubernetes-objects.ts';
import {
  referenceTo,
  type KubernetesObject,
} from '../../../../operator/controller/kubernetes-object.ts';
import { GROUP } from '../../../../operator/api/names.ts';
import { JOBS, PODS } from '../../../../operator/resources/resource-types.ts';
import { recoveries, settleGuarded } from '../../../support/operator/lost-majority.ts';
import { PluginRun } from '../../../support/operator/plugin-run.ts';

const SECONDS = 1_000;
const UNSCHEDULABLE = { type: 'PodScheduled', status: 'False', message: '0/3 nodes are available' };

type JobObject = KubernetesObject & {
  readonly spec?: {
    readonly template: {
      readonly metadata: { readonly labels: Readonly<Record<string, string>> };
      readonly spec: {
        readonly volumes: readonly {
          readonly persistentVolumeClaim: { readonly claimName: string };
        }[];
      };
    };
  };
};

let run: PluginRun;

beforeEach(async () => {
  run = new PluginRun();
  await settleGuarded(run);
});

afterEach(() => run.stop());

const jobs = (): readonly JobObject[] => run.kubernetes.api.peekAll<JobObject>(JOBS);
const podOf = (ordinal: number): PodObject => {
  const pod = run.kubernetes.api.peek<PodObject>(PODS, {
    namespace: 'demo',
    name: `c0-${String(ordinal)}`,
  });
  if (pod === undefined) throw new Error(`there is no pod ${String(ordinal)}`);
  return pod;
};

/** Replaces a member's pod with one that cannot be scheduled. */
function unschedule(ordinal: number): void {
  const { metadata } = podOf(ordinal);
  run.down.add(metadata.name);
  run.kubernetes.api.put(PODS, { metadata, status: { conditions: [UNSCHEDULABLE] } });
}

/** Completes every reader Job with its member's entry of `reports`. */
function finishJobs(reports: readonly string[]): void {
  for (const { metadata, spec } of jobs()) {
    const { claimName = '' } = spec?.template.spec.volumes[0]?.persistentVolumeClaim ?? {};
    const message = reports[Number(claimName.replace('data-c0-', ''))] ?? '';
    const containerStatuses = [{ name: 'reader', state: { terminated: { exitCode: 0, message } } }];
    const { labels } = spec?.template.metadata ?? { labels: {} };
    const ownerReferences = [{ ...referenceTo(JOBS, metadata), controller: true }];
    const pod = { namespace: 'demo', name: `${metadata.name}-x`, labels, ownerReferences };
    const status = { phase: 'Succeeded', containerStatuses };
    run.kubernetes.api.put(PODS, { metadata: pod, status });
  }
}

it('reads the volumes of a majority whose pods cannot run, and uses them in the plan', async () => {
  const { members } = run.kubernetes;
  const reports = await Promise.all(
    [0, 1, 2].map(async (ordinal) => {
      const server = members.connect(podOf(ordinal).status?.podIP ?? '', () => '');
      const replica = await server.replica({ verify: true, timeoutMs: SECONDS });
      return JSON.stringify([{ group: GROUP, ...replica, state: 'INSPECT' }]);
    }),
  );
  for (const ordinal of [1, 2]) unschedule(ordinal);
  await run.clock.advance(60 * SECONDS);
  expect(jobs()).toHaveLength(2);
  expect(recoveries(run)[0]?.status).toMatchObject({
    state: 'Incomplete',
    message: expect.stringContaining('its volume is being read'),
  });

  finishJobs(reports);
  await run.clock.advance(10 * SECONDS);
  const { state, message, replicas, losslessAlternatives } = recoveries(run)[0]?.status ?? {};
  expect(state).toBe('Incomplete');
  expect(losslessAlternatives?.join()).toMatch(
    /wait for c0-1, or fix .* are available; its volume was read/,
  );
  expect(message).toMatch(/the log of c0-1 ends at .*, not ahead of that of c0-0/);
  expect(replicas?.[1]).toMatchObject({ state: 'Starting', lastLog: replicas?.[0]?.lastLog });

  const accepting = ['recover', 'plan', 'c0', '--accept-missing=c0-1,c0-2', '-n', 'demo'];
  expect(await run.follow(accepting)).toMatchObject({ code: 0 });
  expect(recoveries(run)[0]?.status?.plan).toMatchObject({
    survivors: ['c0-0'],
    kept: { what: 'Everything' },
  });

  // The pod has now been scheduled, so the reader must release its volume.
  const waiting = {
    ...podOf(1),
    spec: { containers: [], nodeName: 'node-1' },
    status: { phase: 'Pending' },
  };
  run.kubernetes.api.put(PODS, waiting);
  await run.clock.advance(5 * SECONDS);
  expect(jobs()).toHaveLength(1);
});
