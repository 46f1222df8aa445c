import { conditionOf } from '../../api/conditions/condition.ts';
import { durationMs } from '../../api/fields/duration.ts';
import type { Plan } from './action.ts';
import { absentFact, diskCorruptFact, diskLostFact } from '../../observation/evidence.ts';
import type { GroupView, Observed, VoterView } from '../../observation/observed.ts';
import { hasQuorumWithout, hasLostDisk, podOf } from '../../observation/group/membership.ts';
import { hasIntactQuorum, isInConflict } from '../../observation/group/problems.ts';
import { membershipAction } from './membership-action.ts';
import { gate, act } from './waiting.ts';
import { finding } from '../diagnose/finding.ts';

/**
 * How long a lost or corrupt disk must be observed, at least twice, before its voter is removed.
 */
export const CONFIRMATION_MS = 30_000;
const CONFIRMATION_OBSERVATIONS = 2;

const MANUAL = 'the member is not replaced, because spec.storage.onMemberDiskLoss is Manual';

/**
 * Plans the removal of a voter whose disk is lost or corrupt, because its votes and
 * acknowledgements can no longer be trusted. A quorum of healthy voters removes it, and it later
 * rejoins as a new member (scale.ts).
 */
export function planReplacement(observed: Observed): Plan | undefined {
  const { group, spec, fence } = observed;
  if (group === undefined || fence === undefined) return undefined;
  for (const voter of group.voters) {
    if (isInConflict(podOf(observed, voter.ordinal))) {
      // This step is reached only after an administrator's decision (planHistoryConflict).
      const why = `the history of ${observed.name}-${voter.ordinal} was given up`;
      return planRemoval(observed, group, { voter, why, fence });
    }
    const loss = lossOf(observed, voter);
    if (loss === undefined) continue;
    const why = loss.text;
    if (spec.storage.onMemberDiskLoss === 'Manual') return planManual(observed, loss);
    if (!isConfirmed(observed, loss)) {
      return gate('Replace', `${why}: waiting to confirm that this persists`);
    }
    return planRemoval(observed, group, { voter, why, fence });
  }
  return undefined;
}

function planManual(observed: Observed, loss: Loss): Plan {
  const message = `${loss.text}; ${MANUAL}`;
  // A restarted operator has forgotten that it confirmed the loss.
  const isReported = conditionOf(observed.status, 'Stalled')?.reason === 'ActionRequired';
  const isEarly = !isReported && !isConfirmed(observed, loss);
  return { ...gate('Replace', message), blockedBy: finding('DiskLost', message, { isEarly }) };
}

function isConfirmed({ facts }: Observed, { fact, afterMs }: Loss): boolean {
  const { heldMs = 0, observations = 0 } = facts.get(fact) ?? {};
  return heldMs >= afterMs && observations >= CONFIRMATION_OBSERVATIONS;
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
  observed: Observed,
  group: GroupView,
  loss: { readonly voter: VoterView; readonly why: string; readonly fence: number },
): Plan {
  const { name } = observed;
  const { voter, why, fence } = loss;
  if (!hasQuorumWithout(observed, [voter.ordinal], group.voters.length)) {
    return gate('Replace', `${why}, and the other members have no quorum to remove it`);
  }
  if (!hasIntactQuorum(observed, group)) {
    return gate('Replace', `${why}: waiting until a quorum of the others has intact data`);
  }
  const voters = group.voters.map(({ ordinal }) => ordinal).filter((o) => o !== voter.ordinal);
  const message = `${why}: removing ${name}-${voter.ordinal} from the group`;
  return act('Replace', message, membershipAction(group, voters, fence));
}
