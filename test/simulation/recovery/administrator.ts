import type { RecoverySpec } from '../../../operator/api/atomic-cluster-recovery.ts';
import type { SimulationRandom } from '../random.ts';
import type { Recovery } from './recovery.ts';

/** Probability that the administrator acts during one reconciliation. */
const ACTS = 0.6;
const CHANGES_MIND = 0.04;
const ROLLS_BACK = 0.25;

/** Matches the operator's message about a plan that an earlier recovery left on the disks. */
const LEFT_BEHIND = /approvedPlanHash: ([0-9a-f]+)/;

const CANNOT_COMPLETE = 'cannot be completed';

/**
 * Returns the spec that an administrator sets after reading a recovery's status: approve the plan,
 * continue, roll back or occasionally abort. With `isCautious`, only follows the operator's advice.
 */
export function decideAsAdministrator(
  { spec, status }: Recovery,
  { random, isCautious }: { readonly random: SimulationRandom; readonly isCautious: boolean },
): RecoverySpec {
  if (!random.chance(ACTS)) return spec;
  const mayChange = spec.resolution === 'None' && !isCautious;
  if (mayChange && random.chance(CHANGES_MIND)) {
    return { ...spec, resolution: random.chance(0.5) ? 'Abort' : 'RollBack' };
  }
  return advance({ spec, status }, () => !isCautious && random.chance(ROLLS_BACK));
}

function advance(
  { spec, status }: Pick<Recovery, 'spec' | 'status'>,
  rollsBack: () => boolean,
): RecoverySpec {
  switch (status.state) {
    case 'Incomplete':
      return withoutMissing(spec, status);
    case 'Planned':
      return approved(spec, status);
    case 'Resetting':
    case 'Verifying':
      // If a plan cannot be completed, the operator's message recommends a rollback.
      return status.message?.includes('RollBack') ? { ...spec, resolution: 'RollBack' } : spec;
    case 'ReadOnly':
      // In this state the message offers both options, unless the plan cannot be completed.
      if (status.message?.includes(CANNOT_COMPLETE)) return { ...spec, resolution: 'RollBack' };
      return resolved(spec, rollsBack() ? 'RollBack' : 'Reopen');
    default:
      return spec;
  }
}

/** Sets the resolution, unless Reopen or RollBack was already chosen. */
function resolved(spec: RecoverySpec, resolution: 'RollBack' | 'Reopen'): RecoverySpec {
  return ['Reopen', 'RollBack'].includes(spec.resolution) ? spec : { ...spec, resolution };
}

/**
 * Rolls back a plan left by an earlier recovery, or else accepts the loss of the missing members.
 */
function withoutMissing(
  spec: RecoverySpec,
  { message = '', replicas = [] }: Recovery['status'],
): RecoverySpec {
  const [, hash] = LEFT_BEHIND.exec(message) ?? [];
  if (hash !== undefined) return { ...spec, approvedPlanHash: hash, resolution: 'RollBack' };
  const unread = replicas.filter((one) => one.state !== 'Read').map(({ name }) => name);
  return { ...spec, acceptMissing: unread };
}

function approved(spec: RecoverySpec, { plan }: Recovery['status']): RecoverySpec {
  if (plan === undefined || spec.approvedPlanHash !== '') return spec;
  const { hash, needsAcceptMissing, needsAcceptUnfenced } = plan;
  return {
    ...spec,
    approvedPlanHash: hash,
    acceptUnfenced: needsAcceptUnfenced,
    acceptMissing: [...spec.acceptMissing, ...needsAcceptMissing],
  };
}
