import type { Replica } from '../../observation/replicas.ts';
import { diskReport } from './disk-report.ts';
import type { ClusterName } from '../../resources/names.ts';
import type { DiskReport } from './inventory.ts';

const REPORT_TIMEOUT_MS = 2_000;
/** Log and snapshot are read through, once for each state of the disk. */
const VERIFY_TIMEOUT_MS = 30_000;

/**
 * Reads the disks of one cluster through their servers. Log and snapshot are read through once; as
 * long as the disk does not change after that, a short report is enough.
 */
export class DiskReader {
  /** State of the disk when it was last found sound, by ordinal. */
  readonly #verified = new Map<number, string>();
  readonly #cluster: ClusterName;

  constructor(cluster: ClusterName) {
    this.#cluster = cluster;
  }

  /** What the server of a member says of its disk; undefined when it does not answer as that member. */
  async read(ordinal: number, replica: Pick<Replica, 'replica'>): Promise<DiskReport | undefined> {
    // Short first: whether anybody answers at all must not take as long as reading a disk.
    const report = await this.glance(replica);
    if (report === undefined || report.damage !== '') return report;
    if (this.#verified.get(ordinal) === stateOf(report)) return { ...report, verified: true };
    const verified = await this.#ask(replica, { verify: true, timeoutMs: VERIFY_TIMEOUT_MS });
    if (verified?.verified !== true) return report;
    // Damage is looked at anew each time: somebody may mend it, and the disk look as before.
    if (verified.damage === '') this.#verified.set(ordinal, stateOf(verified));
    return verified;
  }

  /** The same, without reading log and snapshot through. */
  glance(replica: Pick<Replica, 'replica'>): Promise<DiskReport | undefined> {
    return this.#ask(replica, { verify: false, timeoutMs: REPORT_TIMEOUT_MS });
  }

  /** A disk can rot without any change that a short report would show. */
  forget(): void {
    this.#verified.clear();
  }

  async #ask(
    replica: Pick<Replica, 'replica'>,
    options: { readonly verify: boolean; readonly timeoutMs: number },
  ): Promise<DiskReport | undefined> {
    try {
      return diskReport(this.#cluster, await replica.replica(options));
    } catch {
      // Silence is an observation: the plan decides what follows from it.
      return undefined;
    }
  }
}

/** What changes when something is written that was not read through yet. */
function stateOf({ incarnation, lineage, lastLog, snapshot }: DiskReport): string {
  return JSON.stringify([incarnation, lineage, lastLog, snapshot]);
}
