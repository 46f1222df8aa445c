import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';

/** The project's root folder. */
export const root = dirname(dirname(dirname(fileURLToPath(import.meta.url))));

export const modules = join(root, 'node_modules');

/** Name of the npm package that contains the pinned Node binary for this platform. */
export const runtimePackage = `node-${process.platform}-${process.arch}`;

/** The pinned Node binary. It exists only on Linux. */
export const pinnedNode = join(modules, runtimePackage, 'bin', 'node');
