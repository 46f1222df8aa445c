import { existsSync, readdirSync, renameSync } from 'node:fs';
import { join } from 'node:path';
import type { ClusterProcess, ServerProcess } from '../support/processes/cluster-process.ts';
import { KEYSPACE_COUNT } from './access.ts';
import { readHeap, totalOf, type Heap } from './heap.ts';

export const MIB = 2 ** 20;

/**
 * The classes that fill slowly by design, and the most that each may retain under this load.
 * Each keyspace has its own sessions and scripts.
 */
const CACHE_BYTES_MAX = {
  ActivityLog: 0.5 * MIB,
  KeyVersions: 2 * MIB,
  PasswordThrottle: 4 * MIB,
  RecentUnlocks: 5 * MIB,
  // The offsets of the entries in the log's files.
  Segment: MIB,
  Sessions: KEYSPACE_COUNT * MIB,
  // The sources and the compiled images of scripts.
  SizedCache: KEYSPACE_COUNT * 9 * MIB,
};

const DATA_GROWTH_BYTES_MAX = MIB;
/** Each recent log entry can retain a whole block of Node's buffer pool, so this size varies. */
const BUFFER_GROWTH_BYTES_MAX = 3 * MIB;
/** V8 optimizes a function after a number of calls, which a rare one takes hours to reach. */
const CODE_GROWTH_BYTES_MAX = 8 * MIB;
/** Members connect to each other on demand, and may be writing a snapshot. */
const DESCRIPTOR_GROWTH_MAX = 8;
/** A series with an outcome as its label appears when that outcome first occurs. */
const SERIES_GROWTH_MAX = 8;
const EXAMPLES = 5;

/** What one server holds. */
export type Usage = Heap & { readonly descriptors: number; readonly series: readonly string[] };

/** Measures a server that has preloaded write-heap-snapshot.mjs, and leaves its heap in `folder`. */
export async function measure(
  cluster: ClusterProcess,
  server: ServerProcess,
  { folder, label }: { readonly folder: string; readonly label: string },
): Promise<Usage> {
  const pid = String(server.child.pid);
  const descriptors = readdirSync(`/proc/${pid}/fd`).length;
  let metrics = '';
  await cluster.until(`server ${server.number} reports its metrics`, async () => {
    const response = await cluster.http(server, '/metrics');
    if (response?.ok === true) metrics = await response.text();
    return metrics !== '';
  });
  const series = metrics.match(/^\w+(\{.*\})?/gm) ?? [];

  const written = join(folder, `${pid}.heapsnapshot`);
  server.child.kill('SIGUSR2');
  await cluster.until(`server ${server.number} has written its heap`, () => existsSync(written));
  const file = join(folder, `server-${server.number}-${label}.heapsnapshot`);
  renameSync(written, file);
  return { ...readHeap(file, Object.keys(CACHE_BYTES_MAX)), descriptors, series };
}

export function describeUsage(usage: Usage): string {
  const { data, bufferBytes, codeBytes, caches, descriptors, series } = usage;
  return [
    `data ${sizeText(totalOf(data))}`,
    `buffers ${sizeText(bufferBytes)}`,
    `code ${sizeText(codeBytes)}`,
    ...Array.from(caches, ([name, bytes]) => `${name} ${sizeText(bytes)}`),
    `${descriptors} descriptors`,
    `${series.length} series`,
  ].join(', ');
}

/** Describes each resource that has grown by more than it may. */
export function leaksBetween(before: Usage, after: Usage): string[] {
  const leaks: string[] = [];
  const dataGrowth = totalOf(after.data) - totalOf(before.data);
  if (dataGrowth > DATA_GROWTH_BYTES_MAX) {
    leaks.push(`data grew by ${sizeText(dataGrowth)}: ${largestGrowths(before, after)}`);
  }
  const bufferGrowth = after.bufferBytes - before.bufferBytes;
  if (bufferGrowth > BUFFER_GROWTH_BYTES_MAX) {
    leaks.push(`buffers grew by ${sizeText(bufferGrowth)}`);
  }
  const codeGrowth = after.codeBytes - before.codeBytes;
  if (codeGrowth > CODE_GROWTH_BYTES_MAX) leaks.push(`code grew by ${sizeText(codeGrowth)}`);
  for (const [name, bytesMax] of Object.entries(CACHE_BYTES_MAX)) {
    const bytes = after.caches.get(name) ?? 0;
    if (bytes <= bytesMax) continue;
    leaks.push(`${name} retains ${sizeText(bytes)}, but its limit is ${sizeText(bytesMax)}`);
  }
  if (after.descriptors - before.descriptors > DESCRIPTOR_GROWTH_MAX) {
    leaks.push(`descriptors grew from ${before.descriptors} to ${after.descriptors}`);
  }
  const seriesGrowth = after.series.length - before.series.length;
  if (seriesGrowth > SERIES_GROWTH_MAX) {
    const added = after.series.filter((name) => !before.series.includes(name));
    leaks.push(`series grew by ${seriesGrowth}, such as ${added.slice(0, EXAMPLES).join(', ')}`);
  }
  return leaks;
}

function largestGrowths(before: Heap, after: Heap): string {
  return [...after.data]
    .map(([kind, bytes]) => ({ kind, growth: bytes - (before.data.get(kind) ?? 0) }))
    .sort((left, right) => right.growth - left.growth)
    .slice(0, EXAMPLES)
    .map(({ kind, growth }) => `${kind} ${sizeText(growth)}`)
    .join(', ');
}

export function sizeText(bytes: number): string {
  return `${(bytes / MIB).toFixed(2)} MiB`;
}
