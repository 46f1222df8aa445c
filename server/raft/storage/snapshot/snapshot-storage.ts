import type { LogIndex } from '../../../../common/model/ids.ts';
import type { SnapshotMeta } from '../../core/message.ts';
import type { RaftError } from '../../../../common/model/error.ts';

/** One file in a snapshot's metadata. `size` is in bytes. */
export type SnapshotFile = {
  /** Relative name; no '..', no leading '/', no NUL. */
  readonly name: string;
  readonly size: number;
  /** CRC32C of the whole file in lower-case hex (in braft's LocalFileMeta.checksum). */
  readonly checksum: string;
};

/** Writes one snapshot into a temporary directory (braft SnapshotWriter). */
export type SnapshotWriter = {
  /** The directory to write files into. */
  readonly path: string;
  /**
   * Registers a file that was written under `path`.
   *
   * @throws RaftError EEXIST if it is already registered; EINVAL if the name is invalid.
   */
  addFile(name: string): void;
};

/** Reads one finished snapshot (braft SnapshotReader); it is not deleted while open. */
export type SnapshotReader = {
  readonly meta: SnapshotMeta;
  /** The directory with the files that `onSnapshotSave` added. */
  readonly path: string;
  readonly files: readonly SnapshotFile[];
  /**
   * Reads up to `bytesMax` bytes of a listed file; empty at its end. With `buffer`, the result may be
   * a view of it, which saves an allocation.
   *
   * @throws RaftError
   */
  read(name: string, offset: number, bytesMax: number, buffer?: Uint8Array): Promise<Uint8Array>;
  close(): Promise<void>;
};

/** The readable files of a snapshot, which may not be installed yet. @interface */
export type SnapshotFiles = Pick<SnapshotReader, 'path' | 'files' | 'read'>;

/** Receives a snapshot download. Files from an interrupted download are kept and resumed. */
export type SnapshotReceiver = {
  /** Returns the bytes received in earlier attempts; the download resumes at this offset. */
  receivedBytes(file: SnapshotFile): Promise<number>;
  write(file: SnapshotFile, offset: number, bytes: Uint8Array): Promise<void>;
  /** Checks size and checksum of every file and syncs them. @throws RaftError EIO on mismatch. */
  finish(): Promise<void>;
  /** Stops the download and keeps the received data for a later attempt at the same snapshot. */
  abandon(): Promise<void>;
};

/** The newest snapshot on disk (braft SnapshotStorage): written to temp, synced, renamed. */
export type SnapshotStorage = {
  /** The metadata of the newest snapshot at opening. */
  readonly recovered: SnapshotMeta | undefined;
  /** Opens the newest snapshot, or undefined when there is none. */
  open(): Promise<SnapshotReader | undefined>;
  /**
   * Saves a snapshot: calls `fill` with a writer, syncs the files, writes the metadata and renames
   * the directory into place. Leaves nothing behind on failure.
   *
   * @throws RaftError ESTALE if a newer snapshot was installed meanwhile; EIO; or the error from
   * `fill`.
   */
  save(meta: SnapshotMeta, fill: (writer: SnapshotWriter) => Promise<void>): Promise<void>;
  /**
   * Starts or resumes a download. Only one is kept: data of any other uncommitted download is
   * removed.
   */
  receive(meta: SnapshotMeta, files: readonly SnapshotFile[]): Promise<SnapshotReceiver>;
  /**
   * Returns the files of the finished download.
   *
   * @throws RaftError EIO if `finish` has not succeeded.
   */
  received(meta: SnapshotMeta): SnapshotFiles;
  /** The disk error that made the last download fail, if any. */
  receivingFailure(): RaftError | undefined;
  /**
   * Durably makes the downloaded snapshot the newest one.
   *
   * @throws RaftError EIO if `finish` has not succeeded; ESTALE if a newer snapshot exists.
   */
  commitReceived(meta: SnapshotMeta): Promise<void>;
  /** Index of the newest snapshot; 0 when none. */
  readonly lastIndex: () => LogIndex;
};
