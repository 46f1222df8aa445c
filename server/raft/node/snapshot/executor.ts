import type { Event } from '../../core/event.ts';
import type { LogIndex, PeerId } from '../../../../common/model/ids.ts';
import type {
  InstallSnapshotRequest,
  InstallSnapshotResponse,
  SnapshotMeta,
} from '../../core/message.ts';
import { asRaftError, RaftError, messageOf } from '../../../../common/model/error.ts';
import type { SnapshotStorage } from '../../storage/snapshot/snapshot-storage.ts';
import { isOutOfSpace } from '../../storage/storage-error.ts';
import type {
  SnapshotCopySource,
  SnapshotCopyClient,
  Transport,
} from '../../transport/transport.ts';
import type { Clock } from '../../clock/clock.ts';
import type { FsmCaller } from '../fsm-caller.ts';
import type { NodeStatus } from '../node-status.ts';
import { SnapshotOffers } from './offers.ts';
import type { NodeContext } from '../node-context.ts';

/** Downloads a snapshot into the storage. Implemented in `transport/snapshot/copier.ts`. */
export type CopySnapshot = (copy: {
  readonly client: SnapshotCopyClient;
  readonly meta: SnapshotMeta;
  readonly snapshots: SnapshotStorage;
  readonly clock: Clock;
  readonly signal: AbortSignal;
}) => Promise<void>;

type SnapshotDependencies = NodeContext & {
  readonly fsm: Pick<FsmCaller<unknown>, 'appliedIndex' | 'save' | 'load'>;
  readonly transport: Transport;
  readonly copySnapshot?: CopySnapshot;
  readonly newCopyId?: () => string;
};

/** A snapshot that a leader offered to this node for download. */
type SnapshotOffer = {
  readonly meta: SnapshotMeta;
  readonly from: PeerId;
  readonly copyId: string;
};

type SnapshotActivity = NodeStatus['snapshotActivity'];

/** Saves, offers and fetches snapshots (braft SnapshotExecutor). */
export class SnapshotExecutor {
  readonly #deps: SnapshotDependencies;
  readonly #offers: SnapshotOffers;
  #last: SnapshotMeta['lastIncluded'] | undefined;
  #activity: SnapshotActivity = 'idle';
  #download: { readonly offer: SnapshotOffer; readonly controller: AbortController } | undefined;
  /** The download and the save in progress. Shutdown waits for both. */
  #fetching: Promise<void> = Promise.resolve();
  #saving: Promise<void> = Promise.resolve();
  #stopped = false;

  constructor(deps: SnapshotDependencies) {
    this.#deps = deps;
    this.#offers = new SnapshotOffers(deps.clock, deps.newCopyId);
    this.#last = deps.storage.snapshots?.recovered?.lastIncluded;
  }

  activity(): SnapshotActivity {
    return this.#activity;
  }

  /**
   * Saves a snapshot of the applied state (braft do_snapshot). Succeeds without saving if nothing
   * was applied since the last one, unless that one is corrupt.
   *
   * @throws RaftError EINVAL if snapshots are disabled; EPERM if stopped; EBUSY while saving or
   * loading; or the error from the state machine or the disk.
   */
  async save(): Promise<void> {
    const { fsm, storage } = this.#deps;
    const snapshots = this.#storageToSaveTo();
    const isCorrupt = storage.scrub?.isSnapshotCorrupt() === true;
    if (fsm.appliedIndex() <= (this.#last?.index ?? 0) && !isCorrupt) return;
    this.#activity = 'saving';
    const saving = fsm.save((applied, captured) => this.#saveAt(snapshots, applied, captured));
    this.#saving = saving.catch(() => undefined);
    try {
      await saving;
    } catch (error) {
      // A disk error fails the node. A state machine error fails only this snapshot.
      const broken = error instanceof RaftError && error.code === 'EIO';
      if (broken) this.#reportUnlessStopped(error);
      throw error;
    } finally {
      this.#endActivity('saving');
    }
  }

  /** Offers the newest snapshot under a new copy ID and sends the follower an install request. */
  async offer(
    message: Omit<InstallSnapshotRequest, 'meta' | 'copyId' | 'type'>,
    send: (request: InstallSnapshotRequest) => void,
  ): Promise<void> {
    const reader = this.#stopped ? undefined : await this.#deps.storage.snapshots?.open();
    if (reader === undefined) {
      this.#deps.submit({ type: 'snapshotSendFailed', peer: message.to });
      return;
    }
    const copyId = await this.#offers.add(message.to, reader);
    send({ ...message, type: 'installSnapshotRequest', meta: reader.meta, copyId });
  }

  /** Ends the offers that a follower has installed, which would keep old snapshots on the disk. */
  responded({ from, accepted, matchIndex }: InstallSnapshotResponse): void {
    if (!accepted) return;
    this.#offers.withdrawInstalled(from, matchIndex).catch((error: unknown) => {
      this.#deps.logger.warn('cannot remove an old snapshot', { message: messageOf(error) });
    });
  }

  /** Returns the snapshot that the host `fetcher` may download under `copyId`, if any. */
  copySource(
    copyId: string,
    fetcher: string,
    isAwaited: (peer: PeerId) => boolean,
  ): SnapshotCopySource | undefined {
    return this.#offers.source(copyId, fetcher, isAwaited);
  }

  /** Downloads an offered snapshot and reports the result to the core. */
  download(offer: SnapshotOffer): Promise<void> {
    const { snapshots } = this.#deps.storage;
    this.#download?.controller.abort();
    const controller = new AbortController();
    const download = { offer, controller };
    this.#download = download;
    if (snapshots === undefined || this.#stopped) {
      this.#deps.submit(failedDownload(offer));
      return Promise.resolve();
    }
    const { signal } = controller;
    // Wait for the previous download and its installation, which use the same directory.
    this.#fetching = Promise.all([this.#fetching, this.#deps.persist.drain()])
      .then(() => this.#fetch(snapshots, offer, signal))
      .finally(() => {
        if (this.#download === download) this.#download = undefined;
      });
    return this.#fetching;
  }

  /** Aborts the current download and reports it to the core as failed. */
  abandonDownload(): void {
    if (this.#download === undefined) return;
    const { offer, controller } = this.#download;
    controller.abort();
    this.#deps.submit(failedDownload(offer));
  }

  /** Loads an installed snapshot into the state machine, once it is durable. */
  async load(meta: SnapshotMeta, durable: Promise<unknown>): Promise<void> {
    const { storage, fsm } = this.#deps;
    this.#last = meta.lastIncluded;
    this.#activity = 'loading';
    try {
      await fsm.load(meta, async () => {
        await durable;
        return storage.snapshots?.open();
      });
    } catch (error) {
      this.#reportUnlessStopped(asRaftError(error));
    } finally {
      this.#endActivity('loading');
    }
  }

  async stop(): Promise<void> {
    this.#stopped = true;
    this.#download?.controller.abort();
    await this.#offers.close();
    await this.#fetching;
  }

  #storageToSaveTo(): SnapshotStorage {
    const { snapshots } = this.#deps.storage;
    if (snapshots === undefined || this.#deps.stateMachine.onSnapshotSave === undefined) {
      throw new RaftError('EINVAL', 'Snapshot is not supported');
    }
    if (this.#stopped) throw new RaftError('EPERM', 'Is stopped');
    if (this.#activity === 'saving') throw new RaftError('EBUSY', 'Is saving another snapshot');
    if (this.#activity !== 'idle') throw new RaftError('EBUSY', 'Is loading another snapshot');
    return snapshots;
  }

  #reportUnlessStopped(error: RaftError): void {
    if (!this.#stopped) this.#deps.fail({ type: 'snapshot', error });
  }

  /** Resolves when the download and the save in progress have succeeded or failed. */
  async settled(): Promise<void> {
    await Promise.all([this.#fetching, this.#saving]);
  }

  async #saveAt(
    snapshots: SnapshotStorage,
    applied: LogIndex,
    captured: () => void,
  ): Promise<void> {
    const { stateMachine, state, submit } = this.#deps;
    const term = state.log.termAt(applied);
    if (term === undefined) throw new RaftError('ESTALE', 'the log moved past the snapshot');
    const { index: configurationIndex, ...configuration } = state.configurations.at(applied);
    const lastIncluded = { index: applied, term };
    const meta = { lastIncluded, configuration, configurationIndex };
    const callback: { failure?: { readonly error: unknown } } = {};
    const save = snapshots.save(meta, async (writer) => {
      try {
        const written = stateMachine.onSnapshotSave?.(writer);
        // The state machine has captured its state, so applying may resume.
        captured();
        await written;
      } catch (error) {
        callback.failure = { error };
        throw error;
      }
    });
    // The storage wraps errors. Report a state machine's error as such, not as a disk error.
    await save.catch((error: unknown) => {
      throw callback.failure === undefined
        ? asRaftError(error)
        : stateMachineError(callback.failure.error);
    });
    this.#last = lastIncluded;
    submit({ type: 'snapshotSaved', meta });
  }

  async #fetch(
    snapshots: SnapshotStorage,
    offer: SnapshotOffer,
    signal: AbortSignal,
  ): Promise<void> {
    const aborted = (): boolean => signal.aborted;
    if (aborted()) return;
    const { group, state, submit, clock, logger, transport, copySnapshot } = this.#deps;
    const { meta, from: peer, copyId } = offer;
    if (this.#activity === 'idle') this.#activity = 'downloading';
    const client = transport.openCopy({ group, local: state.options.id, peer, copyId });
    try {
      if (!copySnapshot) throw new RaftError('EINVAL', 'this node cannot fetch snapshots');
      await copySnapshot({ client, meta, snapshots, clock, signal });
      await this.#validateReceived(snapshots, meta, signal);
      if (!aborted()) submit({ type: 'snapshotDownloaded', meta, copyId });
    } catch (error) {
      const broken = snapshots.receivingFailure();
      if (broken !== undefined) this.#reportUnlessStopped(broken);
      if (aborted()) return;
      logger.warn('cannot download the snapshot', { peer, message: asRaftError(error).message });
      submit(failedDownload(offer));
    } finally {
      client.close();
      this.#endActivity('downloading');
    }
  }

  /** A snapshot that cannot be loaded must not replace this node's snapshot and log. */
  async #validateReceived(
    snapshots: SnapshotStorage,
    meta: SnapshotMeta,
    signal: AbortSignal,
  ): Promise<void> {
    const { stateMachine } = this.#deps;
    if (stateMachine.validateSnapshot === undefined) return;
    const received = snapshots.received(meta);
    const read: typeof received.read = async (...range) => {
      signal.throwIfAborted();
      return received.read(...range);
    };
    await stateMachine.validateSnapshot({ ...received, read }).catch((error: unknown) => {
      const text = `the content of the downloaded snapshot is invalid: ${messageOf(error)}`;
      throw new RaftError('EIO', text, { cause: error });
    });
  }

  #endActivity(activity: SnapshotActivity): void {
    if (this.#activity === activity) this.#activity = 'idle';
  }
}

function failedDownload({ meta, copyId }: SnapshotOffer): Event {
  return { type: 'snapshotDownloadFailed', meta, copyId };
}

/** Converts an error from onSnapshotSave to one that does not fail the node. */
function stateMachineError(error: unknown): RaftError {
  if (error instanceof RaftError && error.code !== 'EIO') return error;
  const message = `the state machine could not write its snapshot: ${messageOf(error)}`;
  return new RaftError(isOutOfSpace(error) ? 'ENOSPC' : 'ESTATEMACHINE', message, { cause: error });
}
