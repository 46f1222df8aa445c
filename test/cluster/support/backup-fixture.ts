// What the backup tests share: an S3 server, an application, and the operator.
import { ListObjectsV2Command } from '@aws-sdk/client-s3';
import { afterAll, beforeAll } from '@jest/globals';
import { resolve } from 'node:path';
import type { BackupLocation } from '../../../operator/api/cluster/backup-spec.ts';
import { TestAuthority } from '../../../scripts/certificate-authority.ts';
import { CONTROL_PLANE_IP } from '../../../scripts/local-kubernetes/addresses.ts';
import { requires } from '../../support/requires.ts';
import { S3Server, type S3Credentials } from '../../support/backup/s3-server.ts';
import { externalKubeconfig, runInCluster } from './cluster-access.ts';
import type { ClusterUnderTest } from './cluster-under-test.ts';
import { installOperator, SYSTEM, uninstallOperator } from './installed-operator.ts';
import { apply, kubectl, restrictedNamespace } from './kubectl.ts';
import { S3Gateway } from './s3-gateway.ts';
import { Workload } from './workload.ts';

export const MINUTES = 60_000;
const SECRET = 's3';
const PLUGIN = resolve(import.meta.dirname, '../../../operator/plugin/main.ts');

/** Only the pods of the test cluster can reach the S3 server. */
export const it = requires('expendableNodes', 'weed');
export const workload = new Workload(SYSTEM);

type Storage = { readonly server: S3Server; readonly gateway: S3Gateway; readonly ca: string };

let started: Storage | undefined;
const namespaces = new Set<string>();

export function storage(): Storage {
  if (started === undefined) throw new Error('the S3 server is not running');
  return started;
}

/** Returns a location in the test bucket, or in another one. */
export function s3Location(prefix: string, bucket = storage().server.bucket) {
  const { endpoint } = storage().gateway;
  const s3 = { url: `s3://${bucket}/${prefix}`, endpoint, secretName: SECRET };
  return { s3 } satisfies BackupLocation;
}

/** Returns the keys of the objects below a prefix of the test bucket, sorted. */
export async function storedKeys(prefix: string): Promise<readonly string[]> {
  const { client, bucket } = storage().server;
  const list = new ListObjectsV2Command({ Bucket: bucket, Prefix: `${prefix}/` });
  const { Contents = [] } = await client.send(list);
  return Contents.map(({ Key = '' }) => Key).sort();
}

/** Creates the cluster's namespace, with the Secret that `s3Location` names. */
export async function createNamespace({ namespace }: ClusterUnderTest): Promise<void> {
  namespaces.add(namespace);
  await apply(restrictedNamespace(namespace));
  await applyCredentials(namespace, SECRET, storage().server.credentials);
}

export async function applyCredentials(
  namespace: string,
  name: string,
  credentials: S3Credentials,
): Promise<void> {
  const stringData = { ...credentials, 'ca.crt': storage().ca };
  await apply({ apiVersion: 'v1', kind: 'Secret', metadata: { name, namespace }, stringData });
}

/** Deletes the cluster's namespace, and waits until its volumes no longer exist. */
export async function deleteNamespace(cluster: ClusterUnderTest): Promise<void> {
  await kubectl('delete', 'namespace', cluster.namespace, '--wait=true');
  await cluster.eventually('the volumes are deleted', async () => {
    const owners = await kubectl('get', 'pv', '-o=jsonpath={.items[*].spec.claimRef.namespace}');
    return !owners.split(' ').includes(cluster.namespace);
  });
}

/** Runs `kubectl atomic` in the cluster's namespace, and resolves with its standard output. */
export function plugin({ namespace }: ClusterUnderTest, ...args: string[]): Promise<string> {
  return runInCluster([process.execPath, PLUGIN, ...args, '-n', namespace]);
}

/** Starts the server that `storage` returns. */
export async function startStorage(): Promise<void> {
  const authority = await TestAuthority.create('S3 CA');
  const certificate = await authority.issue({ names: [CONTROL_PLANE_IP] });
  await using starting = new AsyncDisposableStack();
  const server = starting.use(await S3Server.start());
  const gateway = await S3Gateway.start(server.port, certificate);
  started = { gateway, ca: authority.cert, server };
  starting.move();
}

export async function stopStorage(): Promise<void> {
  await started?.gateway[Symbol.asyncDispose]();
  await started?.server.stop();
}

/**
 * Registers hooks that start these parts and run `prepare`, and that delete everything afterwards.
 *
 * @param watched - the operator's only namespace, for a file that runs beside others. That file starts
 * its own application, and has no guard policies, because only one release can install them.
 */
export function setUpBackupTests(prepare?: () => Promise<void>, watched?: string): void {
  if (externalKubeconfig !== undefined) return;
  const isAlone = watched === undefined;
  namespaces.add(watched ?? SYSTEM);
  beforeAll(async () => {
    await apply(...[SYSTEM, ...(isAlone ? [] : [watched])].map(restrictedNamespace));
    await Promise.all([
      startStorage(),
      installOperator(watched, ...(isAlone ? [] : ['--set=guardPolicies.enabled=false'])),
      ...(isAlone ? [workload.start()] : []),
    ]);
    await prepare?.();
  }, 5 * MINUTES);

  afterAll(async () => {
    await stopStorage();
    await uninstallOperator(watched);
    await kubectl('delete', 'namespace', ...namespaces, '--ignore-not-found');
  }, 5 * MINUTES);
}
