import { execFileSync } from 'node:child_process';
import { existsSync, mkdtempSync, readFileSync, rmdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';

const ROOT = '/sys/fs/cgroup';
const V1 = join(ROOT, 'cpu');
/** With the default of 100 ms, a small quota acts like long pauses instead of a slow processor. */
const PERIOD_US = 20_000;

/** What core-speed.ts prints for the reference core. */
const REFERENCE_CALL_US = 50;

export type CpuQuotaOptions = {
  /** The share of the reference core. A slower machine gets more time, and so does the same work. */
  readonly percent: number;
};

const isV1 = (): boolean => existsSync(join(V1, 'cpu.cfs_quota_us'));

export function hasCpuCgroups(): boolean {
  const controllers = join(ROOT, 'cgroup.subtree_control');
  return isV1() || (existsSync(controllers) && /\bcpu\b/.test(readFileSync(controllers, 'utf8')));
}

/**
 * Limits the processor time of a running process's main thread with a cgroup (v1 or v2), until it is
 * disposed. A small load then exceeds a server's capacity, and leaves processor time for its callers.
 */
export class CpuQuota implements Disposable {
  readonly #undo = new DisposableStack();

  constructor(pid: number, { percent }: CpuQuotaOptions) {
    if (!hasCpuCgroups()) throw new Error('this machine has no CPU cgroups; use Linux, as root');
    const quotaUs = Math.round((PERIOD_US * percent * slowness()) / 100);
    if (isV1()) {
      const folder = this.#create(V1, 'tasks');
      write(folder, 'cpu.cfs_period_us', PERIOD_US);
      write(folder, 'cpu.cfs_quota_us', quotaUs);
      write(folder, 'tasks', pid);
      return;
    }
    // Version 2 separates threads only below a cgroup that holds their whole process.
    const domain = this.#create(ROOT, 'cgroup.procs');
    const folder = this.#create(domain, 'cgroup.threads');
    write(folder, 'cgroup.type', 'threaded');
    write(domain, 'cgroup.subtree_control', '+cpu');
    write(folder, 'cpu.max', `${quotaUs} ${PERIOD_US}`);
    write(domain, 'cgroup.procs', pid);
    write(folder, 'cgroup.threads', pid);
  }

  [Symbol.dispose](): void {
    this.#undo.dispose();
  }

  /** `list` is the file that names the cgroup's members, which include threads started meanwhile. */
  #create(parent: string, list: string): string {
    const folder = mkdtempSync(join(parent, 'atomicraft-'));
    this.#undo.defer(() => {
      const members = readFileSync(join(folder, list), 'utf8').match(/\d+/g) ?? [];
      for (const id of members) write(parent, list, id);
      rmdirSync(folder);
    });
    return folder;
  }
}

let callUs: number | undefined;

/** Returns how many times as long as the reference core this machine needs. The first call takes seconds. */
function slowness(): number {
  callUs ??= Number(execFileSync(process.execPath, [join(import.meta.dirname, 'core-speed.ts')]));
  return callUs / REFERENCE_CALL_US;
}

function write(folder: string, file: string, value: number | string): void {
  writeFileSync(join(folder, file), String(value));
}
