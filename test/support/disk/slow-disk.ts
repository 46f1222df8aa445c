// Slows the disks of real servers, as when a cloud volume has used up its burst credits.
import { renameSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';

/** The flags for Node.js with which a server obeys `slowDisk`. */
export const SLOW_DISK_NODE_FLAGS = [
  '--import',
  join(import.meta.dirname, '../preloads/slow-syncs.ts'),
];

type Server = { readonly log: string };

/** The file that holds a server's delay. It is beside its log, because the data volume may be faulty. */
export function slowDiskFile({ log }: Server): string {
  return `${log}.slow`;
}

/** Delays each sync of a server by `delayMs`, also after a restart, until `restoreDisk`. */
export function slowDisk(server: Server, delayMs: number): void {
  const file = slowDiskFile(server);
  // The server must never read a half-written file.
  writeFileSync(`${file}.new`, String(delayMs));
  renameSync(`${file}.new`, file);
}

export function restoreDisk(server: Server): void {
  rmSync(slowDiskFile(server), { force: true });
}
