// Tests the admission policies on a real API server with RBAC. They restrict approving a recovery,
// moving sequences, scaling the operator's StatefulSets, and the operator's changes of Secrets.
import { afterAll, afterEach, beforeAll, describe, expect, it } from '@jest/globals';
import {
  ATOMIC_CLUSTER_RECOVERY,
  type RecoverySpec,
} from '../../operator/api/atomic-cluster-recovery.ts';
import { ATOMIC_CLUSTER } from '../../operator/api/atomic-cluster.ts';
import { atomicClusterSpecSchema } from '../../operator/api/cluster/cluster-spec.ts';
import { ANNOTATIONS, commonLabels, USERS_SECRET_TYPE } from '../../operator/api/names.ts';
import type { ApiClient } from '../../operator/controller/api-client.ts';
import { systemClock } from '../../operator/controller/clock.ts';
import {
  apiVersionOf,
  pathOf,
  type KubernetesObject,
  type ResourceType,
} from '../../operator/controller/kubernetes-object.ts';
import { GuardCheck } from '../../operator/recovery/guard-check.ts';
import { destinationText } from '../../operator/resources/backup-location.ts';
import {
  ADMISSION_POLICIES,
  ADMISSION_POLICY_BINDINGS,
  SECRETS,
  STATEFUL_SETS,
} from '../../operator/resources/resource-types.ts';
import { podTemplate, statefulSet } from '../../operator/resources/stateful-set.ts';
import { eventually } from '../../scripts/local-kubernetes/wait.ts';
import { OTHER_NAMESPACE, GuardedApiServer, NAMESPACE } from './support/guarded-api-server.ts';

const MINUTES = 60_000;
const GUARD = 'atomicraft-recovery-approvals';
const APPROVAL_DENIED = 'requires the verb approve on atomicclusterrecoveries';
const SCALING_DENIED = 'the operator sets the number of pods: scale the AtomicCluster instead';

type Recovery = KubernetesObject & { readonly spec: Partial<RecoverySpec> };
type Scalable = KubernetesObject & { readonly spec: Readonly<Record<string, unknown>> };
type ScalableChange = (api: ApiClient, set: Scalable, replicas: number) => Promise<Scalable>;

const APPROVAL = { approvedPlanHash: 'abc' };

let server: GuardedApiServer;
let names = 0;

beforeAll(async () => {
  server = await GuardedApiServer.start();
  await waitForPolicies();
}, 20 * MINUTES);

afterAll(async () => {
  await server[Symbol.asyncDispose]();
});

/** Waits until the policies are enforced, which happens shortly after they are written. */
async function waitForPolicies(): Promise<void> {
  await eventually('approvals are guarded', () => isRejected(create(server.editor, APPROVAL)));
  await eventually('replicas are guarded', () => isGuarded(setReplicas));
  await eventually('scales are guarded', () => isGuarded(scale));
  await eventually('Secrets are guarded', async () => {
    return isRejected(server.operator.delete(SECRETS, await createSecret('Opaque')));
  });
  await eventually('deletions are guarded', async () => {
    const recovery = await createAt('ReadOnly');
    return isRejected(server.admin.delete(ATOMIC_CLUSTER_RECOVERY, keyOf(recovery)));
  });
}

function isRejected(request: Promise<unknown>): Promise<boolean> {
  return request.then(
    () => false,
    () => true,
  );
}

async function isGuarded(change: ScalableChange): Promise<boolean> {
  const set = await createSet();
  const guarded = await isRejected(change(server.editor, set, 2));
  await server.operator.delete(STATEFUL_SETS, keyOf(set));
  return guarded;
}

function keyOf({ metadata }: KubernetesObject): {
  readonly namespace: string;
  readonly name: string;
} {
  return { namespace: metadata.namespace ?? '', name: metadata.name };
}

const newName = (): string => `counters-${String(++names)}`;

/** Creates a recovery, by default with a unique name. */
function create(
  api: ApiClient,
  spec: object,
  {
    namespace = NAMESPACE,
    name = newName(),
  }: { readonly namespace?: string; readonly name?: string } = {},
): Promise<Recovery> {
  return api.create<Recovery>(ATOMIC_CLUSTER_RECOVERY, {
    metadata: { namespace, name },
    spec: { clusterName: 'counters', ...spec },
  });
}

/** Creates a recovery and sets its state as the operator. */
async function createAt(state: string): Promise<Recovery> {
  const recovery = await create(server.operator, {});
  const patched = { body: { status: { state } }, subresource: 'status' };
  return server.operator.patch(ATOMIC_CLUSTER_RECOVERY, keyOf(recovery), patched);
}

function change(api: ApiClient, recovery: Recovery, spec: object): Promise<Recovery> {
  return api.patch<Recovery>(ATOMIC_CLUSTER_RECOVERY, keyOf(recovery), { body: { spec } });
}

describe('the annotation that accepts a history', () => {
  const annotationsWith = (id: string | null) => ({ [ANNOTATIONS.acceptHistory]: id });
  const annotate = (api: ApiClient, cluster: KubernetesObject, id: string | null) =>
    api.patch(ATOMIC_CLUSTER, keyOf(cluster), {
      body: { metadata: { annotations: annotationsWith(id) } },
    });
  const createCluster = (api: ApiClient, namespace: string, id?: string) => {
    const annotations = id === undefined ? {} : { [ANNOTATIONS.acceptHistory]: id };
    return api.create(ATOMIC_CLUSTER, {
      metadata: { namespace, name: `${newName()}a`, annotations },
    });
  };

  beforeAll(() =>
    eventually('histories are guarded', () =>
      isRejected(createCluster(server.editor, NAMESPACE, 'a')),
    ),
  );

  it('needs the verb approve to be set or changed, but not to be kept or removed', async () => {
    const { editor, approver, operator } = server;
    await expect(createCluster(editor, NAMESPACE, 'a')).rejects.toThrow(APPROVAL_DENIED);
    const cluster = await createCluster(editor, NAMESPACE);
    await expect(annotate(editor, cluster, 'a')).rejects.toThrow(APPROVAL_DENIED);
    await annotate(approver, cluster, 'a');
    await expect(annotate(editor, cluster, 'b')).rejects.toThrow(APPROVAL_DENIED);
    await editor.patch(ATOMIC_CLUSTER, keyOf(cluster), { body: { spec: { replicas: 5 } } });
    await operator.patch(ATOMIC_CLUSTER, keyOf(cluster), {
      body: { status: { voters: 5 } },
      subresource: 'status',
    });
    await annotate(editor, cluster, null);
  });

  it("needs that verb in the cluster's own namespace", async () => {
    const request = createCluster(server.approver, OTHER_NAMESPACE, 'a');
    await expect(request).rejects.toThrow(APPROVAL_DENIED);
  });
});

describe('the destination of a cluster', () => {
  const DENIED = 'can repeat numbers';
  const OLD = { url: 's3://old/prod', endpoint: 'https://s3.example' };
  const sequences = [{ keyspace: 'shop', prefix: 'orders', step: 1_000_000 }];
  const createCluster = (spec: object = { sequences }, s3: object = OLD) =>
    server.editor.create<Scalable>(ATOMIC_CLUSTER, {
      metadata: { namespace: NAMESPACE, name: `${newName()}a` },
      spec: { ...spec, backup: { destination: { s3 } } },
    });
  const edit = (cluster: KubernetesObject, spec: object, left?: string) =>
    server.editor.patch(ATOMIC_CLUSTER, keyOf(cluster), {
      body: { metadata: { annotations: { [ANNOTATIONS.leaveDestination]: left } }, spec },
    });
  const withS3 = (s3: object) => ({ backup: { destination: { s3 } } });
  const MOVED = withS3({ url: 's3://new/prod' });

  beforeAll(() =>
    eventually('destinations are guarded', async () =>
      isRejected(edit(await createCluster(), MOVED)),
    ),
  );

  it.each([
    MOVED,
    withS3({ url: 's3://old/prod2' }),
    withS3({ endpoint: 'https://other.example' }),
    withS3({ endpoint: null }),
    { ...MOVED, sequences: null },
    { backup: null, sequences: null },
  ])('with sequences changes to %j only with the printed confirmation', async (spec) => {
    const cluster = await createCluster();
    const left = destinationText({ s3: OLD });
    await expect(edit(cluster, spec)).rejects.toThrow(
      `kubectl annotate ac/${cluster.metadata.name} -n ${NAMESPACE} --field-manager=atomicraft-admin ` +
        `--overwrite "${ANNOTATIONS.leaveDestination}=${left}"`,
    );
    await expect(edit(cluster, spec, 'true')).rejects.toThrow(DENIED);
    await expect(edit(cluster, spec, left)).resolves.toMatchObject({ metadata: { generation: 2 } });
  });

  it('does not return with the confirmation of the move', async () => {
    const cluster = await createCluster({ sequences }, { url: 's3://old/prod/' });
    await edit(cluster, {}, 's3://old/prod');
    await edit(cluster, MOVED);
    await expect(edit(cluster, withS3({ url: 's3://old/prod/' }))).rejects.toThrow(DENIED);
  });

  it('needs no confirmation without sequences, nor for other settings', async () => {
    for (const spec of [{}, { sequences: [] }]) await edit(await createCluster(spec), MOVED);
    const same = withS3({ url: `${OLD.url}/`, region: 'eu-west-1', secretName: 'other' });
    const changed = await edit(await createCluster(), { ...same, replicas: 5 });
    expect(changed).toMatchObject({ spec: same });
  });
});

describe('a user who can edit recoveries but not approve them', () => {
  const APPROVALS = [
    APPROVAL,
    { acceptUnfenced: ['counters-1'] },
    { acceptMissing: ['counters-1'] },
    { reopen: 'Automatic' },
    { raises: [{ keyspace: 'shop', prefix: 'orders', amount: 5 }] },
    { resolution: 'Reopen' },
    { resolution: 'RollBack' },
    { resolution: 'Abort', acceptMissing: ['counters-1'] },
  ].map((spec) => [JSON.stringify(spec), spec] as const);

  it.each(APPROVALS)(
    'cannot create a recovery with %s, and the error names the required role',
    async (_, spec) => {
      const request = create(server.editor, spec);
      await expect(request).rejects.toThrow(APPROVAL_DENIED);
      await expect(request).rejects.toThrow('--clusterrole=atomicraft-recovery-approver');
    },
  );

  it.each(APPROVALS)('cannot patch a recovery with %s', async (_, spec) => {
    const recovery = await create(server.editor, {});
    await expect(change(server.editor, recovery, spec)).rejects.toThrow(APPROVAL_DENIED);
    const live = await server.admin.get<Recovery>(ATOMIC_CLUSTER_RECOVERY, keyOf(recovery));
    expect(live?.spec).toEqual(recovery.spec);
  });

  it('cannot approve by applying or replacing a recovery', async () => {
    const recovery = await create(server.editor, {});
    const approved = { ...recovery, spec: { ...recovery.spec, ...APPROVAL } };
    const { metadata, spec } = approved;
    const bare = { metadata: { namespace: NAMESPACE, name: metadata.name }, spec };
    const manager = { fieldManager: 'editor' };
    const applied = server.editor.apply(ATOMIC_CLUSTER_RECOVERY, bare, manager);
    await expect(applied).rejects.toThrow(APPROVAL_DENIED);
    const path = pathOf(ATOMIC_CLUSTER_RECOVERY, NAMESPACE, metadata.name);
    const replaced = server.editor.request({ method: 'PUT', path, body: approved });
    await expect(replaced).rejects.toThrow(APPROVAL_DENIED);
  });

  it('can change the survivors, add labels and abort', async () => {
    const recovery = await create(server.editor, { survivors: ['counters-0'] });
    await change(server.editor, recovery, { survivors: ['counters-1'] });
    const body = { metadata: { labels: { a: 'b' } } };
    await server.editor.patch(ATOMIC_CLUSTER_RECOVERY, keyOf(recovery), { body });
    const { spec } = await change(server.editor, recovery, { resolution: 'Abort' });
    expect(spec.resolution).toBe('Abort');
  });

  it("can abort an approved recovery but cannot undo the approver's decisions", async () => {
    const approved = await create(server.approver, { ...APPROVAL, reopen: 'Automatic' });
    const manual = change(server.editor, approved, { reopen: 'Manual' });
    await expect(manual).rejects.toThrow(APPROVAL_DENIED);
    await change(server.editor, approved, { resolution: 'Abort' });
    const none = change(server.editor, approved, { resolution: 'None' });
    await expect(none).rejects.toThrow(APPROVAL_DENIED);
    const reopened = await create(server.approver, { ...APPROVAL, resolution: 'Reopen' });
    const abort = change(server.editor, reopened, { resolution: 'Abort' });
    await expect(abort).rejects.toThrow(APPROVAL_DENIED);
  });
});

describe('an approver', () => {
  it('can approve when creating a recovery and afterwards', async () => {
    const approval = { ...APPROVAL, acceptMissing: ['counters-1'], reopen: 'Automatic' };
    await expect(create(server.approver, approval)).resolves.toMatchObject({ spec: approval });
    const recovery = await create(server.editor, {});
    await expect(change(server.approver, recovery, approval)).resolves.toMatchObject({
      spec: approval,
    });
    const { spec } = await change(server.approver, recovery, { resolution: 'RollBack' });
    expect(spec.resolution).toBe('RollBack');
  });

  it('can use generateName', async () => {
    const { metadata } = await server.approver.request<Recovery>({
      method: 'POST',
      path: pathOf(ATOMIC_CLUSTER_RECOVERY, NAMESPACE),
      body: {
        apiVersion: apiVersionOf(ATOMIC_CLUSTER_RECOVERY),
        kind: ATOMIC_CLUSTER_RECOVERY.kind,
        metadata: { generateName: 'counters-x' },
        spec: { clusterName: 'counters', ...APPROVAL },
      },
    });
    expect(metadata.name).toMatch(/^counters-x.+/);
  });

  it('cannot approve in another namespace', async () => {
    const request = create(server.approver, APPROVAL, { namespace: OTHER_NAMESPACE });
    await expect(request).rejects.toThrow(APPROVAL_DENIED);
  });

  it('can be restricted to one recovery by name', async () => {
    const other = await create(server.editor, {});
    await expect(change(server.approverOfOne, other, APPROVAL)).rejects.toThrow(APPROVAL_DENIED);
    const one = await create(server.editor, {}, { name: 'the-one' });
    const { spec } = await change(server.approverOfOne, one, APPROVAL);
    expect(spec).toMatchObject(APPROVAL);
  });

  it('can be a cluster administrator', async () => {
    await expect(create(server.admin, APPROVAL)).resolves.toMatchObject({ spec: APPROVAL });
  });
});

describe('the operator', () => {
  it('can create recoveries and update their status, but cannot approve them or change their spec', async () => {
    const recovery = await create(server.operator, {});
    const status = { body: { status: { state: 'Planned' } }, subresource: 'status' };
    const patched = await server.operator.patch(ATOMIC_CLUSTER_RECOVERY, keyOf(recovery), status);
    expect(patched).toMatchObject({ status: { state: 'Planned' } });
    await expect(create(server.operator, APPROVAL)).rejects.toThrow(APPROVAL_DENIED);
    for (const spec of [APPROVAL, { survivors: ['counters-0'] }]) {
      const request = change(server.operator, recovery, spec);
      await expect(request).rejects.toThrow('cannot patch resource');
    }
  });
});

it("an operator without cluster-scoped permissions can check the CRDs' revision", async () => {
  const path = '/openapi/v3/apis/atomicraft.dev/v1alpha1';
  const document = await server.operatorOfOneNamespace.request({ method: 'GET', path });
  expect(JSON.stringify(document)).toContain('Schema revision');
});

describe('deleting a recovery', () => {
  it('is rejected while it is in progress, and the error says how to finish it', async () => {
    const recovery = await createAt('ReadOnly');
    for (const api of [server.admin, server.editor]) {
      const deleted = api.delete(ATOMIC_CLUSTER_RECOVERY, keyOf(recovery));
      await expect(deleted).rejects.toThrow('kubectl atomic recover reopen, rollback or abort');
    }
  });

  it.each(['Planned', 'Completed', 'RolledBack'])('is allowed in state %s', async (state) => {
    const recovery = await createAt(state);
    await server.editor.delete(ATOMIC_CLUSTER_RECOVERY, keyOf(recovery));
    const live = server.admin.get(ATOMIC_CLUSTER_RECOVERY, keyOf(recovery));
    await expect(live).resolves.toBeUndefined();
  });
});

/** Creates a Secret with the labels of a cluster, and returns its key. */
async function createSecret(type: string) {
  const metadata = { namespace: NAMESPACE, name: newName(), labels: commonLabels('counters') };
  return keyOf(await server.admin.create(SECRETS, { metadata, type }));
}

describe('a Secret', () => {
  const edit = { body: { stringData: { password: 'changed' } } };

  it("of the operator's type can be updated and deleted by the operator", async () => {
    const key = await createSecret(USERS_SECRET_TYPE);
    await server.operator.patch(SECRETS, key, edit);
    await server.operator.delete(SECRETS, key);
    await expect(server.admin.get(SECRETS, key)).resolves.toBeUndefined();
  });

  it('of another type can be updated and deleted only by others, whatever its labels', async () => {
    const key = await createSecret('Opaque');
    const denied = `only Secrets of the type ${USERS_SECRET_TYPE}`;
    await expect(server.operator.patch(SECRETS, key, edit)).rejects.toThrow(denied);
    await expect(server.operator.delete(SECRETS, key)).rejects.toThrow(denied);
    await expect(server.movedOperator.patch(SECRETS, key, edit)).rejects.toThrow(denied);
    const retype = { body: { type: USERS_SECRET_TYPE } };
    await expect(server.operator.patch(SECRETS, key, retype)).rejects.toThrow(
      /immutable|only Secrets/,
    );
    await server.namesake.patch(SECRETS, key, edit);
    await server.admin.patch(SECRETS, key, edit);
    await server.admin.delete(SECRETS, key);
  });

  it("of another type can be labelled by the operator only if it is a cluster's shared secret", async () => {
    const name = newName();
    const owner = { apiVersion: 'atomicraft.dev/v1alpha1', kind: 'AtomicCluster', name, uid: '1' };
    const create = async (secret: string, ownerReferences: readonly (typeof owner)[]) => {
      const metadata = { namespace: NAMESPACE, name: secret, ownerReferences };
      return keyOf(await server.admin.create(SECRETS, { metadata, stringData: { secret } }));
    };
    const label = { body: { metadata: { labels: { team: 'a' } } } };
    const key = await create(`${name}-auth`, [owner]);
    await server.operator.patch(SECRETS, key, label);
    const orphan = { body: { metadata: { ownerReferences: [] } } };
    const [other, unowned] = [await create(name, [owner]), await create(`${newName()}-auth`, [])];
    for (const request of [
      () => server.operator.patch(SECRETS, key, edit),
      () => server.operator.patch(SECRETS, key, orphan),
      () => server.operator.delete(SECRETS, key),
      () => server.operator.patch(SECRETS, other, label),
      () => server.operator.patch(SECRETS, unowned, label),
    ]) {
      await expect(request()).rejects.toThrow('only Secrets of the type');
    }
  });
});

/** Creates a cluster's StatefulSet as the operator does. */
function createSet(name = newName()): Promise<Scalable> {
  const source = {
    namespace: NAMESPACE,
    name,
    spec: atomicClusterSpecSchema.parse({}),
    image: 'a:1',
  };
  const owner = { apiVersion: 'atomicraft.dev/v1alpha1', kind: 'AtomicCluster', name, uid: '1' };
  const object = statefulSet(source, podTemplate(source), { hash: '1', owner, claimSize: '1Gi' });
  const spec = { ...object.spec, replicas: 1 };
  return server.operator.create<Scalable>(STATEFUL_SETS, { ...object, spec });
}

/** Creates a StatefulSet that the operator does not manage. */
function createForeignSet(name = newName()): Promise<Scalable> {
  const labels = { app: 'web' };
  const template = { metadata: { labels }, spec: { containers: [{ name: 'web', image: 'w:1' }] } };
  const spec = { replicas: 1, serviceName: name, selector: { matchLabels: labels }, template };
  return server.editor.create<Scalable>(STATEFUL_SETS, {
    metadata: { namespace: NAMESPACE, name, labels },
    spec,
  });
}

function setReplicas(api: ApiClient, set: Scalable, replicas: number): Promise<Scalable> {
  return api.patch<Scalable>(STATEFUL_SETS, keyOf(set), { body: { spec: { replicas } } });
}

function scale(api: ApiClient, set: Scalable, replicas: number): Promise<Scalable> {
  const patch = { body: { spec: { replicas } }, subresource: 'scale' };
  return api.patch<Scalable>(STATEFUL_SETS, keyOf(set), patch);
}

const SCALING_METHODS: Readonly<Record<string, ScalableChange>> = {
  'a patch': setReplicas,
  'the scale subresource': scale,
  'a patch that also changes the managed-by label': (api, set, replicas) => {
    const metadata = { labels: { 'app.kubernetes.io/managed-by': 'me' } };
    return api.patch(STATEFUL_SETS, keyOf(set), { body: { metadata, spec: { replicas } } });
  },
  'server-side apply': (api, set, replicas) => {
    const { selector, serviceName, template } = set.spec;
    const spec = { replicas, selector, serviceName, template };
    const manager = { fieldManager: 'another-manager' };
    const object = { metadata: keyOf(set), spec };
    return api.apply(STATEFUL_SETS, object, manager);
  },
};

describe("the replica count of a cluster's StatefulSet", () => {
  it.each(Object.entries(SCALING_METHODS))(
    'cannot be changed by other users than the operator with %s',
    async (_, method) => {
      const set = await createSet();
      for (const api of [server.admin, server.editor, server.namesake]) {
        await expect(method(api, set, 0)).rejects.toThrow(SCALING_DENIED);
      }
      const live = await server.admin.get<Scalable>(STATEFUL_SETS, keyOf(set));
      expect(live?.spec['replicas']).toBe(1);
    },
  );

  it('can be changed by the operator, in whichever namespace it runs', async () => {
    for (const api of [server.operator, server.movedOperator]) {
      const { spec } = await setReplicas(api, await createSet(), 3);
      expect(spec['replicas']).toBe(3);
    }
  });

  it('is the only guarded field: other changes, status updates and deletion are allowed', async () => {
    const set = await createSet();
    const marked = { metadata: { annotations: { a: 'b' } }, spec: { replicas: 1 } };
    await server.editor.patch(STATEFUL_SETS, keyOf(set), { body: marked });
    const status = { body: { status: { replicas: 0 } }, subresource: 'status' };
    await server.editor.patch(STATEFUL_SETS, keyOf(set), status);
    await server.editor.delete(STATEFUL_SETS, keyOf(set));
    await expect(server.admin.get(STATEFUL_SETS, keyOf(set))).resolves.toBeUndefined();
  });

  it('is not guarded for StatefulSets that the operator does not manage', async () => {
    const set = await createForeignSet();
    await setReplicas(server.editor, set, 5);
    const { spec } = await scale(server.editor, set, 2);
    expect(spec['replicas']).toBe(2);
  });
});

/**
 * Returns why a newly started operator considers a recovery unguarded, or undefined if it is
 * guarded.
 */
function unguarded(recovery: Recovery, api = server.operator): Promise<string | undefined> {
  return new GuardCheck({ api, clock: systemClock, guardedElsewhere: false }).unguarded(recovery);
}

describe("the operator's check of the approval policy", () => {
  const key = { name: GUARD };

  afterEach(async () => {
    await server.putPolicies();
    await waitForPolicies();
  });

  it('accepts the deployed policies, and trusts only recoveries created after them', async () => {
    const older = await create(server.editor, {});
    await server.admin.delete(ADMISSION_POLICIES, key);
    await server.putPolicies();
    await expect(unguarded(older)).resolves.toContain('create a new recovery');
    await eventually('a recovery is newer than the policies', async () => {
      return (await unguarded(await create(server.editor, {}))) === undefined;
    });
  });

  it.each<[string, () => Promise<unknown>, string]>([
    ['a missing policy', () => server.admin.delete(ADMISSION_POLICIES, key), 'does not exist'],
    [
      'a missing binding',
      () => server.admin.delete(ADMISSION_POLICY_BINDINGS, key),
      'does not exist',
    ],
    [
      'a binding that only warns',
      () => patchSpec(ADMISSION_POLICY_BINDINGS, { validationActions: ['Warn'] }),
      'differs from this version in validationActions',
    ],
    [
      'a policy that exempts a user',
      () =>
        patchSpec(ADMISSION_POLICIES, {
          matchConditions: [{ name: 'some', expression: "request.userInfo.username != 'eve'" }],
        }),
      'differs from this version in matchConditions',
    ],
  ])('detects %s', async (_, weaken, expected) => {
    await weaken();
    const recovery = await create(server.editor, {});
    await expect(unguarded(recovery)).resolves.toContain(expected);
  });

  it('reports that it lacks permission to read the policy', async () => {
    const recovery = await create(server.editor, {});
    const why = await unguarded(recovery, server.operatorOfOneNamespace);
    expect(why).toContain('the operator has no permission to read the approval guard policy');
    expect(why).toContain('--approvals-guarded-elsewhere');
  });
});

function patchSpec(type: ResourceType, spec: object): Promise<unknown> {
  return server.admin.patch(type, { name: GUARD }, { body: { spec }, fieldManager: 'eve' });
}
