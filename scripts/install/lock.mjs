import { mkdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';

const LOCK = join(import.meta.dirname, '../../.cache/install.lock');
const POLL_MS = 200;

/** Runs `work` while holding the installation lock, so that two first runs do not collide. */
export async function withLock(work) {
  mkdirSync(dirname(LOCK), { recursive: true });
  let announced = false;
  while (!tryAcquire()) {
    const owner = readOwner();
    if (owner !== undefined && !isAlive(owner)) {
      discard(owner);
      continue;
    }
    if (!announced) console.error(`Waiting for another installation (process ${owner ?? '?'}) ...`);
    announced = true;
    await sleep(POLL_MS);
  }
  try {
    return await work();
  } finally {
    rmSync(LOCK, { force: true });
  }
}

function tryAcquire() {
  try {
    writeFileSync(LOCK, String(process.pid), { flag: 'wx' });
    return true;
  } catch (error) {
    if (error.code === 'EEXIST') return false;
    throw error;
  }
}

/**
 * Returns the lock holder's process ID, or undefined if the file is missing or still being written.
 */
function readOwner() {
  try {
    const pid = Number(readFileSync(LOCK, 'utf8'));
    return Number.isInteger(pid) && pid > 0 ? pid : undefined;
  } catch (error) {
    if (error.code === 'ENOENT') return undefined;
    throw error;
  }
}

function isAlive(pid) {
  try {
    process.kill(pid, 0);
    return true;
  } catch (error) {
    return error.code === 'EPERM';
  }
}

/** Removes the lock of a dead process. Renaming first lets only one of several waiters do it. */
function discard(owner) {
  if (readOwner() !== owner) return;
  const stale = `${LOCK}.${process.pid}`;
  try {
    renameSync(LOCK, stale);
    rmSync(stale, { force: true });
  } catch (error) {
    if (error.code !== 'ENOENT') throw error;
  }
}
