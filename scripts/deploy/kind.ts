import { join } from 'node:path';
import { run } from '../local-kubernetes/command.ts';
import type { BuilderName } from './builder.ts';
import { referenceText, type ImageReference } from './image-reference.ts';
import { temporaryFolder } from './temporary-folder.ts';

/** kind names the context of a cluster by adding this prefix. */
export const KIND_CONTEXT_PREFIX = 'kind-';

/** Has a host, so that the builders and the nodes do not expand the name differently. */
export const KIND_REPOSITORY = 'localhost/atomicraft';

/** Returns the name of the kind cluster of a context, if kind finds it on this machine. */
export async function findKindCluster(
  context: string,
  signal: AbortSignal,
): Promise<string | undefined> {
  if (!context.startsWith(KIND_CONTEXT_PREFIX)) return undefined;
  const name = context.slice(KIND_CONTEXT_PREFIX.length);
  const clusters = await run('kind', ['get', 'clusters'], { signal }).catch(() => '');
  return clusters.split('\n').includes(name) ? name : undefined;
}

/** Copies an image from the builder's store to all nodes of a kind cluster. */
export async function loadIntoKind(
  target: { readonly builder: BuilderName; readonly cluster: string },
  image: ImageReference,
  signal: AbortSignal,
): Promise<void> {
  const { builder, cluster } = target;
  const name = referenceText(image);
  if (builder === 'docker') {
    await run('kind', ['load', 'docker-image', name, `--name=${cluster}`], { signal });
    return;
  }
  using folder = temporaryFolder();
  const archive = join(folder.path, 'image.tar');
  await run(builder, ['push', name, `docker-archive:${archive}:${name}`], { signal });
  await run('kind', ['load', 'image-archive', archive, `--name=${cluster}`], { signal });
}
