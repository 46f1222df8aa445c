import { asRaftError, RaftError } from '../../../../common/model/error.ts';
import type { LogIndex } from '../../../../common/model/ids.ts';
import { backoffMs } from '../../../../common/scheduling/backoff.ts';
import type { SnapshotReader } from '../../storage/snapshot/snapshot-storage.ts';
import type { LogCorruption, Pace, StorageScrub } from '../../storage/storage-scrub.ts';
import { verifySnapshot } from '../verify-disk.ts';
import type { NodeContext } from '../node-context.ts';

/** The read rate of a periodic pass: about 8 MiB per second. */
const BYTES_PER_MS = 8_192;
const PAUSE_MIN_MS = 20;
/** The delay of the pass that confirms or retries a repair. */
const RETRY_BACKOFF = { firstMs: 250, lastMs: 30_000 };
/** A follower whose download keeps failing gets a new offer after every election timeout. */
const OFFER_CHECK_INTERVAL_MS = 5_000;

type ScrubberDependencies = NodeContext & {
  readonly scrub: StorageScrub;
  /**
   * The pause between two passes; 0 disables periodic passes. A pass reads through the page cache,
   * so it can notice a fault of the disk late.
   */
  readonly intervalMs: number;
  /** Saves a snapshot from memory. */
  readonly save: () => Promise<void>;
};

/**
 * Finds corrupt files while the node runs, and repairs them from memory: it rewrites metadata,
 * saves a new snapshot, and compacts the log past a corrupt segment. StorageCorrupt stays active
 * until a whole pass finds nothing. Not in braft.
 */
export class Scrubber {
  readonly #deps: ScrubberDependencies;
  #pass: Promise<void> | undefined;
  #snapshotCheck: Promise<void> | undefined;
  #offerCheckedAt = -Infinity;
  /** A segment from which the node could not read. */
  #unreadable: LogCorruption | undefined;
  /** The latest finding, while the problem is active. */
  #finding: string | undefined;
  #isPassClean = true;
  #failedPasses = 0;
  #unpacedBytes = 0;
  #stopped = false;
  #cancelTimer: () => void = () => undefined;
  #endPause: () => void = () => undefined;

  constructor(deps: ScrubberDependencies) {
    this.#deps = deps;
  }

  start(): void {
    this.#schedule();
  }

  stop(): void {
    this.#stopped = true;
    this.#cancelTimer();
    this.#endPause();
  }

  /** Resolves when the work in progress has ended. */
  async settled(): Promise<void> {
    await Promise.allSettled([this.#pass, this.#snapshotCheck]);
  }

  /**
   * Returns whether the newest snapshot may be offered to a follower, and verifies it meanwhile.
   * The offer need not wait for the result, because the follower verifies what it downloads.
   */
  mayOfferSnapshot(): boolean {
    const { scrub, clock } = this.#deps;
    if (scrub.isSnapshotCorrupt()) return false;
    if (clock.now() - this.#offerCheckedAt < OFFER_CHECK_INTERVAL_MS) return true;
    this.#offerCheckedAt = Infinity;
    void this.checkSnapshot()
      // The pass that follows a finding retries the repair and reports its error.
      .catch(() => undefined)
      .then(() => (this.#offerCheckedAt = clock.now()));
    return true;
  }

  /**
   * Verifies the newest snapshot at full speed, and replaces it if it is corrupt.
   *
   * @throws RaftError if it cannot be replaced.
   */
  checkSnapshot(): Promise<void> {
    const unpaced = (): Promise<void> => Promise.resolve().then(() => this.#checkRunning());
    this.#snapshotCheck ??= this.#scrubSnapshot(unpaced).finally(() => {
      this.#snapshotCheck = undefined;
    });
    return this.#snapshotCheck;
  }

  /** Starts to replace the segment from which applied entries at `index` could not be read. */
  logUnreadable(index: LogIndex, error: RaftError): void {
    const description = `the log cannot be read from entry ${index} on (${error.code})`;
    this.#unreadable = { description, index };
    this.#found(description);
  }

  #schedule(): void {
    const { clock, intervalMs } = this.#deps;
    const delayMs =
      this.#finding === undefined ? intervalMs : backoffMs(RETRY_BACKOFF, this.#failedPasses);
    this.#cancelTimer();
    if (this.#stopped || this.#pass !== undefined || delayMs === 0) return;
    this.#cancelTimer = clock.after(delayMs, () => {
      this.#pass = this.#runPass().finally(() => {
        this.#pass = undefined;
        this.#schedule();
      });
    });
  }

  async #runPass(): Promise<void> {
    const { group, problems, logger } = this.#deps;
    const pace: Pace = (bytes) => this.#pace(bytes);
    this.#isPassClean = true;
    // A failed repair of one kind of file must not prevent the others.
    await this.#attempt(() => this.#scrubMetadata());
    await this.#attempt(() => this.#scrubSnapshot(pace));
    await this.#attempt(() => this.#scrubLog(pace));
    if (this.#finding === undefined) return;
    if (!this.#mayResolve()) {
      this.#failedPasses++;
      return;
    }
    problems.raise(
      'StorageCorrupt',
      `${this.#finding}; it was repaired from memory; check the disk`,
    );
    problems.resolve('StorageCorrupt');
    logger.info('repaired the corrupt files', { group });
    this.#finding = undefined;
    this.#failedPasses = 0;
  }

  #mayResolve(): boolean {
    return this.#isPassClean && !this.#deps.scrub.isSnapshotCorrupt();
  }

  async #attempt(step: () => Promise<void>): Promise<void> {
    try {
      this.#checkRunning();
      await step();
    } catch (cause) {
      const error = asRaftError(cause);
      this.#isPassClean = false;
      if (this.#finding === undefined || this.#stopped) return;
      // Failed reads are findings, so this is a failed write, which is never retried.
      if (error.code === 'EIO') this.#deps.fail({ type: 'stable', error });
      const failure = `the repair has failed and is retried: ${error.message}`;
      this.#deps.problems.raise('StorageCorrupt', `${this.#finding}; ${failure}`);
    }
  }

  #scrubMetadata(): Promise<void> {
    return this.#deps.scrub.repairMetadata((path) => {
      this.#found(`${path} is missing or corrupt`);
    });
  }

  async #scrubSnapshot(pace: Pace): Promise<void> {
    const { scrub, storage, save } = this.#deps;
    const reader = scrub.isSnapshotCorrupt() ? undefined : await storage.snapshots?.open();
    if (reader !== undefined) {
      const corruption = await this.#verify(reader, pace);
      if (corruption !== '' && scrub.markCorrupt(reader)) this.#found(corruption);
    }
    if (!scrub.isSnapshotCorrupt()) return;
    this.#checkRunning();
    await save();
  }

  /** Closes `reader`. Returns a description of the corruption, or ''. */
  async #verify(reader: SnapshotReader, pace: Pace): Promise<string> {
    const { scrub, storage, stateMachine } = this.#deps;
    const interruptions: RaftError[] = [];
    const isReplaced = (): boolean =>
      storage.snapshots?.lastIndex() !== reader.meta.lastIncluded.index;
    const read: SnapshotReader['read'] = async (...range) => {
      // The open reader keeps the files on the volume, whose space the next snapshot may need.
      if (isReplaced()) throw new RaftError('ESTALE', 'a newer snapshot has replaced this one');
      try {
        const bytes = await reader.read(...range);
        await pace(bytes.length);
        return bytes;
      } catch (error) {
        if (asRaftError(error).code !== 'EIO') interruptions.push(asRaftError(error));
        throw error;
      }
    };
    const corruption = await verifySnapshot({ ...reader, read }, stateMachine);
    const [interruption] = interruptions;
    if (interruption !== undefined) throw interruption;
    if (isReplaced()) return '';
    if (corruption !== '' || (await scrub.hasIntactMeta(reader))) return corruption;
    return `the metadata of ${reader.path} is missing or corrupt`;
  }

  async #scrubLog(pace: Pace): Promise<void> {
    const { scrub, storage, state, save, submit, persist } = this.#deps;
    if ((this.#unreadable?.index ?? 0) < state.log.firstIndex()) this.#unreadable = undefined;
    const corruption = this.#unreadable ?? (await scrub.verifyLog(pace));
    if (corruption === undefined) return;
    this.#found(corruption.description);
    this.#checkRunning();
    const last = await scrub.retireSegment(corruption.index);
    this.#checkRunning();
    if (last > (storage.snapshots?.lastIndex() ?? 0) || scrub.isSnapshotCorrupt()) await save();
    this.#checkRunning();
    // A segment with entries that are not applied yet remains, and a later pass finds it again.
    submit({ type: 'compactLog', lastRemoved: last });
    await persist.drain();
  }

  #found(description: string): void {
    const { group, problems, logger } = this.#deps;
    const isFirst = this.#finding === undefined;
    this.#isPassClean = false;
    if (description === this.#finding) return;
    this.#finding = description;
    const remedy = 'the server repairs it from memory; do not restart it until then';
    problems.raise('StorageCorrupt', `${description}; ${remedy}`);
    logger.error('found a corrupt file; repairing it from memory', { group, reason: description });
    if (!isFirst) return;
    this.#endPause();
    this.#schedule();
  }

  /** Limits the read rate, except during a repair. */
  async #pace(bytes: number): Promise<void> {
    this.#checkRunning();
    this.#unpacedBytes += bytes;
    const delayMs = this.#unpacedBytes / BYTES_PER_MS;
    if (delayMs < PAUSE_MIN_MS) return;
    this.#unpacedBytes = 0;
    if (this.#finding !== undefined) return;
    const { promise, resolve } = Promise.withResolvers<undefined>();
    this.#endPause = () => {
      cancel();
      resolve(undefined);
    };
    const cancel = this.#deps.clock.after(delayMs, this.#endPause);
    await promise;
    this.#checkRunning();
  }

  #checkRunning(): void {
    if (!this.#stopped && this.#deps.mayWrite()) return;
    throw new RaftError('ECANCELED', 'the node is stopping, or its disk is closed');
  }
}
