import { descendsFrom } from '../../../client/index.ts';
import type { RecoveryPlan } from '../../api/atomic-cluster-recovery.ts';
import type { DiskReport, SeenMember } from '../inventory/inventory.ts';
import type { RecoveryLook } from '../recovery-observation.ts';

/** What the disk of one survivor shows of its plan. */
export type SurvivorPhase =
  /** On the old history and open. */
  | 'untouched'
  | 'prepared'
  | 'committed'
  | 'closed'
  /** On the new history for good. */
  | 'reopened'
  /** On the old history, and turned away by a member that is on the new one. */
  | 'superseded'
  /** What it held is lost: the disk is gone, or an empty one is in its place. */
  | 'gone'
  /** It answers, and its disk cannot be used or is in another history. */
  | 'unusable'
  /** Nobody knows: it does not answer. */
  | 'silent';

export type Survivor = {
  readonly name: string;
  readonly ordinal: number;
  readonly phase: SurvivorPhase;
  readonly report: DiskReport | undefined;
};

const PHASES = { PREPARED: 'prepared', COMMITTED: 'committed', CLOSED: 'closed' } as const;

/** The survivors of a plan, each with what its disk shows in this look. */
export function survivorsOf(look: RecoveryLook, plan: RecoveryPlan): readonly Survivor[] {
  return plan.survivors.map((name) => {
    const member = look.inventory.members.find((one) => one.name === name);
    const phase = member === undefined ? 'gone' : phaseOf(look, plan, member);
    return { name, ordinal: member?.ordinal ?? -1, phase, report: member?.report };
  });
}

function phaseOf(look: RecoveryLook, plan: RecoveryPlan, member: SeenMember): SurvivorPhase {
  const { report } = member;
  if (report === undefined) return isLost(look, member.name) ? 'gone' : 'silent';
  const { reset, lineage } = report;
  if (reset?.planHash !== plan.hash) return otherPhaseOf(plan, report);
  const home = reset.phase === 'PREPARED' ? plan.lineage : plan.newLineage;
  return lineage === home ? PHASES[reset.phase] : 'unusable';
}

/** Of a disk that is not in the middle of this plan. One that is in a later one was through with it. */
function otherPhaseOf(
  plan: RecoveryPlan,
  { lineage, supersededBy, reset, damage, joined }: DiskReport,
): SurvivorPhase {
  if (isWithin(lineage, plan.newLineage)) return 'reopened';
  if (damage !== '' || reset !== undefined) return 'unusable';
  if (!joined || lineage === '') return 'gone';
  if (lineage !== plan.lineage) return 'unusable';
  if (supersededBy === '') return 'untouched';
  return isWithin(supersededBy, plan.newLineage) ? 'superseded' : 'unusable';
}

/** Its disk is certainly gone. */
export function isLost({ assessment }: RecoveryLook, name: string): boolean {
  return assessment.replicas.some((one) => one.name === name && one.state === 'Lost');
}

/** Whether a history is `top`, or came out of it. */
export function isWithin(lineage: string, top: string): boolean {
  return lineage === top || descendsFrom(lineage, top);
}

/** Whether any survivor has certainly gone over: its own disk says so, or somebody who met it. */
export function hasGoneOver(
  { inventory, group }: RecoveryLook,
  { newLineage }: RecoveryPlan,
  survivors: readonly Survivor[],
): boolean {
  return (
    inPhase(survivors, 'committed', 'closed', 'reopened').length > 0 ||
    (group !== undefined && isWithin(group.lineage, newLineage)) ||
    inventory.members.some(({ report }) => isWithin(report?.supersededBy ?? '', newLineage))
  );
}

export function inPhase(
  survivors: readonly Survivor[],
  ...phases: readonly SurvivorPhase[]
): readonly Survivor[] {
  return survivors.filter(({ phase }) => phases.includes(phase));
}

export function namesOf(members: readonly { readonly name: string }[]): string {
  return members.map(({ name }) => name).join(', ');
}
