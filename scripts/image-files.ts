// Defines the files that the image adds to its base. Paths are relative to the project's root.
import {
  chmodSync,
  cpSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { dirname, join } from 'node:path';
import { bundle, bundleStandalonePrograms } from './bundle-programs.ts';
import { NOTICES_FILE, thirdPartyNotices } from './third-party-notices.ts';

/**
 * deploy/Dockerfile copies two of its folders to `/`: `programs`, which belongs to root, and
 * `writable`, which belongs to the image's user.
 */
export const IMAGE_FILES_FOLDER = 'dist/image';

const ENTRY_POINT = 'deploy/entrypoint.mjs';
const ATOMIC_COMMAND = `#!/bin/sh\nexec node /app/${ENTRY_POINT} client "$@"\n`;

/** Replaces the contents of `IMAGE_FILES_FOLDER`. */
export async function buildImageFiles(): Promise<void> {
  rmSync(IMAGE_FILES_FOLDER, { recursive: true, force: true });
  await writeImageFiles(join(IMAGE_FILES_FOLDER, 'programs'));
  createDataFolder(join(IMAGE_FILES_FOLDER, 'writable'));
}

/**
 * Creates `/data` below `root`. Everyone may write to it, because a container can run as any user.
 * A new Docker volume inherits the owner and the mode, and a tmpfs inherits only the mode. There is
 * no sticky bit, which would keep a later user of a volume from replacing the files.
 */
export function createDataFolder(root: string): void {
  const data = join(root, 'data');
  mkdirSync(data, { recursive: true });
  chmodSync(root, 0o755);
  chmodSync(data, 0o777);
}

/** Writes the image's read-only files to the empty or missing folder `root`, which represents `/`. */
export async function writeImageFiles(root: string): Promise<void> {
  const app = join(root, 'app');
  const inputs = await bundleStandalonePrograms(join(app, 'dist'));
  writeFileSync(join(app, NOTICES_FILE), thirdPartyNotices(inputs));
  writeFileSync(join(app, 'package.json'), runtimeManifest());
  cpSync('LICENSE', join(app, 'LICENSE'));
  await bundle({ entryPoints: [ENTRY_POINT], outfile: join(app, ENTRY_POINT), format: 'esm' });
  const atomic = join(root, 'usr/bin/atomic');
  mkdirSync(dirname(atomic), { recursive: true });
  writeFileSync(atomic, ATOMIC_COMMAND);
  makeWorldReadable(root);
  chmodSync(atomic, 0o755);
}

/** Returns a package.json with the fields that Node and `--version` read. */
function runtimeManifest(): string {
  const manifest: unknown = JSON.parse(readFileSync('package.json', 'utf8'));
  return `${JSON.stringify(manifest, ['name', 'version', 'license', 'type'], 2)}\n`;
}

/** COPY preserves file modes, and the container may run under any UID, whatever the host's umask. */
function makeWorldReadable(root: string): void {
  for (const name of ['.', ...readdirSync(root, { recursive: true, encoding: 'utf8' })]) {
    const path = join(root, name);
    chmodSync(path, statSync(path).isDirectory() ? 0o755 : 0o644);
  }
}
