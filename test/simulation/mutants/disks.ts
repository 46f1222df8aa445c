import { RecordCursor } from '../../../server/raft/encoding/record.ts';
import { RaftError } from '../../../common/model/error.ts';
import type { FileHandle, FileSystem } from '../../../server/raft/storage/fs/file-system.ts';
import { replaced } from './bug.ts';
import { forgeSomeRecord } from '../faults/corruption.ts';
import { POWER_CUTS, type Mutant } from './mutant.ts';

const LOG = '/data/log';
const SEGMENT = /\/log_(inprogress_)?\d+/;
const OPEN_SEGMENT = /\/log_inprogress_/;
const SPARE = /\/spare_/;

/**
 * Partitioned leaders accumulate entries that are later truncated and slowly replaced. Stale
 * records cause harm only if a new record ends exactly where an old one starts.
 */
const SLOW_REPAIR = {
  servers: 3,
  clients: 60,
  thinkMs: 600,
  latencyMs: 20,
  appendBytesMax: 64,
  inFlightEntriesMax: 1,
  snapshotLogBytes: 0,
  snapshotIntervalMs: 0,
  faultKinds: new Set(['kill', 'partition'] as const),
  faultIntervalMs: 400,
};

/** Corrupts disks that have many closed segments and no log compaction. */
const CORRUPTION = {
  faultKinds: new Set(['corruption', 'kill', 'partition'] as const),
  segmentBytesMax: 1_024,
  snapshotLogBytes: 0,
  snapshotIntervalMs: 0,
};

/** Bugs in log storage and recovery. */
export const DISKS: readonly Mutant[] = [
  {
    name: 'does not sync the directory after renaming a segment',
    bug: { disk: skippingRenameSyncs },
    settings: { ...POWER_CUTS, segmentBytesMax: 1_024 },
  },
  {
    name: 'leaves its log open when it stops',
    bug: { storage: async (open) => ({ ...(await open()), close: () => Promise.resolve() }) },
  },
  {
    name: 'retries a failed sync',
    bug: {
      disk: onFiles(SEGMENT, (file) => ({ sync: () => file.sync().catch(() => file.sync()) })),
    },
    // The next write repairs the failed sync, so writes must be rare enough to lose power in
    // between.
    settings: {
      servers: 3,
      clients: 4,
      thinkMs: 1_500,
      faultKinds: new Set(['powerLoss', 'syncError']),
      faultIntervalMs: 400,
    },
  },
  {
    name: 'does not sync the open segment',
    bug: { disk: unsynced(OPEN_SEGMENT) },
    settings: POWER_CUTS,
  },
  {
    name: 'does not check its log records',
    // Corruption with valid checksums has the same effect as not verifying checksums.
    bug: { corrupt: forgeSomeRecord },
    settings: CORRUPTION,
  },
  {
    name: 'treats a torn tail as corruption',
    bug: {
      disk: (disk) =>
        replaced(disk, {
          open: async (path, mode) => {
            const isTorn = OPEN_SEGMENT.test(path) && hasTornTail(await disk.readFile(path));
            if (isTorn) throw new RaftError('EIO', `${path} does not end with a whole record`);
            return disk.open(path, mode);
          },
        }),
    },
    settings: POWER_CUTS,
  },
  {
    name: 'treats corruption as a torn tail',
    bug: {
      storage: async (open, disk) => {
        for (;;) {
          try {
            return await open();
          } catch (error) {
            const corruptPath = /\S+\/log_\d+_\d+(?= is corrupt)/.exec(String(error))?.[0];
            if (corruptPath === undefined) throw error;
            await cutFrom(disk, corruptPath);
          }
        }
      },
    },
    settings: CORRUPTION,
  },
  {
    name: 'does not erase truncated log records',
    bug: {
      disk: onFiles(SEGMENT, (file) => ({
        writeNow: (bytes, position) => {
          if (bytes.some((byte) => byte !== 0)) file.writeNow(bytes, position);
        },
      })),
    },
    settings: SLOW_REPAIR,
  },
  {
    name: 'reuses old segments without erasing them',
    bug: { disk: recycling },
    settings: {
      servers: 3,
      segmentBytesMax: 1_024,
      snapshotLogBytes: 400,
      faultKinds: new Set(['kill', 'partition']),
      faultIntervalMs: 400,
    },
  },
];

/** Wraps a disk so that files and directories matching `names` are never synced. */
export function unsynced(names: RegExp): (disk: FileSystem) => FileSystem {
  const withFiles = onFiles(names, () => ({ sync: () => Promise.resolve() }));
  return (disk) =>
    replaced(withFiles(disk), {
      syncDirectory: (path) => (names.test(path) ? Promise.resolve() : disk.syncDirectory(path)),
    });
}

/** Wraps a disk and replaces methods of the files matching `names`. */
function onFiles(
  names: RegExp,
  change: (file: FileHandle) => Partial<FileHandle>,
): (disk: FileSystem) => FileSystem {
  return (disk) =>
    replaced(disk, {
      open: async (path, mode) => {
        const file = await disk.open(path, mode);
        return names.test(path) ? replaced(file, change(file)) : file;
      },
    });
}

/** Skips the directory sync after a segment is renamed. */
function skippingRenameSyncs(disk: FileSystem): FileSystem {
  let named = '';
  return replaced(disk, {
    rename: (from, to) => {
      named = to;
      return disk.rename(from, to);
    },
    syncDirectory: (path) =>
      path === LOG && SEGMENT.test(named) ? Promise.resolve() : disk.syncDirectory(path),
  });
}

/** Creates new segments from removed ones without erasing their records. */
function recycling(disk: FileSystem): FileSystem {
  let old = new Uint8Array(0);
  const withSpares = onFiles(SPARE, (file) => ({
    writeNow: (zeros, position) => {
      const bytes = zeros.slice();
      bytes.set(old.subarray(0, bytes.length));
      file.writeNow(bytes, position);
    },
  }));
  return replaced(withSpares(disk), {
    remove: async (path) => {
      if (SEGMENT.test(path)) old = new Uint8Array(await disk.readFile(path));
      await disk.remove(path);
    },
  });
}

function hasTornTail(bytes: Uint8Array): boolean {
  const cursor = new RecordCursor(bytes);
  let end = 0;
  while (cursor.advance() === 'record' && cursor.payloadIsIntact()) ({ end } = cursor);
  return bytes.subarray(end).some((byte) => byte !== 0);
}

/** Removes a segment, all later segments, and the durable mark that would reveal their loss. */
async function cutFrom(disk: FileSystem, segment: string): Promise<void> {
  const first = (path: string): number => Number(/_(\d+)/.exec(path)?.[1]);
  for (const name of await disk.list(LOG)) {
    const path = `${LOG}/${name}`;
    if (SEGMENT.test(path) && first(path) >= first(segment)) await disk.remove(path);
  }
  await disk.remove(`${LOG}/durable`);
}
