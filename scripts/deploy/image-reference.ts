import { packageVersion } from '../../common/process/version.ts';

const HASH_DIGITS = 12;

/**
 * Names an image that is loaded into the nodes instead of pushed. Has a host, so that the builders
 * and the nodes do not expand the name differently.
 */
export const LOADED_REPOSITORY = 'localhost/atomicraft';

export type ImageReference = { readonly repository: string; readonly tag: string };

/**
 * Names an image after its SHA-256 hash. With a fixed tag, Kubernetes would not restart the operator
 * after a code change, and nodes would keep their cached image.
 */
export function contentReference(repository: string, hash: string): ImageReference {
  const digits = hash.replace('sha256:', '').slice(0, HASH_DIGITS);
  return { repository, tag: `${packageVersion()}-${digits}` };
}

export function referenceText({ repository, tag }: ImageReference): string {
  return `${repository}:${tag}`;
}
