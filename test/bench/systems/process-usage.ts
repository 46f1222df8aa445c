import { readFileSync } from 'node:fs';

/** Linux counts the CPU time of other processes in hundredths of a second. */
const MICROSECONDS_PER_TICK = 10_000;
/** Among the fields of /proc/PID/stat after the command name. stime, cutime and cstime follow. */
const UTIME_INDEX = 11;
const KIBIBYTES_PER_MEBIBYTE = 1_024;
const SAMPLE_INTERVAL_MS = 200;

/** CPU time that a process has used so far, in microseconds, user and system together. */
export function cpuTimeUs(pid: number): number {
  return userAndSystemUs(pid, UTIME_INDEX);
}

/** The same for the children of a process that have exited. */
export function childrenCpuTimeUs(pid: number): number {
  return userAndSystemUs(pid, UTIME_INDEX + 2);
}

function userAndSystemUs(pid: number, userIndex: number): number {
  const stat = readFileSync(`/proc/${String(pid)}/stat`, 'utf8');
  // The command name in parentheses may contain spaces.
  const fields = stat.slice(stat.lastIndexOf(')') + 2).split(' ');
  return (Number(fields[userIndex]) + Number(fields[userIndex + 1])) * MICROSECONDS_PER_TICK;
}

/** Returns a function that gives the share of CPU time, from now on, that a hypervisor has withheld. */
export function watchStealTime(): () => number {
  // The first line has eight totals in ticks, and then some that those include. Steal is the eighth.
  const ticks = (): number[] =>
    readFileSync('/proc/stat', 'utf8').split(/\s+/, 9).slice(1).map(Number);
  const before = ticks();
  return () => {
    const passed = ticks().map((total, at) => total - (before[at] ?? 0));
    const steal = passed.at(-1) ?? 0;
    const all = passed.reduce((sum, each) => sum + each);
    return steal / Math.max(1, all);
  };
}

/** Memory of a process in MiB. */
export type MemoryUse = {
  /** Resident set size, including mapped files such as executables and etcd's database. */
  readonly resident: number;
  /** Anonymous memory, which the kernel can reclaim only by swapping. */
  readonly anonymous: number;
};

/** Returns the current memory usage and the peak resident size of a process. */
export function memoryOf(pid: number): MemoryUse & { readonly residentPeak: number } {
  const status = readFileSync(`/proc/${String(pid)}/status`, 'utf8');
  const mebibytes = (name: string): number => {
    const found = new RegExp(`^${name}:\\s+(\\d+) kB$`, 'm').exec(status);
    if (found === null) throw new Error(`process ${String(pid)} has exited`);
    return Math.round(Number(found[1]) / KIBIBYTES_PER_MEBIBYTE);
  };
  return {
    resident: mebibytes('VmRSS'),
    anonymous: mebibytes('RssAnon'),
    residentPeak: mebibytes('VmHWM'),
  };
}

/** Finds the highest memory use among processes. Linux keeps no peak of anonymous memory. */
export class MemoryWatch implements Disposable {
  readonly #pids: readonly number[];
  readonly #timer: NodeJS.Timeout;
  #anonymous = 0;

  constructor(pids: readonly number[]) {
    this.#pids = pids;
    this.#timer = setInterval(() => {
      try {
        this.peak();
      } catch {
        // A process has exited, which the owner's call of `peak` reports.
      }
    }, SAMPLE_INTERVAL_MS);
  }

  /** Takes a sample and returns the peaks so far. @throws Error if a process has exited. */
  peak(): MemoryUse {
    const uses = this.#pids.map(memoryOf);
    this.#anonymous = Math.max(this.#anonymous, ...uses.map(({ anonymous }) => anonymous));
    const resident = Math.max(...uses.map(({ residentPeak }) => residentPeak));
    return { resident, anonymous: this.#anonymous };
  }

  [Symbol.dispose](): void {
    clearInterval(this.#timer);
  }
}
