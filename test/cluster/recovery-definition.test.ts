// Tests the AtomicClusterRecovery CRD on a real API server, which evaluates its validation rules.
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import {
  ATOMIC_CLUSTER_RECOVERY,
  recoverySpecSchema,
  type RecoverySpec,
} from '../../operator/api/atomic-cluster-recovery.ts';
import type { ApiClient } from '../../operator/controller/api-client.ts';
import type { KubernetesObject } from '../../operator/controller/kubernetes-object.ts';
import { codeBlock } from '../support/documents/readme-commands.ts';
import { run } from '../../scripts/local-kubernetes/command.ts';
import { BareApiServer, findKubectl } from './support/bare-api-server.ts';

const MINUTES = 60_000;
const NAMESPACE = 'default';
const ALREADY_APPROVED = 'a recovery can be approved only once';
const IMMUTABLE = 'survivors and accepted risks cannot change after approval';

type Recovery = KubernetesObject & {
  readonly spec?: Partial<RecoverySpec>;
  readonly status?: { readonly state?: string };
};

let server: BareApiServer;
let api: ApiClient;
let recoveries = 0;

beforeAll(async () => {
  server = await BareApiServer.start({ controllers: false });
  api = server.connect();
}, 20 * MINUTES);

afterAll(async () => {
  await server[Symbol.asyncDispose]();
});

/** Creates a recovery with a unique name. */
function create(object: object): Promise<Recovery> {
  const metadata = { namespace: NAMESPACE, name: `counters-${String(++recoveries)}` };
  return api.create<Recovery>(ATOMIC_CLUSTER_RECOVERY, { metadata, ...object });
}

const withSpec = (spec: object): Promise<Recovery> =>
  create({ spec: { clusterName: 'counters', ...spec } });

function change({ metadata }: Recovery, spec: object, subresource?: string): Promise<Recovery> {
  const { name } = metadata;
  const patch = { body: { spec }, ...(subresource !== undefined && { subresource }) };
  return api.patch<Recovery>(ATOMIC_CLUSTER_RECOVERY, { namespace: NAMESPACE, name }, patch);
}

describe('a new recovery', () => {
  it('requires only the cluster name', async () => {
    const { spec } = await withSpec({});
    expect(spec).toEqual(recoverySpecSchema.parse({ clusterName: 'counters' }));
  });

  it.each([
    ['no spec', {}, 'spec: Required value'],
    ['no cluster', { spec: {} }, 'spec.clusterName: Required value'],
    ['an empty name', { spec: { clusterName: '' } }, 'spec.clusterName'],
    [
      'a cluster name that is too long',
      { spec: { clusterName: 'c'.repeat(41) } },
      'spec.clusterName',
    ],
    ['an unknown reopen mode', { spec: { clusterName: 'c', reopen: 'Now' } }, 'spec.reopen'],
    [
      'an unknown resolution',
      { spec: { clusterName: 'c', resolution: 'Retry' } },
      'spec.resolution',
    ],
    [
      'a duplicate member',
      { spec: { clusterName: 'c', survivors: ['c-0', 'c-0'] } },
      'spec.survivors[1]: Duplicate value',
    ],
    [
      'too many members',
      {
        spec: { clusterName: 'c', acceptMissing: Array.from({ length: 33 }, (_, at) => `c-${at}`) },
      },
      'spec.acceptMissing: Too many',
    ],
  ])('is rejected with %s', async (_, object, expected) => {
    await expect(create(object)).rejects.toThrow(expected);
  });
});

describe('a recovery', () => {
  it('has an immutable cluster name', async () => {
    const recovery = await withSpec({});
    await expect(change(recovery, { clusterName: 'numbers' })).rejects.toThrow(
      'clusterName is immutable: create another recovery',
    );
    await expect(change(recovery, { clusterName: null })).rejects.toThrow('clusterName');
  });

  it("accepts changes to the plan's inputs until it is approved", async () => {
    const recovery = await withSpec({ survivors: ['counters-0'] });
    await change(recovery, { survivors: ['counters-1'], acceptMissing: ['counters-2'] });
    const fields = { approvedPlanHash: 'abc', acceptUnfenced: ['counters-0'] };
    const { spec } = await change(recovery, { ...fields, acceptMissing: [] });
    expect(spec).toMatchObject({ ...fields, survivors: ['counters-1'], acceptMissing: [] });
  });

  it.each<[string, object, string]>([
    ['another plan', { approvedPlanHash: 'def' }, ALREADY_APPROVED],
    ['an empty plan hash', { approvedPlanHash: '' }, ALREADY_APPROVED],
    ['the removal of the plan hash', { approvedPlanHash: null }, ALREADY_APPROVED],
    ['other survivors', { survivors: ['counters-1'] }, IMMUTABLE],
    ['fewer survivors', { survivors: null }, IMMUTABLE],
    ['a longer acceptMissing', { acceptMissing: ['counters-2', 'counters-3'] }, IMMUTABLE],
    ['a longer acceptUnfenced', { acceptUnfenced: ['counters-3'] }, IMMUTABLE],
    [
      'another plan with other survivors',
      { approvedPlanHash: 'def', survivors: ['counters-1'] },
      ALREADY_APPROVED,
    ],
  ])('rejects %s after approval', async (_, spec, expected) => {
    const approved = { approvedPlanHash: 'abc', survivors: ['counters-0', 'counters-4'] };
    const recovery = await withSpec({ ...approved, acceptMissing: ['counters-2'] });
    await expect(change(recovery, spec)).rejects.toThrow(expected);
  });

  it('accepts a resolution and equivalent values after approval', async () => {
    const survivors = ['counters-0', 'counters-4'];
    const recovery = await withSpec({ approvedPlanHash: 'abc', survivors });
    const { spec } = await change(recovery, {
      approvedPlanHash: 'abc',
      survivors: [...survivors].reverse(),
      resolution: 'Reopen',
    });
    expect(spec).toMatchObject({ approvedPlanHash: 'abc', resolution: 'Reopen' });
  });

  it('has a status that can only be written through the status subresource', async () => {
    const recovery = await create({
      spec: { clusterName: 'counters' },
      status: { state: 'Completed' },
    });
    expect(recovery.status).toEqual({ observedGeneration: 0 });
    const key = { namespace: NAMESPACE, name: recovery.metadata.name };
    const body = { spec: { approvedPlanHash: 'abc' }, status: { state: 'Planned' } };
    const patch = { body, subresource: 'status' };
    const patched = await api.patch<Recovery>(ATOMIC_CLUSTER_RECOVERY, key, patch);
    expect(patched.status).toEqual({ observedGeneration: 0, state: 'Planned' });
    expect(patched.spec?.approvedPlanHash).toBe('');
  });

  it('has raises that can be emptied but not removed, and are final once it is reopened', async () => {
    const raisesBy = (amount: number | string) => [{ keyspace: 'shop', prefix: 'orders', amount }];
    const recovery = await withSpec({ approvedPlanHash: 'abc', raises: raisesBy(5) });
    await expect(change(recovery, { raises: null })).rejects.toThrow('set raises to []');
    await change(recovery, { raises: [] });
    await change(recovery, { raises: raisesBy('7') });
    const patch = { body: { status: { state: 'Reopened' } }, subresource: 'status' };
    await api.patch(ATOMIC_CLUSTER_RECOVERY, recovery.metadata, patch);
    await expect(change(recovery, { raises: raisesBy(8) })).rejects.toThrow('too late for raises');
    await change(recovery, { resolution: 'Reopen' });
  });

  it('rejects an unknown state', async () => {
    const { metadata } = await withSpec({});
    const key = { namespace: NAMESPACE, name: metadata.name };
    const patch = { body: { status: { state: 'Resumed' } }, subresource: 'status' };
    await expect(api.patch(ATOMIC_CLUSTER_RECOVERY, key, patch)).rejects.toThrow('status.state');
  });

  it('has a short name and is in the category atomic', async () => {
    const { group, version, plural } = ATOMIC_CLUSTER_RECOVERY;
    const { resources } = await api.request<{ readonly resources: readonly object[] }>({
      method: 'GET',
      path: `/apis/${group}/${version}`,
    });
    expect(resources).toContainEqual(
      expect.objectContaining({ name: plural, shortNames: ['acr'], categories: ['atomic'] }),
    );
  });
});

it("the reference's command deletes the recoveries of only one cluster, even without labels", async () => {
  for (const clusterName of ['shop', 'shop', 'shop-b']) await withSpec({ clusterName });
  const [command = ''] = codeBlock('delete acr').split('\n');
  const script = `kubectl() { command '${await findKubectl()}' "$@"; }\n${command.replace('NAME', 'shop')}`;
  await run('bash', ['-ec', script], { env: server.environment });
  const { items } = await api.list<Recovery>(ATOMIC_CLUSTER_RECOVERY, { namespace: NAMESPACE });
  const clusters = items.map(({ spec }) => spec?.clusterName);
  expect(clusters).toContain('shop-b');
  expect(clusters).not.toContain('shop');
});
