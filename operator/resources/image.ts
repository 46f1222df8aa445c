import type { AtomicClusterSpec, AtomicClusterStatus } from '../api/atomic-cluster.ts';

/** An image reference, split into repository and tag. */
export type ImageName = { readonly repository: string; readonly tag: string };

/** Splits an image reference at its last colon. Text without a colon is treated as a tag. */
export function imageName(text: string): ImageName {
  const colon = text.lastIndexOf(':');
  return { repository: text.slice(0, Math.max(0, colon)), tag: text.slice(colon + 1) };
}

/** Returns the server image of a cluster. `own`, the operator's image, supplies the defaults. */
export function serverImage(
  { image, version }: Pick<AtomicClusterSpec, 'image' | 'version'>,
  status: Pick<AtomicClusterStatus, 'version'>,
  own: ImageName,
): string {
  return `${image.repository ?? own.repository}:${version ?? status.version ?? own.tag}`;
}
