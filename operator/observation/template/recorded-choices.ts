// What the operator has chosen for a cluster is in the running template, the status and the claims'
// annotations. The claims outlast the others, so an adoption continues with the same choices.
import type { AtomicClusterSpec } from '../../api/cluster/cluster-spec.ts';
import type { AtomicClusterStatus } from '../../api/cluster/cluster-status.ts';
import { ANNOTATIONS, REVISION_LABEL } from '../../api/names.ts';
import { imageName, namesVersion, recordedReference } from '../../resources/image.ts';
import { DEFAULT_MEMORY } from '../../resources/stateful-set.ts';
import {
  isReady,
  serverContainerOf,
  type ClusterObjects,
  type PodSpec,
} from '../kubernetes-objects.ts';

const IMAGE_REFERENCE = /^[\w.:/@-]{1,512}$/;

/** Returns the cluster's status, with the choices that it has lost taken from the other records. */
export function withRecordedChoices(objects: ClusterObjects): AtomicClusterStatus {
  return {
    ...objects.cluster.status,
    ...adoptedImage(objects),
    defaultMemory: keepsDefaultMemory(objects) ? DEFAULT_MEMORY.memory : undefined,
  };
}

/** Returns the annotations that record the choices on a member's claim. Null removes one. */
export function choiceAnnotations(
  status: AtomicClusterStatus,
): Readonly<Record<string, string | null>> {
  const image = hasVersion(status) ? recordedReference(status) : undefined;
  return {
    ...(image !== undefined && { [ANNOTATIONS.image]: image }),
    ...(status.tlsMode !== undefined && { [ANNOTATIONS.tlsMode]: status.tlsMode }),
    [ANNOTATIONS.defaultMemory]: status.defaultMemory ?? null,
  };
}

/** Returns the cause and the remedy if only the claims know the image, and they disagree. */
export function imageDisagreement(
  objects: ClusterObjects,
  spec: AtomicClusterSpec,
): string | undefined {
  if (namesVersion(spec) || hasVersion(withRecordedChoices(objects))) return undefined;
  const images = imagesOfClaims(objects);
  if (images.length < 2) return undefined;
  return `spec.version: the volumes record different images (${images.join(', ')}): set it to the newest of them`;
}

function hasVersion({ version, imageDigest }: AtomicClusterStatus): boolean {
  return (version ?? imageDigest) !== undefined;
}

/** The operator's own image could be an upgrade that cannot be undone. */
function adoptedImage(objects: ClusterObjects): AtomicClusterStatus {
  const { cluster, statefulSet, pods, claims } = objects;
  if (hasVersion(cluster.status ?? {})) return {};
  const ofClaims = imagesOfClaims(objects);
  const running = serverContainerOf(workingPodSpec(statefulSet, pods))?.image;
  const image = running ?? (ofClaims.length === 1 ? ofClaims[0] : undefined);
  // The image of a cluster that has never started may be mistyped.
  const hasRun = claims.some(
    ({ metadata }) => metadata.annotations?.[ANNOTATIONS.clusterId] !== undefined,
  );
  if (image === undefined || !hasRun) return {};
  const { repository, tag, digest } = imageName(image);
  return { imageRepository: repository, version: tag, imageDigest: digest };
}

function keepsDefaultMemory(objects: ClusterObjects): boolean {
  const { cluster, statefulSet, pods } = objects;
  if (statefulSet !== undefined || pods.length > 0) {
    return [statefulSet?.spec?.template, ...pods].some(
      (one) => one?.metadata?.annotations?.[ANNOTATIONS.defaultMemory] !== undefined,
    );
  }
  if (cluster.status?.defaultMemory !== undefined) return true;
  // If one claim has run without the limit, the data may have outgrown it.
  const records = claimRecords(objects, ANNOTATIONS.defaultMemory);
  return records.length > 0 && !records.includes(undefined);
}

function imagesOfClaims(objects: ClusterObjects): readonly string[] {
  const images = claimRecords(objects, ANNOTATIONS.image).flatMap((one) => one ?? []);
  return [...new Set(images.filter((one) => IMAGE_REFERENCE.test(one)))].sort();
}

/** Ignores quarantined claims, which are out of date, and those that the cluster has not adopted. */
function claimRecords(
  { cluster: { metadata, status }, claims }: ClusterObjects,
  annotation: string,
): readonly (string | undefined)[] {
  const own = metadata.annotations?.[ANNOTATIONS.adoptClusterId] ?? status?.clusterID;
  return claims
    .map((claim) => claim.metadata.annotations ?? {})
    .filter((one) => own !== undefined && one[ANNOTATIONS.clusterId] === own)
    .filter((one) => one[ANNOTATIONS.quarantinedAt] === undefined)
    .map((one) => one[annotation]);
}

/** The StatefulSet's template may be that of an update which has not worked on any pod. */
export function workingPodSpec(
  statefulSet: ClusterObjects['statefulSet'],
  pods: ClusterObjects['pods'],
): PodSpec | undefined {
  const revision = statefulSet?.status?.updateRevision;
  const ready = pods.filter(isReady);
  const isUnproven =
    revision !== undefined &&
    ready.every(({ metadata }) => metadata.labels?.[REVISION_LABEL] !== revision);
  return (
    (isUnproven ? ready[0]?.spec : undefined) ?? statefulSet?.spec?.template.spec ?? pods[0]?.spec
  );
}
