import type { ProblemKind } from '../../../common/model/problem.ts';
import type { SimulatedServer } from '../servers/simulated-server.ts';
import { check } from './violation.ts';

/** Checks that a problem which suggests lost or corrupt data has been caused by a fault. */
export function checkAlarm(affected: SimulatedServer, kind: ProblemKind, message: string): void {
  check(
    isJustified(affected, kind),
    'false alarm',
    () => `${kind} of ${affected.peer}: ${message}`,
  );
}

function isJustified({ suffered, diskIsFaulty }: SimulatedServer, kind: ProblemKind): boolean {
  const justified: Record<ProblemKind, boolean> = {
    StateCorrupt: suffered.has('memoryFlip'),
    StorageCorrupt: suffered.has('bitRot') || diskIsFaulty,
    LogRegressed: suffered.has('staleCopy'),
    HistoryConflict: false,
    ClientAhead: false,
    SyncStalled: true,
    DiskFull: true,
    LeaderUnreachable: true,
    LinkBroken: true,
    ConnectionLimit: true,
    LogLinesDropped: true,
    MemoryFull: true,
    SequenceStopped: true,
    Overloaded: true,
    SlowScripts: true,
    SlowProcessor: true,
    SlowDisk: true,
    SlowLeader: true,
    SlowPeers: true,
  };
  return justified[kind];
}
