import type { StatsFs } from 'node:fs';
import { statfs } from 'node:fs/promises';
import { Gauge, type Registry } from 'prom-client';

/** Registers the size and free space of each group's disk. A disk is omitted if `statfs` fails. */
export function addDiskMetrics(
  registry: Registry,
  groups: readonly { readonly name: string; readonly dataPath: string }[],
): void {
  const add = (metric: string, help: string, blocksOf: (disk: StatsFs) => number): void => {
    const gauge: Gauge = new Gauge({
      name: metric,
      help,
      labelNames: ['group'],
      registers: [registry],
      collect: async () => {
        const disks = await Promise.all(
          groups.map(({ dataPath }) => statfs(dataPath).catch(() => undefined)),
        );
        gauge.reset();
        for (const [at, { name }] of groups.entries()) {
          const disk = disks[at];
          if (disk !== undefined) gauge.set({ group: name }, blocksOf(disk) * disk.bsize);
        }
      },
    });
  };
  add('atomic_disk_size_bytes', 'Size of the disk that holds the data.', ({ blocks }) => blocks);
  add(
    'atomic_disk_free_bytes',
    'Free space available to the server on the disk that holds the data.',
    ({ bavail }) => bavail,
  );
}
