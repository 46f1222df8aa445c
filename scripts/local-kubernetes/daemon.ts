import { spawn } from 'node:child_process';
import {
  closeSync,
  existsSync,
  mkdirSync,
  openSync,
  readdirSync,
  readFileSync,
  readlinkSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import { isolatedEnvironment } from './clients.ts';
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
    env: { ...process.env, ...isolatedEnvironment(), ...env },
  });
  closeSync(log);
  child.unref();
  writeFileSync(join(PIDS_FOLDER, name), String(child.pid ?? ''));
}

/** Returns whether a daemon has been started since the cluster was created. */
export function isDaemonStarted(name: string): boolean {
  return existsSync(join(LOGS_FOLDER, `${name}.log`));
}

/** Returns the process ID of a daemon, if it is running. */
export function daemonPid(name: string): number | undefined {
  const file = join(PIDS_FOLDER, name);
  if (!existsSync(file)) return undefined;
  const pid = Number(readFileSync(file, 'utf8'));
  return isDaemon(pid) ? pid : undefined;
}

/** Returns whether any daemon that this clone started is running. */
export function hasRunningDaemons(): boolean {
  return daemonNames().some((name) => daemonPid(name) !== undefined);
}

/**
 * Recognizes a daemon of any clone by its log file. A recorded process ID is not enough, because
 * another process may have it after a reboot.
 */
export function isDaemon(pid: number): boolean {
  try {
    return /\/run\/logs\/[\w-]+\.log/.test(readlinkSync(`/proc/${String(pid)}/fd/1`));
  } catch {
    return false;
  }
}

/** Kills all daemons of this clone; resolves when they have exited. */
export async function killDaemons(): Promise<void> {
  await killAll(daemonNames());
}

/** Kills one daemon; resolves when it has exited. */
export async function killDaemon(name: string): Promise<void> {
  await killAll([name]);
}

/** Kills processes; resolves when they have exited. */
export async function killProcesses(pids: readonly number[]): Promise<void> {
  for (const pid of pids) signal(pid, 'SIGKILL');
  while (pids.some((pid) => signal(pid, 0)))
    await new Promise((resolve) => setTimeout(resolve, 20));
}

function daemonNames(): readonly string[] {
  return existsSync(PIDS_FOLDER) ? readdirSync(PIDS_FOLDER) : [];
}

async function killAll(names: readonly string[]): Promise<void> {
  await killProcesses(names.flatMap((name) => daemonPid(name) ?? []));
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
