import type { AtomicClusterSpec } from '../api/cluster/cluster-spec.ts';
import type { AtomicClusterStatus } from '../api/cluster/cluster-status.ts';

/** A version of an image: a tag, a digest or both. If there is a digest, it selects the image. */
type ImageVersion = {
  readonly tag?: string | undefined;
  readonly digest?: string | undefined;
};

/** An image reference, split into its parts. */
export type ImageName = ImageVersion & { readonly repository: string };

type ImageSpec = Pick<AtomicClusterSpec, 'image' | 'version'>;

/** The image reference that a cluster keeps where its spec names none. */
export type RecordedImage = Pick<
  AtomicClusterStatus,
  'imageRepository' | 'version' | 'imageDigest'
>;

/** Splits `repository[:tag][@digest]`. It does not validate the parts. */
export function imageName(text: string): ImageName {
  const [name = '', digest] = text.split('@');
  // A colon that is followed by a slash belongs to the registry's port.
  const [, repository = name, tag] = /^(.*):([^/]+)$/.exec(name) ?? [];
  return { repository, tag, digest };
}

/** Returns `repository[:tag][@digest]`. */
export function imageReference({ repository, tag, digest }: ImageName): string {
  const tagged = tag === undefined ? repository : `${repository}:${tag}`;
  return digest === undefined ? tagged : `${tagged}@${digest}`;
}

/** Returns whether the spec chooses the version instead of leaving it to the operator. */
export function namesVersion({ version, image }: ImageSpec): boolean {
  return version !== undefined || image.digest !== undefined;
}

/**
 * Returns the version that a cluster should run: that of its spec, otherwise the one in its status,
 * otherwise that of `own`, the operator's image. The tag and the digest always come from the same
 * source, so that the digest of an upgraded operator never replaces a cluster's recorded version.
 */
function desiredVersion(spec: ImageSpec, status: RecordedImage, own: ImageVersion): ImageVersion {
  if (namesVersion(spec)) return { tag: spec.version, digest: spec.image.digest };
  if (status.version !== undefined || status.imageDigest !== undefined) {
    return { tag: status.version, digest: status.imageDigest };
  }
  // Another repository may hold another build of the operator's version.
  const usesTagOnly = spec.image.repository !== undefined && own.tag !== undefined;
  return { tag: own.tag, digest: usesTagOnly ? undefined : own.digest };
}

/**
 * Returns the repository of the spec, otherwise the recorded one, because the operator's may lack the
 * cluster's version. A cluster moves to the operator's repository when it is updated to the
 * operator's version, which the recorded one may lack.
 */
function desiredRepository(spec: ImageSpec, status: RecordedImage, own: ImageName): string {
  if (spec.image.repository !== undefined) return spec.image.repository;
  const { tag, digest } = desiredVersion(spec, status, own);
  const isUpdateToOwn =
    digest === undefined
      ? tag === own.tag && tag !== status.version
      : digest === own.digest && digest !== status.imageDigest;
  return isUpdateToOwn ? own.repository : (status.imageRepository ?? own.repository);
}

/** Returns the server image of a cluster. `own`, the operator's image, supplies the defaults. */
export function serverImage(spec: ImageSpec, status: RecordedImage, own: ImageName): string {
  const repository = desiredRepository(spec, status, own);
  return imageReference({ ...desiredVersion(spec, status, own), repository });
}

/** Returns the image that the status records, or undefined if it records none. */
export function recordedReference(status: RecordedImage): string | undefined {
  const { imageRepository: repository, version: tag, imageDigest: digest } = status;
  return repository === undefined ? undefined : imageReference({ repository, tag, digest });
}

/**
 * Returns the image to record in the status; an undefined field is removed from it. What the spec
 * chooses is recorded only once it is rolled out, so that removing a mistyped value corrects it.
 * Without `own`, the record stays as it is.
 */
export function recordedImage(
  { spec, status }: { readonly spec: ImageSpec; readonly status: RecordedImage },
  own: ImageName | undefined,
  isRolledOut: boolean,
): Required<RecordedImage> {
  const { imageRepository: recorded, version, imageDigest } = status;
  if (own === undefined) return { imageRepository: recorded, version, imageDigest };
  const { tag, digest } =
    isRolledOut || !namesVersion(spec)
      ? desiredVersion(spec, status, own)
      : { tag: version, digest: imageDigest };
  const initial = spec.image.repository === undefined ? own.repository : undefined;
  const imageRepository = isRolledOut
    ? desiredRepository(spec, status, own)
    : (recorded ?? initial);
  return { imageRepository, version: tag, imageDigest: digest };
}
