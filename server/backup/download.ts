import { setTimeout } from 'node:timers/promises';
import {
  ELECTIONS_MAX,
  isPlainName,
  type SourceFile,
  type BackupSource,
} from '../../common/backup/manifest.ts';
import type { BackupResponse } from '../../proto/gen/atomic/v1/atomic.ts';
import { checksumText, crc32c } from '../../common/files/crc32c.ts';
import { messageOf } from '../../common/model/error.ts';
import type { PeerId } from '../../common/model/ids.ts';
import type { MembershipClient } from '../../client/admin/membership-client.ts';
import { MembershipError } from '../../client/errors/membership-error.ts';
import { RESEND_BACKOFF } from '../../common/session/retry.ts';
import { BackupError, checkNotInterrupted } from './backup-error.ts';
import { shortPeerIds } from '../../common/model/peer-id.ts';
import { backoffMs } from '../../common/scheduling/backoff.ts';

export type DownloadOptions = {
  readonly group: string;
  /** The member to back up. Default: the leader. */
  readonly peer: PeerId | undefined;
  /** Accepts a snapshot that may lack acknowledged writes, and marks it as stale. */
  readonly allowStale: boolean;
  /** Maximum retries while the member or its quorum is unavailable. */
  readonly maxRetry: number;
  /** Limits the whole transfer, in milliseconds. */
  readonly timeoutMs: number;
  /** Cancels the transfer. */
  readonly signal: AbortSignal;
};

/** A snapshot that a member has begun to send. Disposing of it cancels the transfer. */
export type Download = BackupSource & AsyncDisposable & { readonly peer: PeerId };

/** Failures after which a new attempt may find a leader or reach the member. */
const TRANSIENT = ['EAGAIN', 'EHOSTDOWN', 'EHOSTUNREACH', 'EPERM', 'UNAVAILABLE'];

/**
 * Starts to download a new snapshot of a running member. Unless `allowStale` is set, it includes
 * every write that was acknowledged before this call. `client` should not retry by itself.
 *
 * @throws BackupError ClusterUnavailable or AccessDenied, as do the streams of the files.
 */
export async function startDownload(
  client: MembershipClient,
  options: DownloadOptions,
): Promise<Download> {
  for (let failures = 1; ; failures++) {
    try {
      return await download(client, options.peer ?? (await client.getLeader()), options);
    } catch (error) {
      const isTransient = error instanceof MembershipError && TRANSIENT.includes(error.code);
      checkNotInterrupted(options.signal);
      if (!isTransient || failures > options.maxRetry) throw clusterFailure(error);
      const delayMs = 10 * backoffMs(RESEND_BACKOFF, failures, Math.random());
      await setTimeout(delayMs, undefined, { signal: options.signal }).catch(() => undefined);
      checkNotInterrupted(options.signal);
    }
  }
}

function clusterFailure(cause: unknown): BackupError {
  const code = cause instanceof MembershipError ? cause.code : '';
  const isDenied = cause instanceof MembershipError && cause.isDenied;
  const reason = isDenied ? 'AccessDenied' : 'ClusterUnavailable';
  // EAGAIN means that there is no leader or that it could not confirm a member.
  const alternatives =
    '; if the group has lost its quorum, stop a member and back up its --data-path, or accept a ' +
    'stale backup with --peer and --allow-stale';
  const text = `${messageOf(cause)}${code === 'EAGAIN' ? alternatives : ''}`;
  return new BackupError(reason, text, { cause });
}

async function download(
  client: MembershipClient,
  peer: PeerId,
  options: DownloadOptions,
): Promise<Download> {
  const responses = client.backup(peer, options);
  const first = await nextOf(responses).catch((error: unknown) => {
    throw withFullVolumeRemedy(error, peer);
  });
  const { clusterId, lineage, lastIncludedIndex, lastIncludedTerm, linearizable } = first;
  return {
    peer,
    description: {
      group: options.group,
      ...(clusterId !== '' && { clusterId }),
      ...(lineage !== '' && { lineage }),
      lastIncludedIndex,
      lastIncludedTerm,
      ...(first.elections.length > 0 && { elections: first.elections.slice(-ELECTIONS_MAX) }),
      consistency: linearizable ? 'linearizable' : 'stale',
    },
    files: new Transfer(peer, responses, first, options.signal).files(),
    [Symbol.asyncDispose]: async () => {
      await responses.return(undefined);
    },
  };
}

/** A member saves a snapshot on its own volume before it sends it. */
function withFullVolumeRemedy(error: unknown, peer: PeerId): unknown {
  if (!(error instanceof MembershipError) || error.code !== 'ENOSPC') return error;
  const cause = `the data volume of ${shortPeerIds(peer)} has no space for a snapshot (${error.message})`;
  const remedy =
    'free space on it, back up another member with --peer, or stop a member and back up its ' +
    '--data-path to another volume';
  return new Error(`${cause}; ${remedy}`, { cause: error });
}

/** Splits the responses of a Backup call into files and checks that they are complete. */
class Transfer {
  readonly #peer: PeerId;
  readonly #responses: AsyncGenerator<BackupResponse>;
  readonly #signal: AbortSignal;
  /** The next chunk to consume. Undefined after the last one. */
  #chunk: BackupResponse | undefined;

  constructor(
    peer: PeerId,
    responses: AsyncGenerator<BackupResponse>,
    first: BackupResponse,
    signal: AbortSignal,
  ) {
    this.#signal = signal;
    this.#peer = peer;
    this.#responses = responses;
    this.#chunk = first;
  }

  *files(): Generator<SourceFile> {
    while (this.#chunk !== undefined) {
      const { file: name } = this.#chunk;
      if (!isPlainName(name)) throw new Error(`the server sent an invalid file name: ${name}`);
      yield { name, bytes: this.#bytes(this.#chunk) };
    }
  }

  async *#bytes({ file, fileSize, fileChecksum }: BackupResponse): AsyncGenerator<Uint8Array> {
    let size = 0;
    let checksum = 0;
    while (this.#chunk?.file === file) {
      const { data, offset, last } = this.#chunk;
      if (offset !== size) throw new Error(`${file}: a chunk is missing at offset ${size}`);
      checksum = crc32c(data, checksum);
      size += data.length;
      yield data;
      this.#chunk = last ? undefined : await this.#nextChunk();
    }
    if (size !== fileSize) throw new Error(`${file}: got ${size} bytes instead of ${fileSize}`);
    if (fileChecksum === '' || fileChecksum === checksumText(checksum)) return;
    throw new Error(
      `${file} of ${shortPeerIds(this.#peer)} does not match its checksum; back up another member with --peer`,
    );
  }

  async #nextChunk(): Promise<BackupResponse> {
    try {
      return await nextOf(this.#responses);
    } catch (cause) {
      checkNotInterrupted(this.#signal);
      const isLate = cause instanceof MembershipError && cause.code === 'ETIMEDOUT';
      const remedy = isLate ? 'raise --timeout-ms' : 'try again when the group has a leader';
      const text = `the transfer from ${shortPeerIds(this.#peer)} broke off (${messageOf(cause)}); ${remedy}`;
      throw new BackupError('ClusterUnavailable', text, { cause });
    }
  }
}

async function nextOf(responses: AsyncGenerator<BackupResponse>): Promise<BackupResponse> {
  const next = await responses.next();
  if (next.done === true) throw new Error('the server ended the backup before its last chunk');
  return next.value;
}
