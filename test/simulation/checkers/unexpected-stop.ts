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
  if (cannotApplyRottenEntry(server, reason)) return true;
  if (!reason.includes('ENOSPC')) return reason.includes(DISK_FAULT);
  // The error has the type `stable` if the entries were written together with a new term.
  const isLogWrite = reason.startsWith('log: ') || reason.includes('cannot write the log');
  if (!isLogWrite) return false;
  const hadBacklog = server.tracker.durable.durableIndex() < server.lastIndexAtFill;
  if (segmentBytesMax <= SMALL_SEGMENT_BYTES) return hadBacklog || hasNewConfiguration(server);
  // The log preallocates only one spare segment; see docs/guides/capacity.md#disk-space.
  return hadBacklog && server.backlogBytesAtFill > segmentBytesMax;
}

/** A member repairs a segment from its state, which lacks the entries that it has yet to apply. */
function cannotApplyRottenEntry(server: SimulatedServer, reason: string): boolean {
  const index = Number(/^log: cannot read the record of entry (\d+):/.exec(reason)?.[1]);
  const [, first, last = Infinity] =
    /\/log_(?:inprogress_)?(\d+)(?:_(\d+))?$/.exec(server.rottenFile ?? '') ?? [];
  const applied = server.node()?.node.status().knownAppliedIndex ?? Infinity;
  return index > applied && index >= Number(first) && index <= Number(last);
}

/** Admission does not count the size of a configuration entry, so one that is already written may have taken the reserve. */
function hasNewConfiguration({ tracker, lastIndexAtFill }: SimulatedServer): boolean {
  const { durable, observer } = tracker;
  const index = observer.logs.configurationIndexAt(durable.lastLog()) ?? 0;
  return index > Math.min(durable.durableIndex(), lastIndexAtFill);
}
