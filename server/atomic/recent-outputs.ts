import type { WriteId } from '../../proto/counters/write-id.ts';
import type { EvaluatedWrites } from './state/command.ts';

/** A member has few batches pending, so only the sessions of stopped members reach these limits. */
const BATCHES_MAX = 256;
const BYTES_MAX = 8 << 20;

type Entry = Omit<EvaluatedWrites, 'rows'>;

/**
 * The outputs of applied procedures whose batches may still be resent. Every member takes them from
 * the log, so the next leader has them. They are not in snapshots: a leader without them still
 * recognizes the duplicate by its session, and reports that the result is lost.
 */
export class RecentOutputs {
  /** Oldest first. */
  #entries: Entry[] = [];

  /** Stores a copy of a batch's packed outputs, and drops those that its sender has received. */
  add({ keyspace, writeId, outputs }: Entry): void {
    const entries = this.#entries.filter(
      (entry) =>
        entry.keyspace !== keyspace ||
        entry.writeId.sessionId !== writeId.sessionId ||
        entry.writeId.sequence >= writeId.lowestPending,
    );
    entries.push({ keyspace, writeId, outputs: new Uint8Array(outputs) });
    let bytes = entries.reduce((sum, entry) => sum + entry.outputs.length, 0);
    while (bytes > BYTES_MAX || entries.length > BATCHES_MAX) {
      bytes -= entries.shift()?.outputs.length ?? 0;
    }
    this.#entries = entries;
  }

  get(keyspace: string, { sessionId, sequence }: WriteId): Uint8Array | undefined {
    return this.#entries.find(
      (entry) =>
        entry.keyspace === keyspace &&
        entry.writeId.sessionId === sessionId &&
        entry.writeId.sequence === sequence,
    )?.outputs;
  }
}
