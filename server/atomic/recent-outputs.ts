import type { WriteId } from '../../proto/counters/write-id.ts';
import type { EvaluatedWrites } from './state/command.ts';

/** A member has few batches pending, so only the sessions of stopped members reach this limit. */
const KEYSPACE_BATCHES_MAX = 64;
/** Beyond this, the keyspace that has the most loses its oldest outputs. */
const BYTES_MAX = 8 << 20;

type Entry = Pick<EvaluatedWrites, 'writeId' | 'outputs'>;

/** The entries of one keyspace, oldest first, and the size of their outputs. */
type Partition = { readonly entries: readonly Entry[]; readonly bytes: number };

/**
 * The outputs of applied procedures whose batches may still be resent. Every member takes them from
 * the log, so the next leader has them. They are not in snapshots: a leader without them still
 * recognizes the duplicate by its session, and reports that the result is lost.
 */
export class RecentOutputs {
  readonly #partitions = new Map<string, Partition>();
  #bytes = 0;

  /** Stores a copy of a batch's packed outputs, and drops those that its sender has received. */
  add({ keyspace, writeId, outputs }: Omit<EvaluatedWrites, 'rows'>): void {
    const entries = this.#entriesOf(keyspace).filter(
      (entry) =>
        entry.writeId.sessionId !== writeId.sessionId ||
        entry.writeId.sequence >= writeId.lowestPending,
    );
    entries.push({ writeId, outputs: new Uint8Array(outputs) });
    if (entries.length > KEYSPACE_BATCHES_MAX) entries.shift();
    this.#replace(keyspace, entries);
    while (this.#bytes > BYTES_MAX) this.#evictFromLargest();
  }

  get(keyspace: string, { sessionId, sequence }: WriteId): Uint8Array | undefined {
    return this.#entriesOf(keyspace).find(
      ({ writeId }) => writeId.sessionId === sessionId && writeId.sequence === sequence,
    )?.outputs;
  }

  /** Drops the outputs of a keyspace whose sessions have been deleted. */
  delete(keyspace: string): void {
    this.#replace(keyspace, []);
  }

  #entriesOf(keyspace: string): readonly Entry[] {
    return this.#partitions.get(keyspace)?.entries ?? [];
  }

  #replace(keyspace: string, entries: readonly Entry[]): void {
    const bytes = entries.reduce((sum, { outputs }) => sum + outputs.length, 0);
    this.#bytes += bytes - (this.#partitions.get(keyspace)?.bytes ?? 0);
    if (entries.length === 0) this.#partitions.delete(keyspace);
    else this.#partitions.set(keyspace, { entries, bytes });
  }

  #evictFromLargest(): void {
    const [keyspace, { entries }] = [...this.#partitions].reduce((found, each) =>
      each[1].bytes > found[1].bytes ? each : found,
    );
    this.#replace(keyspace, entries.slice(1));
  }
}
