import { DISK_FAULT } from '../../support/disk/simulated-disk.ts';
import type { SimulatedServer } from '../servers/simulated-server.ts';
import type { Settings } from '../settings.ts';

/** A few configuration entries, or the backlog of a slow disk, can exceed so small a reserve. */
const SMALL_SEGMENT_BYTES = 4_096;

/** Returns whether an injected fault justifies that a node has stopped or failed to start. */
export function isExpectedStop(
  server: SimulatedServer,
  reason: string,
  { segmentBytesMax }: Settings,
): boolean {
  if (server.diskIsFaulty || server.hasCorruptMemory()) return true;
  if (!reason.includes('ENOSPC')) return reason.includes(DISK_FAULT);
  // The error has the type `stable` if the entries were written together with a new term.
  const isLogWrite = reason.startsWith('log: ') || reason.includes('cannot write the log');
  if (!isLogWrite || segmentBytesMax > SMALL_SEGMENT_BYTES) return false;
  const hadBacklog = server.tracker.durable.durableIndex() < server.lastIndexAtFill;
  return hadBacklog || isWritingConfiguration(server);
}

function isWritingConfiguration({ tracker: { durable, observer } }: SimulatedServer): boolean {
  return (observer.logs.configurationIndexAt(durable.lastLog()) ?? 0) > durable.durableIndex();
}
