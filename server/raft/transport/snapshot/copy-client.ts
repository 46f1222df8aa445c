import type { Client } from '@grpc/grpc-js';
import { RaftServiceService as METHODS } from '../../../../proto/gen/raft/v1/raft.ts';
import type { UnaryMethod } from '../../../../common/grpc/unary-call.ts';
import type { PeerId } from '../../../../common/model/ids.ts';
import { peerAddress } from '../../../../common/model/peer-id.ts';
import { crc32c } from '../../../../common/files/crc32c.ts';
import { RaftError } from '../../../../common/model/error.ts';
import type { Clock } from '../../clock/clock.ts';
import type { SnapshotFile } from '../../storage/snapshot/snapshot-storage.ts';
import { raftErrorFrom } from '../grpc-status.ts';
import type { MemberChannels } from '../member-channels.ts';
import type { SnapshotCopyClient } from '../transport.ts';

/** The timeout doubles whenever it expires, up to this multiple. */
const TIMEOUT_FACTOR_MAX = 8;

export type CopyTarget = {
  readonly group: string;
  readonly peer: PeerId;
  readonly copyId: string;
  readonly timeoutMs: number;
  readonly clock: Pick<Clock, 'after'>;
  readonly members: MemberChannels;
  /** Called once, when the client is closed. */
  readonly closed: () => void;
};

/** Downloads snapshot files over a separate connection, so that they do not delay heartbeats. */
export class GrpcSnapshotCopyClient implements SnapshotCopyClient {
  readonly #target: CopyTarget;
  readonly #address: string;
  readonly #channels: MemberChannels;
  /** The client of the latest call. */
  #latest: Client | undefined;
  #timeoutMs: number;
  #isClosed = false;
  #isUrgent = false;

  constructor(target: CopyTarget) {
    this.#target = target;
    this.#timeoutMs = target.timeoutMs;
    this.#address = peerAddress(target.peer);
    this.#channels = target.members.separate();
  }

  async list(signal: AbortSignal): Promise<readonly SnapshotFile[]> {
    const { group, peer, copyId } = this.#target;
    const request = { group, peer, copyId };
    const { files } = await this.#call(METHODS.listSnapshotFiles, request, signal);
    return files;
  }

  async read(
    name: string,
    offset: number,
    { bytesMax, signal }: { readonly bytesMax: number; readonly signal: AbortSignal },
  ): Promise<Uint8Array> {
    const { group, peer, copyId } = this.#target;
    const request = { group, peer, copyId, name, offset, bytesMax };
    const { data, checksum, urgent } = await this.#call(METHODS.readSnapshotFile, request, signal);
    if (crc32c(data) !== checksum || data.length > bytesMax) {
      // EAGAIN makes the copier retry: only this transfer is known to be corrupt, not the file.
      throw new RaftError(
        'EAGAIN',
        `the chunk of ${name} at offset ${offset} was corrupted in transit`,
      );
    }
    this.#isUrgent = urgent;
    return data;
  }

  isUrgent(): boolean {
    return this.#isUrgent;
  }

  close(): void {
    this.#isClosed = true;
    this.#channels[Symbol.dispose]();
    this.#target.closed();
  }

  #call<Request, Response>(
    { path, requestSerialize, responseDeserialize }: UnaryMethod<Request, Response>,
    request: NoInfer<Request>,
    signal: AbortSignal,
  ): Promise<Response> {
    if (signal.aborted || this.#isClosed) return Promise.reject(cancelled());
    const { clock, peer } = this.#target;
    const timeoutMs = this.#timeoutMs;
    const { promise, resolve, reject } = Promise.withResolvers<Response>();
    const client = this.#channels.to(this.#address);
    this.#latest = client;
    const call = client.makeUnaryRequest(
      path,
      requestSerialize,
      responseDeserialize,
      request,
      this.#channels.metadata(),
      (error, response) => {
        if (response !== undefined) resolve(response);
        else reject(signal.aborted || error === null ? cancelled() : raftErrorFrom(error));
      },
    );
    // A gRPC deadline would depend on the wall clock.
    const cancelTimeout = clock.after(timeoutMs, () => {
      reject(new RaftError('ETIMEDOUT', `no response from ${peer} within ${timeoutMs} ms`));
      call.cancel();
      // Otherwise a link on which every chunk takes longer would never deliver the snapshot.
      this.#timeoutMs = Math.min(2 * timeoutMs, TIMEOUT_FACTOR_MAX * this.#target.timeoutMs);
      // The connection may be dead, but an earlier timeout may already have replaced it.
      if (client === this.#latest) this.#channels.drop(this.#address);
    });
    const cancel = (): void => {
      call.cancel();
    };
    signal.addEventListener('abort', cancel, { once: true });
    return promise.finally(() => {
      cancelTimeout();
      signal.removeEventListener('abort', cancel);
    });
  }
}

function cancelled(): RaftError {
  return new RaftError('ECANCELED', 'the copy was cancelled');
}
