import { readFileSync, readlinkSync, rmSync, writeFileSync } from 'node:fs';
import { relative } from 'node:path';

/** Returns whether a process with this ID exists. */
export function isAlive(pid: number): boolean {
  try {
    process.kill(pid, 0);
    return true;
  } catch (error) {
    return errorCode(error) === 'EPERM';
  }
}

/**
 * Returns the process ID in a pid file if that process is still running. To detect a reused ID, the
 * process's command line must contain `program` (checked only where /proc exists).
 */
export function runningProcess(path: string, program: string): number | undefined {
  const pid = Number(readIfPresent(path)?.trim());
  if (!Number.isSafeInteger(pid) || pid <= 0 || !isAlive(pid)) return undefined;
  const commandLine = readIfPresent(`/proc/${String(pid)}/cmdline`);
  if (commandLine === undefined) return pid;
  // A process that was started manually may have been given a path relative to its working
  // directory.
  const names = [program, relative(folderOf(pid), program)];
  return names.some((name) => name !== '' && commandLine.includes(name)) ? pid : undefined;
}

/** Returns the working directory of a process, or our own if it cannot be read. */
function folderOf(pid: number): string {
  try {
    return readlinkSync(`/proc/${String(pid)}/cwd`);
  } catch {
    return process.cwd();
  }
}

/**
 * Acquires a pid file for this process, replacing a stale one.
 *
 * @returns the ID of the process that already holds the file, or undefined on success.
 */
export function takePidFile(path: string, program: string): number | undefined {
  const holder = runningProcess(path, program);
  if (holder !== undefined && holder !== process.pid) return holder;
  rmSync(path, { force: true });
  try {
    writeFileSync(path, `${String(process.pid)}\n`, { flag: 'wx' });
  } catch (error) {
    // A concurrent `npm start` created the file after it was removed above.
    if (errorCode(error) === 'EEXIST') return runningProcess(path, program) ?? 0;
    throw error;
  }
  return undefined;
}

function readIfPresent(path: string): string | undefined {
  try {
    return readFileSync(path, 'utf8');
  } catch (error) {
    if (errorCode(error) === 'ENOENT' || errorCode(error) === 'ESRCH') return undefined;
    throw error;
  }
}

function errorCode(error: unknown): unknown {
  return error instanceof Error && 'code' in error ? error.code : undefined;
}
