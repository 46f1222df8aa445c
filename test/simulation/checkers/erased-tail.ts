import { RecordCursor } from '../../../server/raft/encoding/record.ts';
import type { SimulatedDisk } from '../../support/disk/simulated-disk.ts';
import type { FaultKind } from '../settings.ts';
import { check } from './violation.ts';

/** Faults that can legitimately leave partial records in a segment. */
const DISK_FAULTS: readonly FaultKind[] = [
  'corruption',
  'bitRot',
  'staleCopy',
  'diskFull',
  'diskFilled',
  'powerLoss',
  'syncError',
];

/**
 * Checks after a log truncation that only zeros follow the last record of the open segment. A
 * stale record would reappear at startup if a new record happened to end where it starts.
 */
export function checkErasedTail(disk: SimulatedDisk, suffered: ReadonlySet<FaultKind>): void {
  if (DISK_FAULTS.some((kind) => suffered.has(kind))) return;
  for (const path of disk.paths().filter((name) => name.startsWith('/data/log/log_inprogress_'))) {
    const bytes = disk.contents(path);
    const cursor = new RecordCursor(bytes);
    let end = 0;
    while (cursor.advance() === 'record') end = cursor.end;
    check(
      bytes.findLastIndex((byte) => byte !== 0) < end,
      'erased tail',
      () => `${path} has stale bytes after offset ${end}`,
    );
  }
}
