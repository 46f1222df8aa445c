import { spawn } from 'node:child_process';
import {
  closeSync,
  existsSync,
  mkdirSync,
  openSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import { RUN_FOLDER } from './paths.ts';

const PIDS_FOLDER = join(RUN_FOLDER, 'pids');
export const LOGS_FOLDER = join(RUN_FOLDER, 'logs');

/** Starts a detached process whose output goes to a log file. */
export function startDaemon(
  name: string,
  command: readonly string[],
  env: Readonly<Record<string, string>> = {},
): void {
  mkdirSync(PIDS_FOLDER, { recursive: true });
  mkdirSync(LOGS_FOLDER, { recursive: true });
  const log = openSync(join(LOGS_FOLDER, `${name}.log`), 'a');
  const [program = '', ...args] = command;
  const child = spawn(program, args, {
    detached: true,
    stdio: ['ignore', log, log],
    env: { ...process.env, ...env },
  });
  closeSync(log);
  child.unref();
  writeFileSync(join(PIDS_FOLDER, name), String(child.pid ?? ''));
}

/** Returns the process ID of a daemon that has been started and not killed. */
export function daemonPid(name: string): number | undefined {
  const file = join(PIDS_FOLDER, name);
  return existsSync(file) ? Number(readFileSync(file, 'utf8')) : undefined;
}

/** Kills all daemons; resolves when they have exited. */
export async function killDaemons(): Promise<void> {
  if (!existsSync(PIDS_FOLDER)) return;
  await killAll(readdirSync(PIDS_FOLDER));
}

/** Kills one daemon; resolves when it has exited. */
export async function killDaemon(name: string): Promise<void> {
  await killAll([name]);
}

async function killAll(names: readonly string[]): Promise<void> {
  const pids = names.flatMap((name) => daemonPid(name) ?? []);
  for (const pid of pids) signal(pid, 'SIGKILL');
  while (pids.some((pid) => signal(pid, 0)))
    await new Promise((resolve) => setTimeout(resolve, 20));
  // The process IDs may be reused soon.
  for (const name of names) rmSync(join(PIDS_FOLDER, name), { force: true });
}

/** Sends a signal. Returns false if the process does not exist. */
function signal(pid: number, name: NodeJS.Signals | 0): boolean {
  try {
    return process.kill(pid, name);
  } catch {
    return false;
  }
}
