import type { RecoveryState } from '../../../operator/api/atomic-cluster-recovery.ts';
import type { RecoveryStep, ResetCall } from '../../../operator/recovery/recovery-observation.ts';
import { HASH } from './recovery-looks.ts';
import { ORDER, type Disk, type DiskPhase, type World } from './recovery-world.ts';

/** What a step does that it must not, given what the disks are in truth; undefined: nothing. */
export function broken(world: World, { call, state, plan }: RecoveryStep): string | undefined {
  if (plan !== undefined && plan.hash !== HASH && call !== undefined) return 'acts on another plan';
  return (call && brokenCall(world, call)) ?? brokenEnd(world, state);
}

type Rule = (disks: readonly Disk[], members: readonly Disk[]) => string | undefined;

function brokenCall({ disks, approved, ...world }: World, call: ResetCall): string | undefined {
  if ((call.type === 'close' || call.type === 'undo') && world.everReopened) {
    return `calls ${call.type} after one has taken writes`;
  }
  if (!approved && call.type !== 'undo') return `calls ${call.type} without an approval`;
  if (call.planHash !== HASH) return `calls ${call.type} for another plan`;
  const members = call.members.flatMap((ordinal) => disks[ordinal] ?? []);
  const found = CALLS[call.type](disks, members);
  return found === undefined ? undefined : `calls ${call.type} ${found}`;
}

const CALLS: Readonly<Record<ResetCall['type'], Rule>> = {
  prepare: (disks, members) => {
    const isRepeat = every(members, 'prepared', 'copied');
    const isOver = some(disks, 'committed', 'closed', 'reopened');
    return isOver && !isRepeat ? 'after one has gone over' : undefined;
  },
  commit: (disks) => {
    if (some(disks, 'closed')) return 'while it is being rolled back';
    const first = !some(disks, 'committed', 'reopened');
    if (first && !every(disks, 'copied')) return 'before all are prepared and copied';
    return every(disks, 'copied', 'committed', 'reopened') ? undefined : 'while one cannot follow';
  },
  reopen: (disks) => {
    const isFirst = !some(disks, 'reopened');
    const areOver = every(disks, 'committed', 'gone');
    return isFirst && !areOver ? 'before all have gone over' : undefined;
  },
  close: () => undefined,
  undo: (disks) => (some(disks, 'committed') ? 'before all are closed' : undefined),
};

function brokenEnd(
  { disks, leftBehind, everReopened, furthest }: World,
  state: RecoveryState,
): string | undefined {
  const isBack = every(disks, 'untouched', 'gone') && leftBehind === 'away';
  // What was lost after it was told to take writes may have taken some.
  const isUnknown = some(disks, 'gone') && furthest >= ORDER.indexOf('Reopened');
  switch (state) {
    case 'Completed':
      return every(disks, 'reopened') ? undefined : 'is Completed with a survivor not reopened';
    case 'Aborted':
    case 'RolledBack':
      return isBack ? undefined : `is ${state} with a disk that is not back`;
    case 'Failed':
      // What was reopened beside a closed one, or lost again, is left to a new recovery.
      return isBack || everReopened || isUnknown
        ? undefined
        : 'is Failed with a disk in the middle';
    default:
      return undefined;
  }
}

/** What must never be, whoever did it; undefined: all is well. */
export function impossible({ disks }: World): string | undefined {
  const mixed = some(disks, 'reopened') && some(disks, 'untouched', 'superseded', 'copied');
  return mixed ? 'one takes writes while another is back in the old history' : undefined;
}

function some(disks: readonly Disk[], ...phases: readonly DiskPhase[]): boolean {
  return disks.some(({ phase }) => phases.includes(phase));
}

function every(disks: readonly Disk[], ...phases: readonly DiskPhase[]): boolean {
  return disks.every(({ phase }) => phases.includes(phase));
}
