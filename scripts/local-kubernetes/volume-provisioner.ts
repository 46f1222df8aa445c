// The volume provisioner of the test cluster. It provides host folders as `local` volumes and runs
// as a separate process next to the control plane.
import { KubeConfig } from '@kubernetes/client-node';
import { mkdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { ApiClient } from '../../operator/controller/api-client.ts';
import { systemClock } from '../../operator/controller/clock.ts';
import { keyText, type KubernetesObject } from '../../operator/controller/kubernetes-object.ts';
import { ObjectStore } from '../../operator/controller/object-store.ts';
import { Reflector } from '../../operator/controller/reflector.ts';
import { CLAIMS, VOLUMES } from '../../operator/resources/resource-types.ts';
import { silentLogger } from '../../common/logging/logger.ts';
import { RUN_FOLDER } from './paths.ts';
import { PROVISIONER, STORAGE_CLASSES } from './storage-classes.ts';

type Claim = KubernetesObject & {
  readonly spec: {
    readonly storageClassName?: string;
    readonly accessModes: readonly string[];
    readonly volumeName?: string;
    readonly resources: { readonly requests: { readonly storage: string } };
  };
  readonly status?: { readonly phase?: string; readonly capacity?: { readonly storage?: string } };
};

type Volume = KubernetesObject & {
  readonly spec: {
    readonly capacity: { readonly storage: string };
    readonly persistentVolumeReclaimPolicy?: string;
  };
  readonly status?: { readonly phase?: string };
};

const SELECTED_NODE = 'volume.kubernetes.io/selected-node';

const config = new KubeConfig();
config.loadFromDefault();
const api = new ApiClient(config);

/** Creates the volume for a claim whose pod has been scheduled. */
async function provision(claim: Claim): Promise<void> {
  const { metadata, spec } = claim;
  const node = metadata.annotations?.[SELECTED_NODE];
  const known = STORAGE_CLASSES.find(({ name }) => name === spec.storageClassName);
  if (node === undefined || known === undefined || spec.volumeName !== undefined) return;
  const name = `pvc-${metadata.uid ?? ''}`;
  const path = join(RUN_FOLDER, 'volumes', name);
  mkdirSync(path, { recursive: true, mode: 0o770 });
  const expression = known.nodeBound
    ? { key: 'kubernetes.io/hostname', operator: 'In', values: [node] }
    : { key: 'kubernetes.io/os', operator: 'In', values: ['linux'] };
  await api.create(VOLUMES, {
    metadata: { name, annotations: { 'pv.kubernetes.io/provisioned-by': PROVISIONER } },
    spec: {
      capacity: { storage: spec.resources.requests.storage },
      accessModes: spec.accessModes,
      storageClassName: known.name,
      persistentVolumeReclaimPolicy: 'Delete',
      local: { path },
      claimRef: {
        apiVersion: 'v1',
        kind: 'PersistentVolumeClaim',
        namespace: metadata.namespace,
        name: metadata.name,
        uid: metadata.uid,
      },
      nodeAffinity: { required: { nodeSelectorTerms: [{ matchExpressions: [expression] }] } },
    },
  } as KubernetesObject);
}

/** Expands a volume. A folder has no size limit, so only the API objects change. */
async function expand(claim: Claim): Promise<void> {
  const { spec, status, metadata } = claim;
  const requested = spec.resources.requests.storage;
  const { volumeName } = spec;
  if (
    status?.phase !== 'Bound' ||
    status.capacity?.storage === requested ||
    volumeName === undefined
  )
    return;
  const body = { spec: { capacity: { storage: requested } } };
  await api.patch(VOLUMES, { name: volumeName }, { body });
  const key = { namespace: metadata.namespace ?? '', name: metadata.name };
  const expanded = { status: { capacity: { storage: requested } } };
  await api.patch(CLAIMS, key, { body: expanded, subresource: 'status' });
}

async function reclaim({ metadata, spec, status }: Volume): Promise<void> {
  if (metadata.annotations?.['pv.kubernetes.io/provisioned-by'] !== PROVISIONER) return;
  if (status?.phase !== 'Released' || spec.persistentVolumeReclaimPolicy === 'Retain') return;
  rmSync(join(RUN_FOLDER, 'volumes', metadata.name), { recursive: true, force: true });
  await api.delete(VOLUMES, { name: metadata.name });
}

function report(error: unknown): void {
  process.stderr.write(`${error instanceof Error ? error.message : String(error)}\n`);
}

const claims = new ObjectStore<Claim>();
const volumes = new ObjectStore<Volume>();
const common = { api, clock: systemClock, random: Math.random, logger: silentLogger };
const reflectors = [
  new Reflector<Claim>({
    ...common,
    type: CLAIMS,
    store: claims,
    onChange: (_, { current }) => {
      if (current === undefined || current.metadata.deletionTimestamp !== undefined) return;
      provision(current).catch(report);
      expand(current).catch(report);
    },
  }),
  new Reflector<Volume>({
    ...common,
    type: VOLUMES,
    store: volumes,
    onChange: (key, { current }) => {
      if (current !== undefined) reclaim(current).catch(report);
      else process.stdout.write(`deleted volume ${keyText({ name: key })}\n`);
    },
  }),
];
await Promise.all(reflectors.map((reflector) => reflector.run(new AbortController().signal)));
