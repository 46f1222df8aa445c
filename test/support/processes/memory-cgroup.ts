import { existsSync, mkdtempSync, readFileSync, rmdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Hosts } from './cluster-process.ts';

const ROOT = '/sys/fs/cgroup';

/** Where a cgroup with a memory limit can be created, and the names of its files. */
type Hierarchy = { readonly parent: string; readonly limit: string; readonly swap: string };

function hierarchy(): Hierarchy | undefined {
  if (!existsSync('/proc/self/cgroup')) return undefined;
  const [, own] = /^\d+:memory:(.*)$/m.exec(readFileSync('/proc/self/cgroup', 'utf8')) ?? [];
  if (own !== undefined) {
    // In a container, the mount can begin at the process's own cgroup.
    const parent = [join(ROOT, 'memory', own), join(ROOT, 'memory')].find(existsSync);
    if (parent === undefined) return undefined;
    return { parent, limit: 'memory.limit_in_bytes', swap: 'memory.swappiness' };
  }
  const controllers = join(ROOT, 'cgroup.subtree_control');
  const hasMemory = existsSync(controllers) && readFileSync(controllers, 'utf8').includes('memory');
  return hasMemory ? { parent: ROOT, limit: 'memory.max', swap: 'memory.swap.max' } : undefined;
}

export function hasMemoryCgroups(): boolean {
  return hierarchy() !== undefined;
}

/** A cgroup (v1 or v2) without swap, in which the kernel kills a process that exceeds the limit. */
export class MemoryCgroup implements Disposable {
  /** Runs the servers of a ClusterProcess in this cgroup. */
  readonly hosts: Hosts;
  readonly #folder: string;

  constructor(limitBytes: number) {
    const found = hierarchy();
    if (found === undefined) throw new Error('this machine has no memory cgroups');
    this.#folder = mkdtempSync(join(found.parent, 'atomicraft-'));
    writeFileSync(join(this.#folder, found.limit), String(limitBytes));
    const swap = join(this.#folder, found.swap);
    if (existsSync(swap)) writeFileSync(swap, '0');
    const wrapper = ['sh', '-c', 'echo $$ >"$0" && exec "$@"', join(this.#folder, 'cgroup.procs')];
    this.hosts = {
      addressOf: () => '127.0.0.1',
      commandOn: (_number, command) => [...wrapper, ...command],
    };
  }

  /** Returns the anonymous memory of its processes, which the kernel cannot reclaim. */
  anonymousBytes(): number {
    const statistics = readFileSync(join(this.#folder, 'memory.stat'), 'utf8');
    return Number(/^(?:rss|anon) (\d+)$/m.exec(statistics)?.[1]);
  }

  /** Its processes must have exited. */
  [Symbol.dispose](): void {
    rmdirSync(this.#folder);
  }
}
