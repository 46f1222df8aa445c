import type { SimulatedDisk } from '../../support/disk/simulated-disk.ts';
import type { SimulatedServer } from '../servers/simulated-server.ts';
import { verifiedBytes } from './corruption.ts';
import type { Details } from './fault-targets.ts';

const SNAPSHOT_OR_SEGMENT = /^\/data\/(snapshot\/snapshot_\d+\/|log\/log_(inprogress_)?\d)/;
const POLL_MS = 250;

/** A changed byte of a file. */
type Corruption = { readonly path: string; readonly at: number; readonly byte: number | undefined };

/**
 * Changes a byte in a snapshot or log segment of a running member. The member must keep running and
 * repair the file. If it restarts first, or has yet to apply the corrupt entry, the operator replaces
 * its disk as after any corruption.
 */
export function injectBitRot(target: SimulatedServer, { targets, random }: Details): boolean {
  const { operator, trace, scheduler } = targets;
  const { disk } = target;
  const path = random.pick(disk.paths().filter((one) => SNAPSHOT_OR_SEGMENT.test(one)));
  const length = path === undefined ? 0 : verifiedBytes(disk, path);
  if (path === undefined || length === 0 || target.node() === undefined) return false;
  if (!operator.suspect(target)) return false;
  const at = random.integer(0, length - 1);
  disk.flipBit(path, at * 8 + random.integer(0, 7));
  trace.event(target.peer, () => `disk is corrupted while it runs: ${path}, byte ${at}`);
  const corruption = { path, at, byte: disk.contents(path)[at] };
  const { starts } = target;
  target.rottenFile = path;
  target.suffered.add('bitRot');
  const watch = (): void => {
    if (target.starts !== starts || target.gate() === undefined) return;
    if (remains(disk, corruption)) {
      scheduler.after(POLL_MS, watch);
      return;
    }
    trace.event(target.peer, () => `no longer has the corrupt ${path}`);
    target.rottenFile = undefined;
    operator.started(target);
  };
  watch();
  return true;
}

/** Looks at the durable data, so that a power loss cannot bring the corruption back. */
function remains(disk: SimulatedDisk, { path, at, byte }: Corruption): boolean {
  const durable = disk.durableCopy();
  const paths = durable.paths();
  // A start removes an older snapshot without reading it.
  if (paths.some((one) => snapshotIndex(one) > snapshotIndex(path))) return false;
  return paths.some((one) => fileKey(one) === fileKey(path) && durable.contents(one)[at] === byte);
}

/** Returns NaN, which is neither lower nor higher than any index, for other files. */
function snapshotIndex(path: string): number {
  return Number(/\/snapshot_(\d+)\//.exec(path)?.[1]);
}

/** A segment is renamed when it is closed, but keeps its first index. */
function fileKey(path: string): string {
  return /\/log_(?:inprogress_)?(\d+)/.exec(path)?.[1] ?? path;
}
