// Checks the members' claims and disks.
import { quantityBytes } from '../../api/fields/quantity.ts';
import { claimName, podName } from '../../api/names.ts';
import { SPARE_VOTERS_MIN } from '../../observation/group/membership.ts';
import { isMajorityReady } from '../../observation/group/reachability.ts';
import type { ClaimView, Observed } from '../../observation/observed.ts';
import {
  claimsOfOtherClass,
  desiredSize,
  undersizedClaims,
} from '../../observation/pods/claim-state.ts';
import { claimsAtRisk, deletedVoterClaims } from '../../observation/pods/deleted-claims.ts';
import { explained, finding, type Finding } from './finding.ts';

/** What an administrator can do about storage settings that Kubernetes cannot satisfy. */
const STORAGE_REMEDY =
  'correct spec.storage.size or spec.storage.storageClassName, or fix the storage class or quota';

export const NO_DEFAULT_CLASS =
  'Kubernetes has no default storage class: set spec.storage.storageClassName to a class ' +
  'that kubectl get storageclass lists';

/** Kubernetes gives its default class to a claim without one, even if the default is set later. */
export function lacksClass({ spec }: Observed, { blank, storageClass }: ClaimView): boolean {
  return blank === true && storageClass === '' && spec.storage.storageClassName === undefined;
}

/** Returns what an administrator can do about a claim that gets no volume. */
export function claimRemedy(observed: Observed, claim: ClaimView): string {
  return lacksClass(observed, claim) ? NO_DEFAULT_CLASS : STORAGE_REMEDY;
}

/** Returns what an administrator can do about a volume that does not grow. */
export function expansionRemedy(observed: Observed): string {
  return desiredSize(observed) === observed.spec.storage.size
    ? STORAGE_REMEDY
    : 'the data may need the size in status.volumeSize, so fix the storage class or quota';
}

export function fullDisks(observed: Observed): readonly Finding[] {
  return observed.pods
    .filter(({ diskFull }) => diskFull)
    .map(({ ordinal }) => {
      const subject = podName(observed.name, ordinal);
      const remedy = `increase spec.storage.size to more than ${desiredSize(observed)}; the storage class must allow volume expansion`;
      return finding('DiskFull', `no disk space is left on ${subject}`, { subject, remedy });
    });
}

/** Finds the voters' claims that are being deleted. An administrator replaces their members. */
export function deletedClaims(observed: Observed): readonly Finding[] {
  const deleted = deletedVoterClaims(observed);
  if (deleted.length === 0) return [];
  const { group, spec, deleting } = observed;
  const isSafe = claimsAtRisk(observed).length === 0;
  const cause = `Kubernetes is deleting ${names(observed, deleted)}, and destroys each volume as soon as its pod stops`;
  const postponed = isSafe ? '' : 'The operator postpones hibernation, updates and scaling down. ';
  const grow =
    spec.replicas < SPARE_VOTERS_MIN ? `, and set spec.replicas to ${SPARE_VOTERS_MIN}` : '';
  const advice =
    group === undefined
      ? outageAdvice(observed)
      : `${postponed}Take a backup${grow}. Then replace these members one at a time, which keeps the ` +
        'data: when all members participate, delete one of their pods, and wait until it has rejoined';
  const isEarly = deleting || (isSafe && spec.hibernate);
  return [
    explained(isSafe ? 'ClaimDeleted' : 'LastCopyDeleted', `${cause}. ${advice}`, { isEarly }),
  ];
}

/** Without a leader, no backup can be taken and no member can rejoin. */
function outageAdvice(observed: Observed): string {
  const { name, namespace } = observed;
  const pods = claimsAtRisk(observed).map(({ ordinal }) => podName(name, ordinal));
  const holders = pods.length === 0 ? 'the remaining members' : pods.join(', ');
  const keep = `Delete no pod and drain no node, because ${holders} may hold the last copy of the data`;
  if (isMajorityReady(observed)) return `${keep}. Wait until the operator finds a leader`;
  return (
    `The cluster is down: it has no leader. ${keep}. Copy the data out of the running pods ` +
    '(docs/runbooks/alerts.md#atomicclaimterminating). If no majority returns, run kubectl atomic ' +
    `recover plan ${name} -n ${namespace}`
  );
}

/** Finds the volumes that are missing, or differ from the spec. */
export function volumes(observed: Observed): readonly Finding[] {
  const { claims, spec } = observed;
  const lost = claims.filter((claim) => claim.lost && claim.quarantinedAt === undefined);
  const used = claims.filter(({ ordinal }) => ordinal < spec.replicas);
  const { size } = spec.storage;
  const bytes = quantityBytes(size);
  const larger = used.filter(({ requestedBytes = 0 }) => requestedBytes > bytes);
  const unbound = used.filter((claim) => !claim.bound && !claim.lost);
  const about = (some: readonly ClaimView[], find: (listed: string) => Finding): Finding[] =>
    some.length === 0 ? [] : [find(names(observed, some))];
  return [
    ...about(lost, (listed) =>
      finding('VolumeLost', `the volume of ${listed}, or its node, is gone`),
    ),
    ...about(unbound, (listed) => pending(observed, unbound, listed)),
    ...about(claimsOfOtherClass(observed), (listed) =>
      finding('VolumeOutdated', `${listed} have another storage class`, { subject: 'class' }),
    ),
    ...about(
      undersizedClaims(observed),
      (listed) =>
        rejectedExpansion(observed) ??
        finding('VolumeOutdated', `${listed} are smaller than ${desiredSize(observed)}`, {
          subject: 'size',
        }),
    ),
    ...about(larger, (listed) =>
      finding(
        'VolumeOversized',
        `${listed} stay larger than ${size}, because a volume cannot shrink, and a new one gets the size of the others`,
      ),
    ),
  ];
}

function pending(observed: Observed, claims: readonly ClaimView[], listed: string): Finding {
  if (claims.some((claim) => lacksClass(observed, claim))) {
    return finding('VolumePending', `no volume is bound to ${listed}`, {
      remedy: NO_DEFAULT_CLASS,
    });
  }
  const { storageClassName } = observed.spec.storage;
  const storageClass = storageClassName === undefined ? '(default)' : `"${storageClassName}"`;
  return finding(
    'VolumePending',
    `no volume of storage class ${storageClass} is bound to ${listed}`,
  );
}

export function rejectedExpansion(observed: Observed): Finding | undefined {
  const { expansionRejection } = observed;
  if (expansionRejection === undefined) return undefined;
  const cause = `cannot expand the volumes to ${desiredSize(observed)}: ${expansionRejection}`;
  return finding('ExpansionRejected', cause, { remedy: expansionRemedy(observed) });
}

function names({ name }: Observed, claims: readonly ClaimView[]): string {
  return claims.map(({ ordinal }) => claimName(name, ordinal)).join(', ');
}
