import type { RecoveryPlan } from '../../api/atomic-cluster-recovery.ts';
import type { DiskReport } from '../inventory/inventory.ts';
import type { GroupSeen, RecoveryLook, RecoveryStep } from '../recovery-observation.ts';
import { callTo } from './reset-call.ts';
import { stepOf } from './step-of.ts';
import { inPhase, isWithin, namesOf, type Survivor } from '../plan/survivors.ts';

/** All survivors have gone over: the new group is looked at, and serves reads until it is reopened. */
export function verifyStep(
  look: RecoveryLook,
  plan: RecoveryPlan,
  survivors: readonly Survivor[],
): RecoveryStep {
  const { spec, status } = look;
  const doubt = doubtOf(look, plan, survivors);
  if (doubt !== undefined) {
    const state = status.state === 'ReadOnly' ? 'ReadOnly' : 'Verifying';
    return stepOf(look, { state, message: `${doubt}${tooLate(look)}`, plan });
  }
  const state = 'ReadOnly';
  const isAutomatic = spec.reopen === 'Automatic' && spec.resolution === 'None';
  const mayReopen = spec.resolution === 'Reopen' || isAutomatic;
  if (status.state !== state || !mayReopen) {
    const message = `reads are served by ${namesOf(survivors)} in history ${plan.newLineage}: resolution Reopen takes writes again, RollBack goes back${returnedText(look, plan)}${tooLate(look)}`;
    return stepOf(look, { state, message, plan, soon: mayReopen });
  }
  // Noted before the call: from here on there is no way back.
  const call = callTo('reopen', plan, survivors);
  return stepOf(look, { state: 'Reopened', message: 'writes are taken again', plan, call });
}

/** Whoever decides now must know that what the plan gave up is there again. */
function returnedText({ inventory }: RecoveryLook, plan: RecoveryPlan): string {
  const returned = inventory.members.filter(
    ({ name, report }) =>
      !plan.survivors.includes(name) &&
      report?.lineage === plan.lineage &&
      report.lastLog.index > 0 &&
      report.damage === '',
  );
  if (returned.length === 0) return '';
  return `; ${namesOf(returned)} came back with all they held, which RollBack keeps and Reopen gives up`;
}

export function tooLate({ spec }: RecoveryLook): string {
  return spec.resolution === 'Abort'
    ? '; too late for Abort, survivors have gone over: RollBack goes back'
    : '';
}

/** What is still to be seen before the new group may be called well. */
function doubtOf(
  { group, inventory }: RecoveryLook,
  plan: RecoveryPlan,
  survivors: readonly Survivor[],
): string | undefined {
  const leads = survivors.some(({ ordinal }) => ordinal === group?.leader);
  if (group?.lineage !== plan.newLineage || !leads) {
    return `waiting for a leader of history ${plan.newLineage}`;
  }
  const silent = survivors.filter(({ ordinal }) => !takesPart(group, ordinal));
  if (silent.length > 0) return `waiting for ${namesOf(silent)} to take part`;
  const { commitIndex } = group;
  const { index } = plan.lastLog;
  if (commitIndex < index) {
    return `waiting for index ${String(index)} to be committed, ${String(commitIndex)} is`;
  }
  return difference(group, inventory.members, survivors);
}

function takesPart({ voters }: GroupSeen, ordinal: number): boolean {
  return voters.some((voter) => voter.ordinal === ordinal && voter.participating);
}

/** Members that have applied the same must hold the same. A hash that nobody gives is not waited for. */
function difference(
  group: GroupSeen,
  members: RecoveryLook['inventory']['members'],
  survivors: readonly Survivor[],
): string | undefined {
  const known = survivors.flatMap(({ name, ordinal }) => {
    const voter = group.voters.find((one) => one.ordinal === ordinal);
    const report = members.find((one) => one.ordinal === ordinal)?.report;
    const stateHash = voter?.stateHash ?? report?.stateHash;
    return stateHash === undefined ? [] : [{ name, ...stateHash }];
  });
  const [first] = known;
  for (const other of known) {
    // Who began with a snapshot counts entries that changed nothing: the same content is enough.
    if (first === undefined || other.hash === first.hash) continue;
    if (other.index !== first.index) {
      return `waiting for ${first.name} and ${other.name} to have applied the same: they are at index ${String(first.index)} and ${String(other.index)}`;
    }
    return `${first.name} and ${other.name} hold different counters at index ${String(first.index)}: set resolution RollBack, and name one of them in survivors of a new recovery`;
  }
  return undefined;
}

/** Writes may have been taken: the only way is on. */
export function reopenedStep(
  look: RecoveryLook,
  plan: RecoveryPlan,
  survivors: readonly Survivor[],
): RecoveryStep {
  const { group, status } = look;
  const closed = inPhase(survivors, 'closed');
  if (closed.length > 0) {
    const message = `${namesOf(closed)} was closed while others may have taken writes, and cannot go on; a new recovery with approvedPlanHash ${plan.hash} and resolution RollBack brings history ${plan.lineage} back on it, without these writes`;
    return stepOf(look, { state: 'Failed', message, plan });
  }
  const isNew = group !== undefined && isWithin(group.lineage, plan.newLineage);
  // One that the new group has let go since does not count any more.
  const silent = inPhase(survivors, 'silent').filter(
    ({ ordinal }) => !isNew || group.voters.some((voter) => voter.ordinal === ordinal),
  );
  const isKnown = silent.length === 0 || inPhase(survivors, 'reopened').length > 0;
  const unopened = look.inventory.members.filter(({ report }) => isUnopened(plan, report));
  // Only noted, not seen: one that does not answer could be closed, and the others be going back.
  if (unopened.length > 0 && isKnown) {
    const message = `${namesOf(unopened)} must still take writes${noWayBack(look)}`;
    const call = callTo('reopen', plan, unopened);
    return stepOf(look, { state: 'Reopened', message, plan, call });
  }
  if (silent.length > 0) {
    const state = status.state === 'Rejoining' ? 'Rejoining' : 'Reopened';
    const message = `waiting for ${namesOf(silent)}, which may still have to be reopened${noWayBack(look)}`;
    return stepOf(look, { state, message, plan });
  }
  return rejoiningStep(look, plan);
}

/** Whoever has gone over must take writes, also if a status that was lost does not name it any more. */
function isUnopened({ hash }: RecoveryPlan, report: DiskReport | undefined): boolean {
  return report?.reset?.planHash === hash && report.reset.phase === 'COMMITTED';
}

function rejoiningStep(look: RecoveryLook, plan: RecoveryPlan): RecoveryStep {
  const { group } = look;
  const { replicas = 0 } = look.cluster ?? {};
  const voters = group?.voters ?? [];
  const present = voters.filter(({ participating }) => participating);
  const isWhole = voters.length === replicas && present.length === replicas;
  if (group !== undefined && isWhole && areReopened(look, plan)) {
    const message = `${String(replicas)} members take part in history ${plan.newLineage}${noWayBack(look)}`;
    return stepOf(look, { state: 'Completed', message, plan });
  }
  if (isLostAgain(look)) {
    const message = `writes were taken again in history ${plan.newLineage}, and then a majority was lost before the others had joined: a new recovery makes a new plan`;
    return stepOf(look, { state: 'Failed', message, plan });
  }
  const message = `${String(present.length)} of ${String(replicas)} members take part; the others join anew, one by one${noWayBack(look)}`;
  return stepOf(look, { state: 'Rejoining', message, plan });
}

/** Unfinished, it would stand in the way of a new one. */
function isLostAgain({ status, group, cluster }: RecoveryLook): boolean {
  if (status.state !== 'Rejoining' || group !== undefined || cluster === undefined) return false;
  return cluster.noLeaderForMs >= cluster.graceMs;
}

/** Every voter is seen on the new history, with nothing of the plan left on its disk. */
function areReopened({ group, inventory }: RecoveryLook, { newLineage }: RecoveryPlan): boolean {
  return (group?.voters ?? []).every(({ ordinal }) => {
    const report = inventory.members.find((one) => one.ordinal === ordinal)?.report;
    return (
      report !== undefined && report.reset === undefined && isWithin(report.lineage, newLineage)
    );
  });
}

function noWayBack({ spec }: RecoveryLook): string {
  return spec.resolution === 'RollBack' || spec.resolution === 'Abort'
    ? `; too late for ${spec.resolution}: writes may have been taken`
    : '';
}
