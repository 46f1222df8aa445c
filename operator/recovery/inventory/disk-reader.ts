import type { Replica } from '../../observation/group/replicas.ts';
import { diskReport } from './disk-report.ts';
import type { ClusterName } from '../../api/names.ts';
import type { DiskReport } from './inventory.ts';

const REPORT_TIMEOUT_MS = 2_000;
/** Verification reads the whole log and snapshot, once per disk state. */
const VERIFY_TIMEOUT_MS = 30_000;

/**
 * Reads the disks of one cluster through their servers. The log and snapshot are verified once;
 * after that a quick report is enough until the disk changes.
 */
export class DiskReader {
  /** The disk state at the last successful verification, by ordinal. */
  readonly #verified = new Map<number, string>();
  readonly #cluster: ClusterName;

  constructor(cluster: ClusterName) {
    this.#cluster = cluster;
  }

  /**
   * Returns a member's disk report, verified if possible, or undefined if its server does not
   * respond.
   */
  async read(ordinal: number, replica: Pick<Replica, 'replica'>): Promise<DiskReport | undefined> {
    // Request the quick report first, so that an unresponsive server costs only the short timeout.
    const report = await this.readQuick(replica);
    if (report === undefined || report.corruption !== '') return report;
    if (this.#verified.get(ordinal) === stateOf(report)) return { ...report, verified: true };
    const verified = await this.#request(replica, { verify: true, timeoutMs: VERIFY_TIMEOUT_MS });
    if (verified?.verified !== true) return report;
    // Do not cache corruption: a repaired disk can have the same quick report as before.
    if (verified.corruption === '') this.#verified.set(ordinal, stateOf(verified));
    return verified;
  }

  /** Returns a disk report without verifying the log and snapshot. */
  readQuick(replica: Pick<Replica, 'replica'>): Promise<DiskReport | undefined> {
    return this.#request(replica, { verify: false, timeoutMs: REPORT_TIMEOUT_MS });
  }

  /**
   * Clears the verification cache. A disk can become corrupt without a change in its quick report.
   */
  clearCache(): void {
    this.#verified.clear();
  }

  async #request(
    replica: Pick<Replica, 'replica'>,
    options: { readonly verify: boolean; readonly timeoutMs: number },
  ): Promise<DiskReport | undefined> {
    try {
      return diskReport(this.#cluster, await replica.replica(options));
    } catch {
      // An unresponsive server is a valid observation, which the planner handles.
      return undefined;
    }
  }
}

/** Returns a key that changes whenever the disk holds data that has not been verified. */
function stateOf({ incarnation, lineage, lastLog, snapshot }: DiskReport): string {
  return JSON.stringify([incarnation, lineage, lastLog, snapshot]);
}
