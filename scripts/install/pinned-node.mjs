import { spawnSync } from 'node:child_process';
import { existsSync, mkdirSync, rmSync, symlinkSync } from 'node:fs';
import { dirname, join, relative } from 'node:path';
import { modules, pinnedNode } from './paths.mjs';

const NODE_MAJOR_MIN = 26;
/** The pinned binaries need this version of the GNU C library, which Alpine does not use. */
const GLIBC_MIN = 2.28;
/** npm scripts find this link before the installed Node. */
const LINK = join(modules, '.bin', 'node');

/** Throws if neither the installed Node nor a pinned one can run the project. Call it before installing. */
export function checkNode() {
  if (!isNewEnough() && !existsSync(pinnedNode) && !hasPinnedBuild()) throw tooOld();
}

/**
 * Makes npm scripts use the pinned Node if it runs on this machine, and otherwise the installed Node.
 * Throws if that is too old.
 */
export function selectNode() {
  if (spawnSync(pinnedNode, ['--version']).status === 0) {
    linkPinnedNode();
    return;
  }
  rmSync(LINK, { force: true });
  if (!isNewEnough()) throw tooOld();
}

/** Restores the link, which npm 10 deletes when it skips the Node package of the other processor type. */
export function linkPinnedNode() {
  if (existsSync(LINK) || !existsSync(pinnedNode)) return;
  mkdirSync(dirname(LINK), { recursive: true });
  rmSync(LINK, { force: true });
  try {
    symlinkSync(relative(dirname(LINK), pinnedNode), LINK);
  } catch (error) {
    // Another npm script has just created it.
    if (error.code !== 'EEXIST') throw error;
  }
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
