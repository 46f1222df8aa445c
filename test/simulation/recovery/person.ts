import type { RecoverySpec } from '../../../operator/api/atomic-cluster-recovery.ts';
import type { SimulationRandom } from '../random.ts';
import type { Recovery } from './recovery.ts';

/** How likely a person does something within one pass of the operator. */
const ACTS = 0.6;
const CHANGES_MIND = 0.04;
const ROLLS_BACK = 0.25;

/** A plan that another recovery left on the disks, by the words of the operator. */
const LEFT_BEHIND = /approvedPlanHash ([0-9a-f]+)/;

const HOPELESS = 'cannot be completed';

/**
 * What a person who reads the status of a recovery asks for next: to approve its plan, to go on or to
 * go back, now and then to give up. `isCautious`: only ever what the operator advises.
 */
export function decideAsPerson(
  { spec, status }: Recovery,
  { random, isCautious }: { readonly random: SimulationRandom; readonly isCautious: boolean },
): RecoverySpec {
  if (!random.chance(ACTS)) return spec;
  const mayChange = spec.resolution === 'None' && !isCautious;
  if (mayChange && random.chance(CHANGES_MIND)) {
    return { ...spec, resolution: random.chance(0.5) ? 'Abort' : 'RollBack' };
  }
  return goOn({ spec, status }, () => !isCautious && random.chance(ROLLS_BACK));
}

function goOn(
  { spec, status }: Pick<Recovery, 'spec' | 'status'>,
  goesBack: () => boolean,
): RecoverySpec {
  switch (status.state) {
    case 'Incomplete':
      return withoutMissing(spec, status);
    case 'Planned':
      return approved(spec, status);
    case 'Resetting':
    case 'Verifying':
      // The operator says when a plan cannot be completed, and what brings the old history back.
      return status.message?.includes('RollBack') ? { ...spec, resolution: 'RollBack' } : spec;
    case 'ReadOnly':
      // Here it names both ways, unless one of them has become impossible.
      if (status.message?.includes(HOPELESS)) return { ...spec, resolution: 'RollBack' };
      return resolved(spec, goesBack() ? 'RollBack' : 'Reopen');
    default:
      return spec;
  }
}

/** Whoever has decided stays with it. */
function resolved(spec: RecoverySpec, resolution: 'RollBack' | 'Reopen'): RecoverySpec {
  return ['Reopen', 'RollBack'].includes(spec.resolution) ? spec : { ...spec, resolution };
}

/** What another recovery has left is taken back; what only missing members hold is given up. */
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
