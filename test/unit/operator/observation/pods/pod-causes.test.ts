import { expect, it } from '@jest/globals';
import type { PodObject } from '../../../../../operator/observation/kubernetes-objects.ts';
import {
  terminationsOf,
  withCauses,
  withImageProblem,
} from '../../../../../operator/observation/pods/pod-causes.ts';
import { ClusterStores } from '../../../../../operator/reconciler/cluster-stores.ts';
import { commonLabels } from '../../../../../operator/api/names.ts';
import { OlderFormatError } from '../../../../../common/files/older-format.ts';
import { messageOf } from '../../../../../common/model/error.ts';
import { parseServerFlags } from '../../../../../server/config/server-options.ts';
import { containerStatus } from '../../../../support/kubernetes/fixtures.ts';
import { brokenPod, pod, spec } from '../../../../support/operator/observed.ts';

const TIME = '2030-01-01T00:00:00Z';
const cluster = { metadata: { namespace: 'demo', name: 'c' } };
const metadata = {
  namespace: 'demo',
  name: 'c-0',
  labels: commonLabels('c'),
  creationTimestamp: TIME,
};

const exited = (name: string, exit: object): PodObject => ({
  metadata,
  status: {
    containerStatuses: [
      containerStatus(name, { lastState: { terminated: { exitCode: 1, ...exit } } }),
    ],
  },
});
const disrupted = (reason: string): PodObject => ({
  metadata,
  status: { conditions: [{ type: 'DisruptionTarget', status: 'True', reason }] },
});

it.each<[string, PodObject, string | undefined]>([
  ['an OOM kill of a sidecar', exited('proxy', { reason: 'OOMKilled' }), 'OOMKilled'],
  [
    'an exhausted heap',
    exited('server', { message: 'JavaScript heap out of memory' }),
    'OOMKilled',
  ],
  ['a kubelet eviction', { metadata, status: { reason: 'Evicted' } }, 'Evicted'],
  ['a preemption', disrupted('PreemptionByScheduler'), 'Preempted'],
  ['no drain', disrupted('EvictionByEvictionAPI'), undefined],
  ['no other crash', exited('server', { reason: 'Error' }), undefined],
])('remembers %s after the pod is deleted', (_, deleted, reason) => {
  const stores = new ClusterStores({ clusterWide: false });
  stores.clusters.set(cluster);
  stores.podDeleted(deleted);
  expect(terminationsOf(stores.objectsOf(cluster)).get(0)?.reason).toBe(reason);
  stores.clusterDeleted('demo/c');
  expect(terminationsOf(stores.objectsOf(cluster)).size).toBe(0);
});

it('attributes a crash to a full disk only while the server is down', () => {
  const object = exited('server', { message: 'ENOSPC: no space left on device' });
  const down = withCauses(brokenPod(0, { problem: 'CrashLoopBackOff' }), object, spec());
  expect(down.problem).toBe('CrashLoopBackOff; its disk is full: increase spec.storage.size');
  expect(withCauses(pod(0, { diskFull: false }), object, spec()).diskFull).toBe(false);
});

it.each(['--resp_future', '--resp-future'])(
  'names %s, which an older server rejects, only while the server is down',
  async (flag) => {
    let message = '';
    try {
      await parseServerFlags([`${flag}=1`], '1.0.0');
    } catch (error) {
      message = messageOf(error);
    }
    const object = exited('server', { message });
    expect(withImageProblem(brokenPod(0, { problem: undefined }), object)).toMatchObject({
      hasWrongImage: true,
      problem: `its image does not support ${flag}: set a newer spec.version, or remove spec.resp`,
    });
    expect(withImageProblem(pod(0), object)).toEqual(pod(0));
  },
);

it('explains that an image is older than the format of the group', () => {
  const message = 'the group writes format version 3; this program supports up to 2: upgrade it';
  const down = brokenPod(0, { problem: undefined });
  expect(withImageProblem(down, exited('server', { message }))).toMatchObject({
    hasWrongImage: true,
    problem: expect.stringMatching(/supports format version 2.*uses version 3.*spec\.version/),
  });
});

it('explains that an image no longer reads the format of the data', () => {
  const { message } = new OlderFormatError('the data directory /data/atomic');
  const down = brokenPod(0, { problem: undefined });
  expect(withImageProblem(down, exited('server', { message }))).toMatchObject({
    hasWrongImage: true,
    problem: expect.stringMatching(/data is intact.*compatibility\.md#data-formats/),
  });
});
