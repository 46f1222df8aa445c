// Slows the disks of real servers, as when a cloud volume has used up its burst credits.
import { renameSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';

/** The flags for Node.js with which a server obeys `slowDisk`. */
export const SLOW_DISK_NODE_FLAGS = [
  '--import',
  join(import.meta.dirname, '../preloads/slow-syncs.ts'),
];

type Server = { readonly dataPath: string };

/** Delays each sync of a server by `delayMs`, also after a restart, until `restoreDisk`. */
export function slowDisk({ dataPath }: Server, delayMs: number): void {
  // The server must never read a half-written file.
  writeFileSync(`${dataPath}.slower`, String(delayMs));
  renameSync(`${dataPath}.slower`, `${dataPath}.slow`);
}

export function restoreDisk({ dataPath }: Server): void {
  rmSync(`${dataPath}.slow`, { force: true });
}
