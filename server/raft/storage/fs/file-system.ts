/**
 * The file system interface of the storage layer. `node-file-system.ts` implements it on a real
 * disk; the simulator's implementation adds crashes, torn writes and failing syncs. Paths are
 * separated by '/'. Errors have a Node-style `code` such as 'ENOENT', 'ENOSPC' or 'EIO'.
 */
export type FileSystem = {
  /** `create` makes a new empty file or truncates an existing one; `write` opens an existing one. */
  open(path: string, mode: 'read' | 'write' | 'create'): Promise<FileHandle>;
  /** Creates a directory whose parent exists. Succeeds if the directory already exists. */
  makeDirectory(path: string): Promise<void>;
  /** Returns the sorted names in a directory. */
  list(path: string): Promise<readonly string[]>;
  /** Returns the size in bytes and the kind, or undefined if the path does not exist. */
  stat(path: string): Promise<{ readonly size: number; readonly directory: boolean } | undefined>;
  readFile(path: string): Promise<Uint8Array>;
  /** Renames atomically. Durable only after `syncDirectory` of the parent. */
  rename(from: string, to: string): Promise<void>;
  /** Gives a file a second name that does not exist yet (a hard link). */
  link(from: string, to: string): Promise<void>;
  /** Removes a file or a directory tree. Succeeds if the path does not exist. */
  remove(path: string): Promise<void>;
  /** Makes creations, renames and removals in this directory durable. */
  syncDirectory(path: string): Promise<void>;
  /** The bytes available for new files on the volume of `path`; Infinity if that is unknown. */
  freeBytes(path: string): number;
};

/** An open file. Disposing of it closes it. */
export type FileHandle = AsyncDisposable & {
  readonly size: () => Promise<number>;
  /** Fills `target` from `position`; returns how many bytes were read (fewer at the end). */
  read(target: Uint8Array, position: number): Promise<number>;
  /** Synchronous `read`, for short reads that are almost always served from the page cache. */
  readNow(target: Uint8Array, position: number): number;
  /** Synchronously writes all of `bytes` at `position` into the page cache. */
  writeNow(bytes: Uint8Array, position: number): void;
  /** Makes everything written before this call durable (fdatasync). Never retried on failure. */
  sync(): Promise<void>;
  truncate(size: number): Promise<void>;
  close(): Promise<void>;
};
