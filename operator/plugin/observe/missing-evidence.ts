import type { Observed, PodView } from '../../observation/observed.ts';
import { hasLostDisk, podOf, voterOf } from '../../observation/group/membership.ts';
import { CONFIRMATION_MS } from '../../cluster/plan/replacement.ts';
import { podName } from '../../api/names.ts';
import { podError } from './pod-error.ts';
import { durationText } from '../render/text.ts';

/** Lists what the operator must observe before it continues. */
export function missingEvidence(observed: Observed): readonly string[] {
  return [...facts(observed), ...members(observed), ...revisions(observed)];
}

/** Describes the facts that must hold for some time before the operator acts on them. */
function facts({ facts: seen, spec, name }: Observed): readonly string[] {
  return [...seen.keys()].flatMap((fact) => {
    const [kind = '', ordinal = ''] = fact.split(':');
    const pod = `${name}-${ordinal}`;
    const wait = (setting: string): string => `continuously for ${setting}`;
    switch (kind) {
      case 'diskLost':
        return `${pod} to report a different disk, ${wait(durationText(CONFIRMATION_MS))}`;
      case 'absent':
      case 'claimLost':
        return (
          `the node with the volume of ${pod} to be gone, ` +
          wait(`memberLossGracePeriod ${spec.memberLossGracePeriod}`)
        );
      case 'canary':
        return (
          'a pod with the new template to participate within canaryDeadline ' +
          spec.updateStrategy.canaryDeadline
        );
      case 'noLeader':
        return (
          'a leader; the quorum counts as lost after quorumLossGracePeriod ' +
          `${spec.disasterRecovery.quorumLossGracePeriod} without one`
        );
      default:
        return [];
    }
  });
}

/** Describes the current and desired members that are not participating. */
function members(observed: Observed): readonly string[] {
  const { spec, group, status, name } = observed;
  if (spec.hibernate) return [];
  const recorded = (status.members ?? []).filter(({ votes }) => votes).map((one) => one.name);
  const voters = group?.voters.map(({ ordinal }) => podName(name, ordinal)) ?? recorded;
  const desired = Array.from({ length: spec.replicas }, (_, ordinal) => podName(name, ordinal));
  return [...new Set([...voters, ...desired])].flatMap((pod) => {
    const why = absenceReason(observed, Number(pod.slice(name.length + 1)));
    return why === undefined ? [] : `${pod} to participate: ${why}`;
  });
}

/**
 * Returns why a member is not participating. Returns undefined if it is, or if only the lack of a
 * leader prevents it.
 */
function absenceReason(observed: Observed, ordinal: number): string | undefined {
  const voter = voterOf(observed, ordinal);
  if (voter?.participating === true) return undefined;
  const pod = podOf(observed, ordinal);
  const unreachable = unreachableReason(pod);
  if (unreachable !== undefined) return unreachable;
  if (observed.group === undefined) return undefined;
  if (voter === undefined) return 'it is not a voter yet';
  if (hasLostDisk(voter, pod)) return 'its disk has been replaced';
  return 'it has not responded to the leader recently, or it is far behind';
}

function unreachableReason(pod: PodView | undefined): string | undefined {
  const isUnreachable = pod?.report === undefined;
  return podError(pod) ?? (isUnreachable ? 'its server is not responding' : undefined);
}

function revisions({ statefulSet, pods, name }: Observed): readonly string[] {
  const revision = statefulSet?.updateRevision;
  if (revision === undefined) return [];
  const outdated = pods.filter((pod) => pod.revision !== revision);
  return outdated.map(({ ordinal }) => `${podName(name, ordinal)} to run the latest template`);
}
