import { existsSync } from 'node:fs';
import { resolve } from 'node:path';
import { pinnedNode } from './paths.mjs';

const NODE_MIN = [22, 19];
const PRELOAD = `--import=${import.meta.resolve('./resource-management.mjs')}`;

/**
 * Selects the Node binary that runs the project, and the NODE_OPTIONS it needs. In order of
 * preference: the path in ATOMICRAFT_NODE, the pinned binary for this platform, the current Node.
 */
export function runtime() {
  const override = process.env.ATOMICRAFT_NODE ?? '';
  if (override !== '') {
    if (existsSync(override)) return { node: resolve(override), nodeOptions: [PRELOAD] };
    throw new Error(`ATOMICRAFT_NODE: ${override} does not exist; set it to a Node binary's path`);
  }
  if (existsSync(pinnedNode)) return { node: pinnedNode, nodeOptions: [] };
  if (isNewEnough(process.versions.node)) return { node: process.execPath, nodeOptions: [PRELOAD] };
  throw new Error(
    `Node ${process.versions.node} is too old and no Node binary is pinned for ` +
      `${process.platform}-${process.arch}: install Node ${NODE_MIN.join('.')} or newer and try again`,
  );
}

function isNewEnough(version) {
  const [major = 0, minor = 0] = version.split('.').map(Number);
  return major > NODE_MIN[0] || (major === NODE_MIN[0] && minor >= NODE_MIN[1]);
}
