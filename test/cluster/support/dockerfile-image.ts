import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { nodeAddress } from '../../../scripts/local-kubernetes/addresses.ts';
import { run } from '../../../scripts/local-kubernetes/command.ts';
import { packBaseImage } from '../../../scripts/local-kubernetes/images.ts';
import { importImage } from '../../../scripts/local-kubernetes/node.ts';
import { kubectl } from './kubectl.ts';

type Buildah = (...args: readonly string[]) => Promise<string>;

/**
 * Builds deploy/Dockerfile with buildah, from the files in dist/image and on a base made from this
 * machine's Node, and loads the image into all nodes as `reference`. Resolves with the uncompressed
 * size of the layers that it adds. `root` is the folder that has both.
 */
export async function buildAndLoadImage(
  reference: string,
  root = '.',
): Promise<{ addedBytes: number }> {
  await run('scripts/install-packages.sh', ['buildah']);
  const folder = mkdtempSync(join(tmpdir(), 'atomicraft-dockerfile-'));
  // A private store leaves the user's images alone, and vfs works on every file system.
  const store = [`--root=${folder}/root`, `--runroot=${folder}/run`, '--storage-driver=vfs'];
  const buildah: Buildah = async (...args) => (await run('buildah', [...store, ...args])).trim();
  try {
    await packBaseImage(join(folder, 'base.tar'));
    const base = await buildah('pull', '--quiet', `oci-archive:${folder}/base.tar`);
    const flags = ['--isolation=chroot', `--build-arg=NODE_IMAGE=${base}`, `--tag=${reference}`];
    await buildah('build', `--file=${join(root, 'deploy/Dockerfile')}`, ...flags, root);
    const archive = join(folder, 'image.tar');
    await buildah('push', reference, `docker-archive:${archive}:${reference}`);
    const nodes = (await kubectl('get', 'nodes', '-o=name')).split('\n');
    await Promise.all(nodes.map((_, at) => importImage(nodeAddress(at + 1), archive)));
    return { addedBytes: (await sizeOf(reference, buildah)) - (await sizeOf(base, buildah)) };
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
}

/** Returns the total size of an image's layers. They are uncompressed in both images. */
async function sizeOf(image: string, buildah: Buildah): Promise<number> {
  const manifest = await buildah('inspect', '--type=image', '--format={{.Manifest}}', image);
  const { layers } = JSON.parse(manifest) as {
    readonly layers: readonly { readonly mediaType: string; readonly size: number }[];
  };
  if (layers.some(({ mediaType }) => !mediaType.endsWith('.tar'))) {
    throw new Error(`cannot measure ${image}, which has compressed layers: ${manifest}`);
  }
  return layers.reduce((sum, { size }) => sum + size, 0);
}
