import type { Effect } from '../core/effect.ts';
import { entryBytes } from '../core/entry.ts';
import type { HardState } from '../core/event.ts';
import { LogIndex, type Lineage, type LogId } from '../../../common/model/ids.ts';
import type { Message } from '../core/message.ts';
import { asRaftError, RaftError } from '../../../common/model/error.ts';
import type { LogStorage } from '../storage/log/log-storage.ts';
import type { MetaStorage } from '../storage/meta/meta-storage.ts';
import type { SnapshotStorage } from '../storage/snapshot/snapshot-storage.ts';
import type { NodeError } from './state-machine.ts';

/** How many bytes a leader may have proposed that its own disk has not yet synced. */
const BACKLOG_BYTES_MAX = 16_777_216;

type Write = Extract<Effect, { type: 'persist' | 'install' }>;

/** What the durable state covers once a write and all before it are on disk. */
export type Durable = { readonly lastLog: LogId; readonly hardState: HardState };

export type PersistDependencies = {
  readonly log: LogStorage;
  readonly meta: MetaStorage;
  readonly snapshots: SnapshotStorage | undefined;
  /** Returns the disk's current lineage. */
  readonly lineage: () => Lineage | undefined;
  /** Called in order, once everything up to and including a write is durable. */
  readonly onDurable: (durable: Durable, thenSend: readonly Message[]) => void;
  /** Called at most once. No write completes after it. */
  readonly onFailure: (error: NodeError) => void;
};

/**
 * Orders all of a node's writes. Plain appends go to the log immediately and share its syncs. A
 * write that includes a hard state or a snapshot is a barrier: it waits for all earlier writes, and
 * all later writes wait for it.
 */
export class PersistQueue {
  readonly #deps: PersistDependencies;
  #tail: Promise<void> = Promise.resolve();
  /** The last barrier, which resolves when it is durable. */
  #barrier: Promise<void> = Promise.resolve();
  /** The number of barriers that are not durable, and of appends that wait for one. */
  #blocked = 0;
  #backlogBytes = 0;
  #failed = false;
  #queued = 0;
  #finished = 0;

  constructor(deps: PersistDependencies) {
    this.#deps = deps;
  }

  /** Whether the unsynced backlog is so large that new proposals should wait. */
  isFarBehind(): boolean {
    return this.#backlogBytes > BACKLOG_BYTES_MAX;
  }

  /** The size of the entries that are not durable yet. */
  backlogBytes(): number {
    return this.#backlogBytes;
  }

  /** Returns how many writes and compactions have been queued, and how many of them are done. */
  progress(): { readonly queued: number; readonly finished: number } {
    return { queued: this.#queued, finished: this.#finished };
  }

  push(write: Write, durable: Durable): void {
    if (this.#failed) return;
    const previous = this.#tail;
    const lineage = this.#deps.lineage();
    const isBarrier = write.type === 'install' || write.hardState !== undefined;
    const bytes = bytesOf(write);
    this.#backlogBytes += bytes;
    this.#queued++;
    let done: Promise<unknown>;
    if (isBarrier) {
      this.#blocked++;
      this.#barrier = previous.then(() => this.#perform(write)).finally(() => this.#blocked--);
      done = this.#barrier;
    } else {
      const appended = this.#blocked > 0 ? this.#appendAfterBarrier(write) : this.#append(write);
      done = Promise.all([previous, appended]);
    }
    this.#tail = done.then(
      () => {
        this.#backlogBytes -= bytes;
        this.#finished++;
        if (this.#failed) return;
        // Drop votes and acknowledgements that belong to a lineage that was reset meanwhile.
        const isSameLineage = this.#deps.lineage() === lineage;
        this.#deps.onDurable(durable, isSameLineage ? write.thenSend : []);
      },
      (error: unknown) => {
        this.#fail(error, isBarrier && write.type === 'persist' ? 'stable' : 'log');
      },
    );
  }

  /** Deletes the entries before `firstKept`, after all queued writes. */
  compact(firstKept: LogIndex): void {
    this.#queued++;
    this.#tail = this.#tail
      .then(async () => {
        if (!this.#failed) await this.#deps.log.truncatePrefix(firstKept);
        this.#finished++;
      })
      .catch((error: unknown) => {
        this.#fail(error, 'log');
      });
  }

  /** Resolves when everything queued so far is durable or has failed. */
  async drain(): Promise<void> {
    await this.#tail;
  }

  async #perform(write: Write): Promise<void> {
    if (this.#failed) return;
    if (write.hardState !== undefined) await this.#deps.meta.save(write.hardState);
    if (write.type === 'install') await this.#install(write);
    else await this.#append(write);
  }

  async #install({ meta, resetLog }: Extract<Write, { type: 'install' }>): Promise<void> {
    const { snapshots, log } = this.#deps;
    if (snapshots === undefined)
      throw new RaftError('EINVAL', 'cannot install a snapshot: this node has no snapshot storage');
    // Commit the snapshot first. After a crash between the two steps, startup discards the log.
    await snapshots.commitReceived(meta);
    const next = LogIndex(meta.lastIncluded.index + 1);
    await (resetLog ? log.reset(next) : log.truncatePrefix(next));
  }

  /** The appends behind a barrier start together, or a slow disk would need a sync for each of them. */
  async #appendAfterBarrier(write: Write): Promise<void> {
    this.#blocked++;
    await this.#barrier;
    this.#blocked--;
    if (!this.#failed) await this.#append(write);
  }

  #append(write: Write): Promise<void> {
    return write.type === 'persist' ? this.#deps.log.write(write.write) : Promise.resolve();
  }

  #fail(error: unknown, type: NodeError['type']): void {
    if (this.#failed) return;
    this.#failed = true;
    this.#deps.onFailure({ type, error: asRaftError(error) });
  }
}

function bytesOf(write: Write): number {
  let bytes = 0;
  if (write.type === 'persist') for (const entry of write.write.entries) bytes += entryBytes(entry);
  return bytes;
}
