// Installs the operator with the kustomize overlay of docs/guides/gitops.md.
import { expect, it } from '@jest/globals';
import { imageName } from '../../../operator/resources/image.ts';
import { PRODUCT_IMAGE } from '../../../scripts/local-kubernetes/images.ts';
import { ClusterUnderTest } from '../support/cluster-under-test.ts';
import { CLUSTER_CHART, helm } from '../support/helm.ts';
import { deleteCrds } from '../support/install.ts';
import { apply, kubectl, restrictedNamespace } from '../support/kubectl.ts';
import { overlay } from '../support/overlay.ts';

const NAMESPACE = 'kustomize-test';

it('runs a guarded cluster from another namespace and image, and hibernates it with --wait', async () => {
  const { repository, tag = '' } = imageName(PRODUCT_IMAGE);
  await using resources = new AsyncDisposableStack();
  const { path } = resources.use(overlay({ repository, tag }));
  resources.defer(async () => {
    await kubectl('delete', 'namespace', NAMESPACE, '--ignore-not-found');
    await deleteCrds();
    await kubectl('delete', '--kustomize', path, '--ignore-not-found');
  });
  await kubectl('apply', '--server-side', '--force-conflicts', '--kustomize', path);
  await kubectl('rollout', 'status', 'deployment/atomic-operator', '-n=platform', '--timeout=3m');
  await apply(restrictedNamespace(NAMESPACE));

  const cluster = new ClusterUnderTest(NAMESPACE);
  const release = ['counters', CLUSTER_CHART, '-n', NAMESPACE, '--set=replicas=1', '--wait'];
  await helm('install', ...release);
  const image = '-o=jsonpath={.spec.containers[0].image}';
  expect(await cluster.kubectl('get', 'pod/counters-0', image)).toBe(PRODUCT_IMAGE);
  await expect(cluster.kubectl('scale', 'sts/counters', '--replicas=0')).rejects.toThrow(
    'the operator sets the number of pods',
  );

  await helm('upgrade', ...release, '--set=hibernate=true');
  expect(await cluster.kubectl('get', 'pods', '-o=name')).toBe('');
  await helm('upgrade', ...release, '--set=hibernate=false');
  expect(await cluster.condition('Available')).toBe('True/Leader');
});
