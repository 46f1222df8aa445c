import { annotationRejection, labelRejection } from '../api/pod-template/metadata.ts';
import type { ObjectMeta, OwnerReference } from '../controller/kubernetes-object.ts';
import { ANNOTATIONS, commonLabels, type ClusterName } from '../api/names.ts';

type StringMap = Readonly<Record<string, string>>;

/** Labels and annotations that a spec adds to an object. */
type CustomMetadata = {
  readonly labels?: StringMap | undefined;
  readonly annotations?: StringMap | undefined;
};

type Metadata = Pick<ObjectMeta, 'labels' | 'annotations'>;

/** Returns the metadata of an object that a cluster owns. By default it has the cluster's name. */
export function ownedMetadata(
  { namespace, name: cluster }: ClusterName,
  owner: OwnerReference,
  name = cluster,
): ObjectMeta {
  return { namespace, name, labels: commonLabels(cluster), ownerReferences: [owner] };
}

/** Returns the labels and annotations of a cluster's ServiceAccount. */
export function serviceAccountMetadata(cluster: string, custom: CustomMetadata = {}): Metadata {
  const { labels, annotations } = allowedOf(custom);
  return { labels: { ...labels, ...commonLabels(cluster) }, annotations };
}

/**
 * Returns the labels and annotations of a cluster's claims. One annotation records the custom keys,
 * so that the operator can tell an entry that left the spec from one that another tool added.
 */
function claimMetadata(cluster: string, custom: CustomMetadata): Metadata {
  const { labels, annotations } = allowedOf(custom);
  const keys = [...keysOf('labels', labels), ...keysOf('annotations', annotations)];
  return {
    labels: { ...labels, ...commonLabels(cluster) },
    ...(keys.length > 0 && {
      annotations: { ...annotations, [ANNOTATIONS.customKeys]: keys.sort().join(',') },
    }),
  };
}

/** Returns the labels and annotations with which a claim is created. */
export function newClaimMetadata(
  cluster: string,
  storage: CustomMetadata & { readonly storageClassName?: string | undefined },
): Metadata {
  const metadata = claimMetadata(cluster, storage);
  const { storageClassName } = storage;
  if (storageClassName === undefined) return metadata;
  const annotations = { ...metadata.annotations, [ANNOTATIONS.storageClass]: storageClassName };
  return { ...metadata, annotations };
}

/** Returns the annotations of a claim that holds the data of the cluster `clusterId`. */
export function ownClaimAnnotations(
  { namespace, uid }: { readonly namespace: string; readonly uid: string },
  clusterId: string,
): StringMap {
  return { [ANNOTATIONS.clusterId]: clusterId, [ANNOTATIONS.original]: `${namespace}/${uid}` };
}

/**
 * Returns the merge patch of `metadata` that gives a claim the custom labels and annotations, and
 * removes former ones. Returns undefined if the claim is up to date.
 */
export function claimMetadataPatch(
  cluster: string,
  custom: CustomMetadata,
  live: Metadata,
): Readonly<Record<string, Readonly<Record<string, string | null>>>> | undefined {
  const desired = claimMetadata(cluster, custom);
  const recorded = live.annotations?.[ANNOTATIONS.customKeys]?.split(',') ?? [];
  const changes = (['labels', 'annotations'] as const).flatMap((field) => {
    const former = Object.keys(live[field] ?? {}).filter(
      (key) => key === ANNOTATIONS.customKeys || recorded.includes(`${field}:${key}`),
    );
    const target = { ...Object.fromEntries(former.map((key) => [key, null])), ...desired[field] };
    const changed = Object.entries(target).filter(([key, value]) => live[field]?.[key] !== value);
    return changed.length === 0 ? [] : [[field, Object.fromEntries(changed)] as const];
  });
  return changes.length === 0 ? undefined : Object.fromEntries(changes);
}

/** Omits the entries that the operator rejects. The status reports them. */
function allowedOf({ labels, annotations }: CustomMetadata) {
  return {
    labels: allowed(labels, labelRejection),
    annotations: allowed(annotations, annotationRejection),
  };
}

function allowed(
  map: StringMap | undefined,
  rejection: (key: string, value: string) => string | undefined,
): StringMap {
  return Object.fromEntries(
    Object.entries(map ?? {}).filter(([key, value]) => rejection(key, value) === undefined),
  );
}

function keysOf(field: keyof CustomMetadata, map: StringMap): readonly string[] {
  return Object.keys(map).map((key) => `${field}:${key}`);
}
