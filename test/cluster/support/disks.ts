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
import { RUN_FOLDER } from '../../../scripts/local-kubernetes/paths.ts';
import type { ClusterUnderTest } from './cluster-under-test.ts';

/** Returns the folder on this machine that holds a member's volume. */
async function volumeFolder(cluster: ClusterUnderTest, ordinal: number): Promise<string> {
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
