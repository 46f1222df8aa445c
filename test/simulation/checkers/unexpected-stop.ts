import { DISK_FAULT } from '../../support/simulated-disk.ts';
import type { SimulatedServer } from '../servers/simulated-server.ts';
import type { Settings } from '../settings.ts';

/** The log's reserve is a quarter of such a segment, which three configuration entries can exceed. */
const SMALL_SEGMENT_BYTES = 4_096;

/** Returns whether an injected fault justifies that a node has stopped or failed to start. */
export function isExpectedStop(
  server: SimulatedServer,
  reason: string,
  { segmentBytesMax }: Settings,
): boolean {
  if (server.diskIsFaulty || server.hasCorruptMemory()) return true;
  if (!reason.includes('ENOSPC')) return reason.includes(DISK_FAULT);
  const isLogWrite = reason.startsWith('log: ');
  return isLogWrite && segmentBytesMax <= SMALL_SEGMENT_BYTES && isWritingConfiguration(server);
}

function isWritingConfiguration({ tracker: { durable, observer } }: SimulatedServer): boolean {
  return (observer.logs.configurationIndexAt(durable.lastLog()) ?? 0) > durable.durableIndex();
}
