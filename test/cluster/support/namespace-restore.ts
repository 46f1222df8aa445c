// Saves and restores a namespace as Velero does: new UIDs, no status, no owners, claims and pods first.
import { execFileSync } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { join } from 'node:path';
import { RUN_FOLDER } from '../../../scripts/local-kubernetes/paths.ts';
import { PROVISIONER } from '../../../scripts/local-kubernetes/storage-classes.ts';
import { deleteNamespace } from './backup-fixture.ts';
import { runInCluster, program } from './cluster-access.ts';
import type { ClusterUnderTest } from './cluster-under-test.ts';
import { kubectl, restrictedNamespace, apply } from './kubectl.ts';

/** In the order of their creation. */
const KINDS = [
  'persistentvolumeclaims',
  'secrets',
  'configmaps',
  'serviceaccounts',
  'pods',
  'services',
  'atomicbackups',
  'atomicclusterrecoveries',
  'atomicclusters',
  'controllerrevisions',
  'networkpolicies',
  'poddisruptionbudgets',
  'statefulsets',
];
/** Kubernetes creates these in every namespace. */
const BUILT_IN = ['default', 'kube-root-ca.crt'];

type Stored = {
  readonly kind: string;
  readonly metadata: {
    readonly name: string;
    readonly namespace?: string;
    readonly labels?: Readonly<Record<string, string>>;
    readonly annotations?: Readonly<Record<string, string>>;
  };
  readonly spec?: { readonly volumeName?: string; readonly clusterIP?: string };
};

/**
 * Saves the objects of the cluster's namespace, and with `volumes: 'snapshot'` the present data of its
 * running members. Returns a function, to be called once, that deletes the namespace and restores it.
 */
export async function saveNamespace(
  cluster: ClusterUnderTest,
  { volumes }: { readonly volumes: 'empty' | 'snapshot' },
): Promise<() => Promise<void>> {
  const selector = '--selector=!batch.kubernetes.io/job-name';
  const text = await cluster.kubectl('get', KINDS.join(','), selector, '-o=json');
  const stored = (JSON.parse(text) as { readonly items: readonly Stored[] }).items;
  const items: object[] = [];
  for (const object of stored.filter(({ metadata }) => !BUILT_IN.includes(metadata.name))) {
    const isCopied = volumes === 'snapshot' && object.kind === 'PersistentVolumeClaim';
    items.push(...(isCopied ? await withSnapshot(cluster, object) : [recreated(object)]));
  }
  return async () => {
    await deleteNamespace(cluster);
    await apply(restrictedNamespace(cluster.namespace));
    await cluster.kubectl('wait', '--for=create', 'serviceaccount/default', '--timeout=120s');
    const list = JSON.stringify({ apiVersion: 'v1', kind: 'List', items });
    await runInCluster([program('kubectl'), 'create', '-f', '-'], list).catch((error: unknown) => {
      // Velero skips an object that the operator has created first.
      const failures = String(error).match(/Error from server.*|.* is invalid.*/g) ?? [''];
      if (!failures.every((line) => line.includes('AlreadyExists'))) throw error;
    });
  };
}

/** Removes what the API server and the controllers have assigned. */
function recreated(object: Stored, volumeName?: string): object {
  const { name, namespace, labels, annotations = {} } = object.metadata;
  const kept = Object.entries(annotations).filter(([key]) => !/^(pv|volume)\./.test(key));
  const clusterIP = object.spec?.clusterIP === 'None' ? 'None' : undefined;
  const assigned = { volumeName, clusterIP, clusterIPs: undefined, nodeName: undefined };
  return {
    ...object,
    metadata: { name, namespace, labels, annotations: Object.fromEntries(kept) },
    spec: object.spec && { ...object.spec, ...assigned },
    status: undefined,
  };
}

/** Returns a new volume with a copy of a member's data, and the claim that binds it. */
async function withSnapshot(cluster: ClusterUnderTest, claim: Stored): Promise<readonly object[]> {
  const { name, namespace } = claim.metadata;
  const { volumeName: original = '' } = claim.spec ?? {};
  const { spec } = JSON.parse(await kubectl('get', 'pv', original, '-o=json')) as Stored;
  const volumeName = `snapshot-${randomUUID()}`;
  const path = join(RUN_FOLDER, 'volumes', volumeName);
  const pod = name.replace(/^data-/, '');
  await cluster.kill(pod, 'STOP');
  execFileSync('cp', ['-a', join(RUN_FOLDER, 'volumes', original), path]);
  await cluster.kill(pod, 'CONT');
  const volume = {
    apiVersion: 'v1',
    kind: 'PersistentVolume',
    metadata: { name: volumeName, annotations: { 'pv.kubernetes.io/provisioned-by': PROVISIONER } },
    spec: { ...spec, local: { path }, claimRef: { namespace, name } },
  };
  return [volume, recreated(claim, volumeName)];
}
