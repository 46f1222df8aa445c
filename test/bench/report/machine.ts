import { statfsSync } from 'node:fs';
import { availableParallelism, cpus, release, tmpdir, totalmem } from 'node:os';

const TMPFS_MAGIC = 0x0102_1994;
const GIBIBYTE = 2 ** 30;

/** Returns a one-line description of the machine, to print with the results. */
export function machineLine(): string {
  const processor = cpus()[0]?.model ?? 'unknown processor';
  const memory = `${String(Math.round(totalmem() / GIBIBYTE))} GiB`;
  return `${String(availableParallelism())} cores of ${processor}, ${memory}, Linux ${release()}, Node ${process.versions.node}`;
}

/**
 * Returns the directory in which the servers keep their data.
 *
 * @throws Error if it is a tmpfs, where syncs are free and the results would be meaningless.
 */
export function requireRealDisk(): string {
  const folder = tmpdir();
  if (statfsSync(folder).type !== TMPFS_MAGIC) return folder;
  throw new Error(
    `${folder} is a tmpfs, where a sync costs nothing; set TMPDIR to a folder on a real disk`,
  );
}
