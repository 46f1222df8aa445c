import type { AtomicClusterSpec, AtomicClusterStatus } from '../api/atomic-cluster.ts';

/** A version of an image: a tag, a digest or both. If there is a digest, it selects the image. */
export type ImageVersion = {
  readonly tag?: string | undefined;
  readonly digest?: string | undefined;
};

/** An image reference, split into its parts. */
export type ImageName = ImageVersion & { readonly repository: string };

type ImageSpec = Pick<AtomicClusterSpec, 'image' | 'version'>;
type RecordedVersion = Pick<AtomicClusterStatus, 'version' | 'imageDigest'>;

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
export function desiredVersion(
  spec: ImageSpec,
  status: RecordedVersion,
  own: ImageVersion,
): ImageVersion {
  if (namesVersion(spec)) return { tag: spec.version, digest: spec.image.digest };
  if (status.version !== undefined || status.imageDigest !== undefined) {
    return { tag: status.version, digest: status.imageDigest };
  }
  // Another repository may hold another build of the operator's version.
  const usesTagOnly = spec.image.repository !== undefined && own.tag !== undefined;
  return { tag: own.tag, digest: usesTagOnly ? undefined : own.digest };
}

/** Returns the server image of a cluster. `own`, the operator's image, supplies the defaults. */
export function serverImage(spec: ImageSpec, status: RecordedVersion, own: ImageName): string {
  const repository = spec.image.repository ?? own.repository;
  return imageReference({ ...desiredVersion(spec, status, own), repository });
}
