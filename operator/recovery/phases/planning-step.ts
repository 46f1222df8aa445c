import type { RecoveryPlan } from '../../api/atomic-cluster-recovery.ts';
import { podName } from '../../resources/names.ts';
import { leftoverStep } from './lost-plan-step.ts';
import type { ProposedPlan, RecoveryLook, RecoveryStep } from '../recovery-observation.ts';
import { stepOf } from './step-of.ts';

const EXPIRES_AFTER_MS = 1_800_000;

/** Nobody has approved anything: what is seen is judged, and a plan is kept for a person to read. */
export function planningStep(look: RecoveryLook): RecoveryStep {
  const { spec, status } = look;
  if (spec.resolution === 'Abort' || spec.resolution === 'RollBack') {
    const message = 'given up by a person; nothing was changed';
    return stepOf(look, { state: 'Aborted', message, plan: status.plan });
  }
  // What another recovery has left halfway needs a person also where a member leads.
  const leftover = look.cluster?.deleting === true ? undefined : leftoverStep(look);
  return leftover ?? notNeededStep(look, status.plan) ?? assessedStep(look);
}

/** The group has come back, or goes away altogether. */
export function notNeededStep(
  look: RecoveryLook,
  plan: RecoveryPlan | undefined,
): RecoveryStep | undefined {
  const why = notNeeded(look);
  if (why === undefined) return undefined;
  return stepOf(look, { state: 'Aborted', message: `${why}; nothing was changed`, plan });
}

/** Why there is nothing to recover; undefined: there is, or may be. */
export function notNeeded({ cluster, group, inventory }: RecoveryLook): string | undefined {
  if (cluster?.deleting === true) return 'the cluster is being deleted';
  if (group === undefined) return undefined;
  const leader = group.leader === undefined ? 'a member' : podName(inventory.name, group.leader);
  return `not needed any more: ${leader} leads with a quorum`;
}

function assessedStep(look: RecoveryLook): RecoveryStep {
  const { status, cluster, assessment } = look;
  const { state = 'Detected' } = status;
  const { graceMs = 0, noLeaderForMs = 0 } = cluster ?? {};
  // An operator that starts anew counts from nothing: what it knew before stands.
  if (state === 'Detected' && noLeaderForMs < graceMs) {
    const message = `no leader for ${seconds(noLeaderForMs)}; after ${seconds(graceMs)} the disks are read`;
    return stepOf(look, { state, message, plan: undefined });
  }
  const { outcome } = assessment;
  if (outcome.type === 'planned') return plannedStep(look, outcome.plan);
  const { message } = outcome;
  const plan = undefined;
  if (outcome.type === 'notNeeded') return stepOf(look, { state: 'Inventory', message, plan });
  if (outcome.type === 'refused') {
    return stepOf(look, { state: 'Incomplete', message, plan, refused: 'Rejected' });
  }
  const ways =
    outcome.losslessAlternatives.length === 0
      ? ''
      : `; without any loss: ${outcome.losslessAlternatives.join('; ')}`;
  return stepOf(look, { state: 'Incomplete', message: `${message}${ways}`, plan });
}

function plannedStep(look: RecoveryLook, proposed: ProposedPlan): RecoveryStep {
  const { status, now, inventory } = look;
  const noted = status.plan;
  if (noted !== undefined && noted.hash !== proposed.hash) {
    const message = `the facts are no longer those of plan ${noted.hash}: a new plan is made of them`;
    return stepOf(look, { state: 'Stale', message, plan: undefined, soon: true });
  }
  const plan = { ...proposed, expiresAt: expiryOf(noted, now) };
  const { hash, expiresAt } = plan;
  const command = `kubectl atomic recover plan ${inventory.name} -n ${inventory.namespace}`;
  const message = `plan ${hash} waits for approval until ${expiresAt}; ${command} tells what it does and how to approve it${needs(look, plan)}`;
  return stepOf(look, { state: 'Planned', message, plan });
}

/** A plan that expired is made anew of the facts of now, and has the same hash as long as they are. */
function expiryOf(noted: RecoveryPlan | undefined, now: string): string {
  const holds = noted !== undefined && Date.parse(noted.expiresAt) > Date.parse(now);
  return holds ? noted.expiresAt : laterThan(now);
}

/** Until when a plan holds that is made, or confirmed, now; ISO 8601. */
export function laterThan(now: string): string {
  return `${new Date(Date.parse(now) + EXPIRES_AFTER_MS).toISOString().slice(0, 19)}Z`;
}

function needs({ spec }: RecoveryLook, plan: ProposedPlan): string {
  const missing = plan.needsAcceptMissing.filter((name) => !spec.acceptMissing.includes(name));
  const unfenced = plan.needsAcceptUnfenced.filter((name) => !spec.acceptUnfenced.includes(name));
  return [
    ...(missing.length > 0 ? [`; it needs acceptMissing: ${missing.join(', ')}`] : []),
    ...(unfenced.length > 0 ? [`; it needs acceptUnfenced: ${unfenced.join(', ')}`] : []),
  ].join('');
}

function seconds(durationMs: number): string {
  return `${String(Math.round(durationMs / 1_000))} s`;
}
