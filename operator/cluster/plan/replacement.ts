import { durationMs } from '../../api/duration.ts';
import type { Plan } from './action.ts';
import { absentFact, diskCorruptFact, diskLostFact } from '../../observation/evidence.ts';
import type { GroupView, Observed, VoterView } from '../../observation/observed.ts';
import { hasQuorumWithout, hasLostDisk, podOf } from '../../observation/membership.ts';
import { membershipAction } from './membership-action.ts';
import { gate, REQUEUE_SOON_MS } from './waiting.ts';

/**
 * How long a lost or corrupt disk must be observed, at least twice, before its voter is removed.
 */
export const CONFIRMATION_MS = 30_000;
const CONFIRMATION_OBSERVATIONS = 2;

/**
 * Plans the removal of a voter whose disk is lost or corrupt, because its votes and
 * acknowledgements can no longer be trusted. A quorum of healthy voters removes it, and it later
 * rejoins as a new member (scale.ts).
 */
export function planReplacement(observed: Observed): Plan | undefined {
  const { group, spec, fence, facts } = observed;
  if (group === undefined || fence === undefined) return undefined;
  for (const voter of group.voters) {
    const why = lossOf(observed, voter);
    if (why === undefined) continue;
    const held = facts.get(why.fact);
    const confirmed =
      (held?.heldMs ?? 0) >= why.afterMs && (held?.observations ?? 0) >= CONFIRMATION_OBSERVATIONS;
    return planRemoval(observed, group, { voter, why: why.text, confirmed, fence, policy: spec });
  }
  return undefined;
}

type Loss = { readonly fact: string; readonly afterMs: number; readonly text: string };

function lossOf(observed: Observed, voter: VoterView): Loss | undefined {
  const { ordinal } = voter;
  const pod = podOf(observed, ordinal);
  const name = `${observed.name}-${ordinal}`;
  if (hasLostDisk(voter, pod)) {
    const fact = diskLostFact(ordinal, pod?.report?.incarnation ?? '');
    return { fact, afterMs: CONFIRMATION_MS, text: `${name} has lost its disk` };
  }
  if (pod?.corruption !== undefined) {
    const fact = diskCorruptFact(ordinal, pod.corruption);
    return { fact, afterMs: CONFIRMATION_MS, text: `the disk of ${name} is corrupt` };
  }
  const fact = absentFact(ordinal);
  if (!observed.facts.has(fact)) return undefined;
  const afterMs = durationMs(observed.spec.memberLossGracePeriod);
  return { fact, afterMs, text: `the volume of ${name}, or its node, is gone` };
}

function planRemoval(
  { name }: Observed,
  group: GroupView,
  loss: {
    readonly voter: VoterView;
    readonly why: string;
    readonly confirmed: boolean;
    readonly fence: number;
    readonly policy: Observed['spec'];
  },
): Plan {
  const { voter, why, confirmed, fence, policy } = loss;
  if (policy.storage.onMemberDiskLoss === 'Manual') {
    const advice = 'onMemberDiskLoss is Manual: restore the disk, or set it to Replace';
    return gate('Replace', `${why}; ${advice}`);
  }
  if (!confirmed) return gate('Replace', `${why}: waiting to confirm that this persists`);
  if (!hasQuorumWithout(group, [voter.ordinal], group.voters.length)) {
    return gate('Replace', `${why}, and the other members have no quorum to remove it`);
  }
  const voters = group.voters.map(({ ordinal }) => ordinal).filter((o) => o !== voter.ordinal);
  return {
    action: membershipAction(group, voters, fence),
    operation: {
      type: 'Replace',
      message: `${why}: removing ${name}-${voter.ordinal} from the group`,
    },
    requeueAfterMs: REQUEUE_SOON_MS,
  };
}
