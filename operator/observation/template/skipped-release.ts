// Releases after OLDEST_PEER_RELEASE do not run beside those before it. A cluster must either pass
// through that release, or skip it while hibernation has stopped all its members.
import { OLDEST_PEER_RELEASE } from '../../../common/model/oldest-release.ts';
import { podName } from '../../api/names.ts';
import { quorumOf } from '../../api/cluster/voters.ts';
import { imageName, recordedReference, type ImageName } from '../../resources/image.ts';
import { serverContainerOf, type ClusterObjects } from '../kubernetes-objects.ts';
import type { Observed, PodView } from '../observed.ts';

type Members = Pick<Observed, 'name' | 'pods'>;

const REQUIRED = OLDEST_PEER_RELEASE.version;
const REMEDY =
  `first set spec.version or spec.image to release ${REQUIRED}, through each release in between, ` +
  'and wait each time until all members run it. ' +
  'Or take a backup, and change the version while the cluster hibernates ' +
  '(docs/guides/upgrades.md#skip-releases)';
/** Other tags, such as dates and build numbers, say nothing about the release in an image. */
const RELEASE_TAG = /^v?0\.\d+\.\d+$/;

/**
 * Returns the cause and the remedy if `image` is known to skip a release, before any pod runs it.
 * `own` is the operator's image.
 */
export function releaseRejection(
  observed: Members,
  image: string,
  own: ImageName,
): string | undefined {
  const older = blockingMembers(observed);
  if (older === undefined) return undefined;
  // What a server reports outweighs the name of its image.
  const isHarmless = observed.pods.some(
    (pod) => pod.image === image && pod.report !== undefined && !isLater(pod.report.version),
  );
  if (isHarmless || !namesLaterRelease(imageName(image), own)) return undefined;
  return `spec.version: the image ${image} cannot run beside ${older}: ${REMEDY}`;
}

/**
 * Returns whether hibernation has stopped members of an earlier release, and they may wake with a later
 * one. An image that does not name its release counts as later, because it has no other way to them.
 */
export function skipsRelease(
  { statefulSet }: ClusterObjects,
  status: Observed['status'],
  images: { readonly desired: string; readonly own: ImageName },
): boolean {
  if (statefulSet?.spec?.replicas !== 0) return false;
  const present = serverContainerOf(statefulSet.spec.template.spec)?.image ?? '';
  const last = recordedReference(status) ?? present;
  if (!lastVersions(status, last).some(isEarlier)) return false;
  const desired = imageName(images.desired);
  const mayBeLater =
    images.desired !== last &&
    (releaseOf(desired) === undefined || namesLaterRelease(desired, images.own));
  // The spec may have gone back after the template was applied, which must then be undone too.
  return mayBeLater || namesLaterRelease(imageName(present), images.own);
}

/** Returns the cause and the remedy if the server in `pod` reports that it has skipped a release. */
export function skippedRelease(observed: Members, pod: PodView): string | undefined {
  const older = isLater(pod.report?.version ?? '') ? blockingMembers(observed) : undefined;
  const name = podName(observed.name, pod.ordinal);
  return older && `pod ${name}: its release cannot run beside ${older}: ${REMEDY}`;
}

/** Returns the cause and the remedy if the cluster has members of an earlier release. */
export function unsupportedRelease(observed: Members): string | undefined {
  const older = earlierMembers(observed);
  return older && `this operator does not support the release of ${older}: ${REMEDY}`;
}

/** Once a majority runs a later release, updating the other members is what heals the group. */
function blockingMembers(observed: Members): string | undefined {
  const reports = observed.pods.flatMap(({ report }) => (report?.joined ? [report] : []));
  const voters = Math.max(0, ...reports.map((report) => report.voters.length));
  const later = reports.filter(({ version }) => isLater(version));
  return later.length >= quorumOf(voters) ? undefined : earlierMembers(observed);
}

/** Lists the members of an earlier release with their versions; undefined if there are none. */
function earlierMembers({ name, pods }: Members): string | undefined {
  const members = pods.flatMap(({ ordinal, report, deleting }) =>
    !deleting && report?.joined && isEarlier(report.version)
      ? [`${podName(name, ordinal)} (${report.version})`]
      : [],
  );
  return members.length === 0 ? undefined : members.join(', ');
}

function namesLaterRelease({ repository, tag = '', digest }: ImageName, own: ImageName): boolean {
  if (digest !== undefined) return digest === own.digest;
  const isOwn = repository === own.repository && tag === own.tag;
  return isOwn || (RELEASE_TAG.test(tag) && isLater(tag));
}

/** The status keeps what the members have reported before they stopped, which outweighs their image. */
function lastVersions({ members = [] }: Observed['status'], image: string): readonly string[] {
  const reported = members.flatMap(({ version }) => version ?? []);
  return reported.length > 0 ? reported : [releaseOf(imageName(image)) ?? ''];
}

function releaseOf({ tag = '', digest }: ImageName): string | undefined {
  return digest === undefined && RELEASE_TAG.test(tag) ? tag : undefined;
}

function isEarlier(version: string): boolean {
  return compareWithRequired(version) < 0;
}

function isLater(version: string): boolean {
  return compareWithRequired(version) > 0;
}

/** Ignores the patch number. Text that is not a version is neither earlier nor later. */
function compareWithRequired(version: string): number {
  const [minor, required = ''] = [version, REQUIRED].map(
    (text) => /^v?(\d+\.\d+)\.\d/.exec(text)?.[1],
  );
  return minor?.localeCompare(required, 'en', { numeric: true }) ?? 0;
}
