import { spawnSync } from 'node:child_process';
import { existsSync, rmSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { modules, pinnedNode } from './paths.mjs';

const NODE_MAJOR_MIN = 24;
/** The pinned binaries need this version of the GNU C library, which Alpine does not use. */
const GLIBC_MIN = 2.28;

/** Throws if neither the installed Node nor a pinned one can run the project. Call it before installing. */
export function checkRuntime() {
  if (isNewEnough() || override() !== '' || existsSync(pinnedNode) || hasPinnedBuild()) return;
  throw tooOld();
}

/**
 * Returns the Node binary that runs the project. In order of preference: the path in
 * ATOMICRAFT_NODE, the pinned binary if it runs on this machine, the current Node.
 */
export function runtime() {
  if (override() !== '') {
    if (existsSync(override())) return resolve(override());
    throw new Error(
      `ATOMICRAFT_NODE: ${override()} does not exist; set it to a Node binary's path`,
    );
  }
  if (spawnSync(pinnedNode, ['--version']).status === 0) return pinnedNode;
  // npm puts this link first in PATH, where it would hide the installed Node.
  if (existsSync(pinnedNode)) rmSync(join(modules, '.bin', 'node'), { force: true });
  if (isNewEnough()) return process.execPath;
  throw tooOld();
}

function override() {
  return process.env.ATOMICRAFT_NODE ?? '';
}

function isNewEnough() {
  return Number.parseInt(process.versions.node, 10) >= NODE_MAJOR_MIN;
}

function hasPinnedBuild() {
  if (process.platform !== 'linux' || !['x64', 'arm64'].includes(process.arch)) return false;
  return Number.parseFloat(process.report.getReport().header.glibcVersionRuntime) >= GLIBC_MIN;
}

function tooOld() {
  return new Error(
    `Node ${process.versions.node} is too old, and the pinned Node does not run on this system: ` +
      `install Node ${NODE_MAJOR_MIN} or newer and try again`,
  );
}
