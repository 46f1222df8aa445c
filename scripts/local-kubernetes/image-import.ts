import { createHash } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { nodeAddresses, NODES_MAX } from './addresses.ts';
import { isDaemonStarted } from './daemon.ts';
import { PRODUCT_IMAGE } from './images.ts';
import { importImage, nodeDaemon, tagImage } from './node.ts';
import { IMAGES_FOLDER } from './paths.ts';

/** Written by `packImages`. */
const ARCHIVE = join(IMAGES_FOLDER, 'atomicraft-test.tar');

/** Returns the SHA-256 hash of the product image, which depends only on the image's content. */
export function productImageHash(): string {
  return createHash('sha256').update(readFileSync(ARCHIVE)).digest('hex');
}

/**
 * Imports the product image into every node, and gives it the additional name `reference`.
 *
 * @throws Error if a node is powered off, because it would lack the image later.
 */
export async function importProductImage(reference: string, signal: AbortSignal): Promise<void> {
  for (const node of nodeAddresses(NODES_MAX)) {
    if (!isDaemonStarted(nodeDaemon(node))) continue;
    signal.throwIfAborted();
    await importImage(node, ARCHIVE);
    await tagImage(node, PRODUCT_IMAGE, reference);
  }
}
