import { closeSync, openSync, readdirSync, readFileSync, writeSync } from 'node:fs';
import { join } from 'node:path';
import { RUN_FOLDER } from '../../../scripts/local-kubernetes/paths.ts';
import type { ClusterUnderTest } from './cluster-under-test.ts';

/**
 * Flips one bit of the last log entry directly on a member's volume. Returns a function that undoes
 * the change.
 */
export async function flipLastBit(cluster: ClusterUnderTest, ordinal: number): Promise<() => void> {
  const claim = `data-${cluster.name}-${String(ordinal)}`;
  const volume = await cluster.kubectl('get', 'pvc', claim, '-o=jsonpath={.spec.volumeName}');
  const folder = join(RUN_FOLDER, 'volumes', volume);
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
