import { execFileSync } from 'node:child_process';
import {
  closeSync,
  openSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  writeSync,
} from 'node:fs';
import { join } from 'node:path';
import { CLAIMS, VOLUMES } from '../../../operator/resources/resource-types.ts';
import { RUN_FOLDER } from '../../../scripts/local-kubernetes/paths.ts';
import { PROVISIONER } from '../../../scripts/local-kubernetes/storage-classes.ts';
import { read } from './api-reads.ts';
import type { ClusterUnderTest } from './cluster-under-test.ts';
import { apply } from './kubectl.ts';

type Stored = {
  readonly metadata: {
    readonly labels?: object;
    readonly annotations?: Readonly<Record<string, string>>;
  };
  readonly spec: { readonly volumeName?: string };
};

/** Returns the folder on this machine that holds a member's volume. */
export async function volumeFolder(cluster: ClusterUnderTest, ordinal: number): Promise<string> {
  const claim = `data-${cluster.name}-${String(ordinal)}`;
  const volume = await cluster.kubectl('get', 'pvc', claim, '-o=jsonpath={.spec.volumeName}');
  return join(RUN_FOLDER, 'volumes', volume);
}

/**
 * Flips one bit of the last log entry directly on a member's volume. Returns a function that undoes
 * the change.
 */
export async function flipLastBit(cluster: ClusterUnderTest, ordinal: number): Promise<() => void> {
  const folder = await volumeFolder(cluster, ordinal);
  const segment = readdirSync(folder, { recursive: true, encoding: 'utf8' }).find(
    (path) => path.includes('log_inprogress') && !path.includes('safety'),
  );
  if (segment === undefined) throw new Error(`cannot find an open log segment in ${folder}`);
  const path = join(folder, segment);
  const at = readFileSync(path).findLastIndex((byte) => byte !== 0);
  const flip = (): void => {
    const byte = readFileSync(path)[at] ?? 0;
    const file = openSync(path, 'r+');
    writeSync(file, Uint8Array.of(byte ^ 1), 0, 1, at);
    closeSync(file);
  };
  flip();
  return flip;
}

/**
 * Copies a member's data, as a volume snapshot would. Returns a function that puts the copy back
 * and kills the server.
 */
export async function copyVolume(
  cluster: ClusterUnderTest,
  ordinal: number,
): Promise<() => Promise<void>> {
  const pod = `${cluster.name}-${String(ordinal)}`;
  const data = join(await volumeFolder(cluster, ordinal), 'atomic');
  await cluster.kill(pod, 'STOP');
  execFileSync('cp', ['-a', data, `${data}-copy`]);
  await cluster.kill(pod, 'CONT');
  return async () => {
    await cluster.kill(pod, 'STOP');
    rmSync(data, { recursive: true });
    renameSync(`${data}-copy`, data);
    await cluster.kill(pod, 'KILL');
  };
}

/**
 * Copies a running member's claim and volume into another namespace, as Velero does: the claim keeps
 * its name, labels and annotations, and is bound to a new volume with a snapshot of the data.
 */
export async function copyClaim(
  cluster: ClusterUnderTest,
  ordinal: number,
  namespace: string,
): Promise<void> {
  const pod = `${cluster.name}-${String(ordinal)}`;
  const name = `data-${pod}`;
  const claim = await read<Stored>(CLAIMS, name, cluster.namespace);
  const volume = await read<Stored>(VOLUMES, claim?.spec.volumeName ?? '');
  const volumeName = `${namespace}-${name}`;
  const path = join(RUN_FOLDER, 'volumes', volumeName);
  const folder = await volumeFolder(cluster, ordinal);
  await cluster.kill(pod, 'STOP');
  execFileSync('cp', ['-a', folder, path]);
  await cluster.kill(pod, 'CONT');
  const annotations = Object.fromEntries(
    Object.entries(claim?.metadata.annotations ?? {}).filter(
      ([key]) => !key.includes('kubernetes.io/'),
    ),
  );
  await apply(
    {
      apiVersion: 'v1',
      kind: 'PersistentVolume',
      metadata: {
        name: volumeName,
        annotations: { 'pv.kubernetes.io/provisioned-by': PROVISIONER },
      },
      spec: { ...volume?.spec, local: { path }, claimRef: { namespace, name } },
    },
    {
      apiVersion: 'v1',
      kind: 'PersistentVolumeClaim',
      metadata: { name, namespace, labels: claim?.metadata.labels, annotations },
      spec: { ...claim?.spec, volumeName },
    },
  );
}
