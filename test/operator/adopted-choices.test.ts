// The image and the default memory limit after a cluster is deleted, applied again and adopted.
import { afterEach, beforeEach, expect, it } from '@jest/globals';
import { ATOMIC_CLUSTER } from '../../operator/api/atomic-cluster.ts';
import { ANNOTATIONS } from '../../operator/api/names.ts';
import {
  serverContainerOf,
  type StatefulSetObject,
} from '../../operator/observation/kubernetes-objects.ts';
import { CLAIMS, PODS, STATEFUL_SETS } from '../../operator/resources/resource-types.ts';
import { RESTORED_CLUSTER as CLUSTER } from '../support/operator/fake-restore-jobs.ts';
import { RestoreRun } from '../support/operator/restore-run.ts';

let run: RestoreRun;

const server = () =>
  serverContainerOf(
    run.kubernetes.api.peek<StatefulSetObject>(STATEFUL_SETS, CLUSTER)?.spec?.template.spec,
  );

async function pass(steps: number): Promise<void> {
  for (let step = 0; step < steps; step++) await run.step();
}

// The version is not the operator's, as after an upgrade of the operator.
beforeEach(async () => {
  run = new RestoreRun();
  run.kubernetes.enableRevisions();
  run.kubernetes.applyClusters(1, { version: 'earlier' });
  await run.untilReady();
  await pass(10);
});

afterEach(() => run[Symbol.asyncDispose]());

/** `annotations` are added to the claim of the last member while no cluster exists. */
async function adopt(annotations: Readonly<Record<string, string>> = {}): Promise<void> {
  const { api } = run.kubernetes;
  const clusterId = run.kubernetes.cluster(0)?.status?.clusterID ?? '';
  api.remove(ATOMIC_CLUSTER, CLUSTER);
  api.remove(STATEFUL_SETS, CLUSTER);
  for (const { metadata } of api.peekAll(PODS)) api.remove(PODS, metadata);
  await pass(2);
  await api.patch(
    CLAIMS,
    { ...CLUSTER, name: 'data-c0-2' },
    { body: { metadata: { annotations } } },
  );
  api.put(ATOMIC_CLUSTER, { metadata: CLUSTER, spec: {} }, 'user');
  await run.until(() => run.kubernetes.condition('Stalled')?.reason === 'ForeignDisks');
  expect(run.kubernetes.cluster(0)?.status?.version).toBeUndefined();
  const metadata = { annotations: { [ANNOTATIONS.adoptClusterId]: clusterId } };
  await api.patch(ATOMIC_CLUSTER, CLUSTER, { body: { metadata } });
  await pass(15);
}

it('keeps the image and the default limit', async () => {
  const { image, resources } = server() ?? {};
  expect([image, resources?.limits]).toEqual([
    expect.stringMatching(/:earlier$/),
    { memory: '512Mi' },
  ]);
  await adopt();
  expect(server()).toMatchObject({ image, resources });
  expect(run.kubernetes.cluster(0)?.status).toMatchObject({
    version: 'earlier',
    defaultMemory: '512Mi',
  });
});

it('does not record an image that is not rolled out', async () => {
  run.kubernetes.applyClusters(1, { version: 'mistyped', updateStrategy: { type: 'OnDelete' } });
  await pass(10);
  expect(server()?.image).toMatch(/:mistyped$/);
  await adopt();
  expect(server()?.image).toMatch(/:earlier$/);
});

it('stalls for spec.version if the claims disagree', async () => {
  await adopt({ [ANNOTATIONS.image]: 'atomicraft:later' });
  expect(server()).toBeUndefined();
  expect(run.kubernetes.condition('Stalled')?.message).toMatch(/^spec.version: .*atomicraft:later/);
  await run.kubernetes.api.patch(ATOMIC_CLUSTER, CLUSTER, { body: { spec: { version: 'later' } } });
  await pass(5);
  expect(server()?.image).toMatch(/:later$/);
});

it('ignores a quarantined claim', async () => {
  const quarantinedAt = '2026-01-01T00:00:00Z';
  await adopt({
    [ANNOTATIONS.image]: 'atomicraft:old',
    [ANNOTATIONS.quarantinedAt]: quarantinedAt,
  });
  expect(server()?.image).toMatch(/:earlier$/);
});
