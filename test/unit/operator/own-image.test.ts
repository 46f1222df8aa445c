import { expect, it } from '@jest/globals';
import { readOwnImage } from '../../../operator/own-image.ts';
import { PODS } from '../../../operator/resources/resource-types.ts';
import { FakeClock } from '../../support/kubernetes/fake-clock.ts';
import { FakeKubernetes } from '../../support/operator/fake-kubernetes.ts';

const POD = { namespace: 'platform', name: 'operator-abc' };

function imageOf(...containers: readonly { readonly name: string; readonly image: string }[]) {
  const { api } = new FakeKubernetes(new FakeClock());
  api.put(PODS, { metadata: POD, spec: { containers } });
  return readOwnImage(api, POD);
}

it("is that of the operator's container, also behind an injected one", async () => {
  const proxy = { name: 'proxy', image: 'proxy:1' };
  const own = { name: 'operator', image: 'mirror.example:5000/counters:v7' };
  expect(await imageOf(proxy, own)).toEqual({
    repository: 'mirror.example:5000/counters',
    tag: 'v7',
  });
});

it.each([
  [{ name: 'operator', image: 'mirror.example:5000/counters' }, 'names no version'],
  [{ name: 'renamed', image: 'counters:v7' }, 'pass --image'],
])('is rejected with a remedy for the container %j', async (container, remedy) => {
  await expect(imageOf(container)).rejects.toThrow(remedy);
});
