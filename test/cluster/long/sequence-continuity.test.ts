// The tests share one cluster. Restored volumes come last, because they can leave a history conflict.
import { describe, expect } from '@jest/globals';
import type { KubernetesObject } from '../../../operator/controller/kubernetes-object.ts';
import { JOBS } from '../../../operator/resources/resource-types.ts';
import { list } from '../support/api-reads.ts';
import { createNamespace, it, s3Location, setUpBackupTests } from '../support/backup-fixture.ts';
import { ClusterUnderTest } from '../support/cluster-under-test.ts';
import { copyVolume } from '../support/disks.ts';
import { kubectl } from '../support/kubectl.ts';
import { stepsOf } from '../support/steps.ts';

const STEP = 1_000;
const NODE_DELAY_MS = 70_000;
const ALL_NODES = '--selector=kubernetes.io/hostname';

const cluster = new ClusterUnderTest('sequence-continuity');
const step = stepsOf(it);

setUpBackupTests();

async function add(amount = 1): Promise<number> {
  return Number(await cluster.operation('counters-0', 'add', 'orders', String(amount)));
}

async function rangeJob(): Promise<KubernetesObject['metadata'] | undefined> {
  const labelSelector = 'app.kubernetes.io/component=ranges';
  const [job] = await list<KubernetesObject>(JOBS, cluster.namespace, { labelSelector });
  return job?.metadata;
}

describe('a sequence', () => {
  step('gets its first range', async () => {
    await createNamespace(cluster);
    await cluster.apply({
      replicas: 3,
      backup: { destination: s3Location('continuity'), suspend: true },
      sequences: [{ keyspace: 'default', prefix: 'orders', step: STEP }],
    });
    await cluster.ready(3);
    await cluster.conditionIs('SequencesReady', 'True/Protected');
  });

  step('gets a range from a Job that waits 70 s for a node, also while paused', async () => {
    await cluster.patch({ paused: true });
    await cluster.conditionIs('Ready', 'True/Paused');
    let last: number;
    try {
      await kubectl('cordon', ALL_NODES);
      await add(STEP / 2);
      last = await add(STEP / 2);
      await cluster.conditionIs('SequencesReady', 'False/CannotStart');
      await cluster.conditionIs('Ready', 'True/SequencesStopped');
      expect(await cluster.kubectl('get', 'ac')).toContain('SequencesStopped');
      const { uid, creationTimestamp = '' } = (await rangeJob()) ?? {};
      await cluster.eventually('the Job has waited or was replaced', async () => {
        const hasWaited = Date.now() - Date.parse(creationTimestamp) >= NODE_DELAY_MS;
        return hasWaited || (await rangeJob())?.uid !== uid;
      });
      expect(await rangeJob()).toMatchObject({ uid });
    } finally {
      await kubectl('uncordon', ALL_NODES);
    }
    await cluster.conditionIs('SequencesReady', 'True/Protected');
    expect(await add()).toBe(last + 1);
    await cluster.patch({ paused: false });
    await cluster.conditionIs('Ready', 'True/Running');
  });

  step('issues higher numbers from the first call after all volumes are restored', async () => {
    await cluster.operation('counters-0', 'add', 'visits', '1');
    const putBack = await Promise.all([0, 1, 2].map((ordinal) => copyVolume(cluster, ordinal)));
    await cluster.operation('counters-0', 'add', 'visits', '1');
    // So many that calls whose responses are lost below cannot hide a repeat.
    const last = await add(STEP / 4);
    await Promise.all(putBack.map((restore) => restore()));

    let first: number | undefined;
    await cluster.eventually('an add succeeds', async () => {
      first = await add().catch(() => undefined);
      return first !== undefined;
    });
    expect(first).toBeGreaterThan(last);
    expect(await cluster.valueOf('visits')).toBe('1');
    await cluster.conditionIs('SequencesReady', 'True/Protected');
  });
});
