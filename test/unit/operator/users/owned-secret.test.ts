import { afterEach, beforeEach, describe, expect, it } from '@jest/globals';
import { ATOMIC_CLUSTER } from '../../../../operator/api/atomic-cluster.ts';
import { ANNOTATIONS } from '../../../../operator/api/names.ts';
import { CLAIMS, PODS, SECRETS } from '../../../../operator/resources/resource-types.ts';
import type { FakeKubernetes } from '../../../support/operator/fake-kubernetes.ts';
import { MEMBERS, UsersRig } from '../../../support/operator/users-rig.ts';

const CLUSTER = { namespace: 'demo', name: 'c0' };
const SHOP = { users: [{ name: 'shop' }] };
const RETAINED = ['c0-user-shop', 'c0-users', 'c0-users-state'];
const retention = (whenDeleted: string) => ({ ...SHOP, storage: { retention: { whenDeleted } } });

let rig: UsersRig;
let kubernetes: FakeKubernetes;

beforeEach(() => {
  rig = new UsersRig();
  ({ kubernetes } = rig);
});

afterEach(() => rig[Symbol.asyncDispose]());

const secrets = () => kubernetes.api.peekAll(SECRETS).map(({ metadata }) => metadata.name);
const metadataOf = (name: string) => kubernetes.api.peek(SECRETS, { ...CLUSTER, name })?.metadata;

/** Returns the cluster ID. The simulated pods have no owner. */
function deleteCluster(): string {
  const { clusterID = '' } = kubernetes.cluster(0)?.status ?? {};
  kubernetes.api.remove(ATOMIC_CLUSTER, CLUSTER);
  for (const name of MEMBERS) kubernetes.api.remove(PODS, { ...CLUSTER, name });
  return clusterID;
}

function deleteClaims(): void {
  for (const { metadata } of kubernetes.api.peekAll(CLAIMS))
    kubernetes.api.remove(CLAIMS, metadata);
}

async function adopt(clusterId: string): Promise<void> {
  const metadata = { ...CLUSTER, annotations: { [ANNOTATIONS.adoptClusterId]: clusterId } };
  kubernetes.api.put(ATOMIC_CLUSTER, { metadata, spec: SHOP }, 'user');
  await rig.waitFor('Applied');
}

describe('the passwords of a deleted cluster', () => {
  it('work again when its volumes are adopted', async () => {
    await rig.apply(SHOP);
    const before = kubernetes.secret('c0-user-shop');
    const clusterId = deleteCluster();
    expect(secrets()).toEqual(RETAINED);
    await adopt(clusterId);
    expect(kubernetes.secret('c0-user-shop')).toEqual(before);
    expect(rig.accepting('shop', before?.['password'] ?? '')).toEqual(MEMBERS);
  });

  it('are left alone by a cluster that has not adopted the volumes', async () => {
    await rig.apply(SHOP);
    deleteCluster();
    const before = kubernetes.api.peekAll(SECRETS);
    kubernetes.applyClusters(1, {});
    await rig.clock.advance(30_000);
    expect(kubernetes.condition('Stalled')?.reason).toBe('ForeignDisks');
    expect(kubernetes.condition('Reconciling')?.status).toBe('False');
    expect(kubernetes.api.peekAll(SECRETS)).toEqual(before);
  });

  it('are not inherited by a cluster that starts after the volumes are deleted', async () => {
    await rig.apply(SHOP);
    const password = rig.password('shop');
    deleteCluster();
    kubernetes.applyClusters(1, SHOP);
    await rig.clock.advance(30_000);
    deleteClaims();
    expect(secrets()).toEqual([]);
    await rig.clock.advance(30_000);
    expect(kubernetes.secret('c0-users-state')?.['passwords.json']).toContain('shop');
    expect(JSON.stringify(kubernetes.secret('c0-users-state'))).not.toContain(password);
  });

  it.each([
    ['Retain', 'Delete', []],
    ['Delete', 'Retain', RETAINED],
  ])('follow whenDeleted from %s to %s', async (first, second, remaining) => {
    await rig.apply(retention(first));
    await rig.apply(retention(second));
    deleteCluster();
    expect(secrets()).toEqual(remaining);
  });

  it('are retained by volumes that were added later', async () => {
    await rig.apply({ ...SHOP, replicas: 1 });
    await rig.apply(SHOP);
    deleteCluster();
    kubernetes.api.remove(CLAIMS, { ...CLUSTER, name: 'data-c0-0' });
    expect(secrets()).toEqual(RETAINED);
  });

  it('do not keep a new cluster from restoring copied volumes', async () => {
    await rig.apply(SHOP);
    deleteCluster();
    for (const { metadata } of kubernetes.api.peekAll(CLAIMS)) {
      const body = { metadata: { annotations: { [ANNOTATIONS.original]: 'other/uid' } } };
      await kubernetes.api.patch(CLAIMS, metadata, { body });
    }
    kubernetes.applyClusters(1, { ...SHOP, bootstrap: { restoreFrom: { volumes: {} } } });
    await rig.clock.advance(30_000);
    expect(kubernetes.events('StartRestoreJob')).not.toEqual([]);
  });
});

describe("the labels and annotations of a user's Secret", () => {
  const secretMetadata = { labels: { team: 'shop' }, annotations: { 'example.com/copy': 'apps' } };
  const commonMetadata = { labels: { team: 'platform' } };
  const spec = { commonMetadata, users: [{ name: 'shop', secretMetadata }, { name: 'other' }] };

  it('return with a deleted Secret, and reach no other Secret', async () => {
    await rig.apply(spec);
    rig.removeSecret('c0-user-shop');
    await rig.clock.advance(6 * 60_000);
    expect(metadataOf('c0-user-shop')).toMatchObject(secretMetadata);
    for (const name of secrets().filter((one) => one !== 'c0-user-shop')) {
      expect(metadataOf(name)).toMatchObject(commonMetadata);
      expect(metadataOf(name)?.annotations).not.toHaveProperty(['example.com/copy']);
    }
  });

  it("follow the spec, and leave other tools' alone", async () => {
    await rig.apply(SHOP);
    const body = { metadata: { annotations: { other: 'kept' } } };
    await kubernetes.api.patch(SECRETS, { ...CLUSTER, name: 'c0-user-shop' }, { body });
    const { labels } = metadataOf('c0-user-shop') ?? {};
    await rig.apply(spec);
    expect(metadataOf('c0-user-shop')).toMatchObject(secretMetadata);
    await rig.apply(SHOP);
    expect(metadataOf('c0-user-shop')?.labels).toEqual(labels);
    expect(metadataOf('c0-user-shop')?.annotations).toEqual({ other: 'kept' });
  });
});
