import { supersedes } from '../../../client/index.ts';
import type { GroupView } from '../../../operator/observation/observed.ts';
import type { Inventory } from '../../../operator/recovery/inventory/inventory.ts';

const WATERMARK_INTERVAL_MS = 5_000;

/** What the operator has noted of the cluster while it was well (status.ts); it outlives the operator. */
export class NotedCluster {
  #lineage = '';
  #voters: ReadonlySet<number> = new Set();
  #configurationIndex = 0;
  #watermark: Inventory['watermark'];

  /**
   * A leader answers that a quorum has confirmed. `isKept`: no plan is under way that could take the
   * history back which it began.
   */
  sees(
    group: GroupView,
    { now, isKept }: { readonly now: string; readonly isKept: boolean },
  ): void {
    const { lineage, term, commitIndex, configurationIndex, voters } = group;
    const isNext = this.#lineage === '' || (isKept && supersedes(lineage, this.#lineage));
    if (lineage !== this.#lineage && !isNext) return;
    this.#voters = new Set(voters.map(({ ordinal }) => ordinal));
    this.#configurationIndex = configurationIndex;
    const { observedAt = '' } = this.#watermark ?? {};
    const isFresh = Date.parse(now) - Date.parse(observedAt) < WATERMARK_INTERVAL_MS;
    if (isNext || !isFresh) this.#watermark = { lineage, term, commitIndex, observedAt: now };
    this.#lineage = lineage;
  }

  /** A plan has begun the history `next` for good, whether or not anybody has led in it since. */
  follows(next: string): void {
    if (!supersedes(next, this.#lineage)) return;
    this.#lineage = next;
    this.#configurationIndex = 0;
    this.#watermark = undefined;
  }

  /** An administrator has begun another history by hand, and says so. */
  forget(): void {
    this.#lineage = '';
  }

  votes(ordinal: number): boolean {
    return this.#voters.has(ordinal);
  }

  facts(): Pick<Inventory, 'clusterID' | 'lineage' | 'configurationIndex' | 'watermark'> {
    return {
      clusterID: '',
      lineage: this.#lineage,
      watermark: this.#watermark,
      configurationIndex: this.#configurationIndex,
    };
  }
}
