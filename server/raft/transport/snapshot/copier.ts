import type { SnapshotMeta } from '../../core/message.ts';
import { RaftError, type RaftErrorCode } from '../../../../common/model/error.ts';
import { backoffMs } from '../../../../common/scheduling/backoff.ts';
import { pause } from '../../../../common/scheduling/pause.ts';
import type { Clock } from '../../clock/clock.ts';
import { checkFileName } from '../../storage/snapshot/file-name.ts';
import type {
  SnapshotFile,
  SnapshotReceiver,
  SnapshotStorage,
} from '../../storage/snapshot/snapshot-storage.ts';
import type { SnapshotCopyClient } from '../transport.ts';

/** The limits and retry settings of a snapshot download. */
export type CopyLimits = {
  readonly filesMax: number;
  readonly totalBytesMax: number;
  /** The size of one request in bytes; at most 1 MiB. */
  readonly chunkBytes: number;
  /** The maximum number of concurrent chunk requests. */
  readonly chunksInFlight: number;
  /** The maximum number of consecutive failed requests, counted across all chunks. */
  readonly failuresMax: number;
  /** The delay after the first failure. It doubles up to the maximum. */
  readonly retryDelayMinMs: number;
  readonly retryDelayMaxMs: number;
};

export const DEFAULT_COPY_LIMITS: CopyLimits = {
  filesMax: 10_000,
  totalBytesMax: 2 ** 40,
  chunkBytes: 524_288,
  chunksInFlight: 3,
  failuresMax: 30,
  retryDelayMinMs: 50,
  retryDelayMaxMs: 1_000,
};

type CopyOptions = {
  readonly client: SnapshotCopyClient;
  readonly clock: Pick<Clock, 'after'>;
  readonly signal: AbortSignal;
  readonly limits?: Partial<CopyLimits>;
};

/** Transient errors, which are retried. Any other error ends the download. */
const TRANSIENT_ERRORS: ReadonlySet<RaftErrorCode> = new Set<RaftErrorCode>([
  'EAGAIN',
  'EBUSY',
  'EHOSTUNREACH',
  'EHOSTDOWN',
  'EINTR',
  'ETIMEDOUT',
]);

/**
 * Lists the files of an offered snapshot and validates their names and sizes, because the names
 * become local paths.
 *
 * @throws RaftError EINVAL for an invalid or oversized list; ENOENT if the offer has expired;
 * ECANCELED if aborted; the last error if the peer stays unreachable.
 */
export async function listSnapshotFiles(options: CopyOptions): Promise<readonly SnapshotFile[]> {
  const limits = { ...DEFAULT_COPY_LIMITS, ...options.limits };
  const retries = new Retries(options, limits);
  const files = await retries.run(() => options.client.list(options.signal));
  checkFiles(files, limits);
  return files;
}

/**
 * Downloads the files into `receiver` with several chunks in flight, resuming an earlier download.
 * Resolves when all files are verified and synced. On failure the receiver keeps the partial data.
 *
 * @throws RaftError as `listSnapshotFiles`; EIO if a file is shorter than listed or the receiver
 * fails.
 */
export async function copySnapshot(
  options: CopyOptions & {
    readonly files: readonly SnapshotFile[];
    readonly receiver: SnapshotReceiver;
  },
): Promise<void> {
  const { files, receiver, signal } = options;
  const limits = { ...DEFAULT_COPY_LIMITS, ...options.limits };
  // A permanent failure of one chunk aborts the others.
  const failed = new AbortController();
  const bounded = { ...options, signal: AbortSignal.any([signal, failed.signal]) };
  const copy = new Copy(bounded, limits);
  try {
    checkFiles(files, limits);
    for (const file of files) await copy.fetch(file, receiver);
    await copy.drain();
    throwIfAborted(signal);
    await receiver.finish();
  } catch (error) {
    failed.abort();
    await copy.settle();
    await receiver.abandon();
    throw error;
  }
}

/**
 * Downloads an offered snapshot into `snapshots` without installing it. Implements
 * `NodeOptions.copySnapshot`.
 *
 * @throws RaftError as `copySnapshot`.
 */
export async function fetchSnapshot(
  options: CopyOptions & { readonly meta: SnapshotMeta; readonly snapshots: SnapshotStorage },
): Promise<void> {
  const files = await listSnapshotFiles(options);
  const receiver = await options.snapshots.receive(options.meta, files);
  await copySnapshot({ ...options, files, receiver });
}

/** Pipelines chunk requests and writes the chunks in request order. */
class Copy {
  readonly #options: CopyOptions;
  readonly #limits: CopyLimits;
  readonly #retries: Retries;
  readonly #chunks: {
    readonly bytes: Promise<Uint8Array>;
    write(bytes: Uint8Array): Promise<void>;
  }[] = [];

  constructor(options: CopyOptions, limits: CopyLimits) {
    this.#options = options;
    this.#limits = limits;
    this.#retries = new Retries(options, limits);
  }

  async fetch(file: SnapshotFile, receiver: SnapshotReceiver): Promise<void> {
    const { chunkBytes, chunksInFlight } = this.#limits;
    if (file.size === 0) await receiver.write(file, 0, new Uint8Array(0));
    let offset = await receiver.receivedBytes(file);
    while (offset < file.size) {
      const start = offset;
      const length = Math.min(chunkBytes, file.size - start);
      if (this.#chunks.length >= chunksInFlight) await this.#writeFirst();
      const bytes = this.#readChunk(file, start, length);
      // The error is thrown when this chunk is written; avoid an unhandled rejection until then.
      bytes.catch(() => undefined);
      this.#chunks.push({ bytes, write: (chunk) => receiver.write(file, start, chunk) });
      offset += length;
    }
  }

  /** Writes all chunks that are still in flight. */
  async drain(): Promise<void> {
    while (this.#chunks.length > 0) await this.#writeFirst();
  }

  /** Waits until every request in flight has succeeded or failed. */
  async settle(): Promise<void> {
    await Promise.allSettled(this.#chunks.map(({ bytes }) => bytes));
  }

  async #writeFirst(): Promise<void> {
    const [chunk] = this.#chunks;
    if (chunk === undefined) return;
    const bytes = await chunk.bytes;
    this.#chunks.shift();
    await chunk.write(bytes);
  }

  async #readChunk(file: SnapshotFile, start: number, length: number): Promise<Uint8Array> {
    const { client, signal } = this.#options;
    const parts: Uint8Array[] = [];
    let received = 0;
    while (received < length) {
      const at = start + received;
      const bytesMax = length - received;
      const part = await this.#retries.run(() => client.read(file.name, at, { bytesMax, signal }));
      if (part.length === 0 || part.length > bytesMax) {
        throw new RaftError(
          'EIO',
          `the size of ${file.name} differs from the file list: unexpected chunk length at offset ${at}`,
        );
      }
      parts.push(part);
      received += part.length;
    }
    const [only] = parts;
    return only !== undefined && parts.length === 1 ? only : Buffer.concat(parts);
  }
}

/** Retries transient errors with exponential backoff. Any success resets the failure count. */
class Retries {
  readonly #options: CopyOptions;
  readonly #limits: CopyLimits;
  #failures = 0;

  constructor(options: CopyOptions, limits: CopyLimits) {
    this.#options = options;
    this.#limits = limits;
  }

  async run<T>(attempt: () => Promise<T>): Promise<T> {
    for (;;) {
      throwIfAborted(this.#options.signal);
      try {
        const result = await attempt();
        this.#failures = 0;
        return result;
      } catch (error) {
        if (!(error instanceof RaftError) || !TRANSIENT_ERRORS.has(error.code)) throw error;
        if (++this.#failures > this.#limits.failuresMax) throw error;
      }
      await this.#pause();
    }
  }

  #pause(): Promise<void> {
    const { signal, clock } = this.#options;
    const { retryDelayMinMs: firstMs, retryDelayMaxMs: lastMs } = this.#limits;
    return pause(clock, backoffMs({ firstMs, lastMs }, this.#failures - 1), signal);
  }
}

/** @throws RaftError EINVAL if the file list is invalid or too large. */
function checkFiles(files: readonly SnapshotFile[], limits: CopyLimits): void {
  if (files.length > limits.filesMax) {
    throw new RaftError('EINVAL', `the snapshot lists ${files.length} files, more than allowed`);
  }
  const names = new Set<string>();
  let totalBytes = 0;
  for (const { name, size } of files) {
    checkFileName(name);
    if (names.has(name)) throw new RaftError('EINVAL', `the snapshot lists ${name} twice`);
    if (!Number.isSafeInteger(size) || size < 0) {
      throw new RaftError('EINVAL', `the snapshot lists an invalid size for ${name}`);
    }
    names.add(name);
    totalBytes += size;
  }
  if (totalBytes > limits.totalBytesMax) {
    throw new RaftError('EINVAL', `the snapshot has ${totalBytes} bytes, more than allowed`);
  }
}

function throwIfAborted(signal: AbortSignal): void {
  if (signal.aborted) throw new RaftError('ECANCELED', 'the copy was cancelled');
}
