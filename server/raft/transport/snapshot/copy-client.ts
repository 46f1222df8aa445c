import type { ChannelCredentials, ClientUnaryCall, ServiceError } from '@grpc/grpc-js';
import {
  RaftServiceClient,
  type ReadSnapshotFileResponse,
} from '../../../../proto/gen/raft/v1/raft.ts';
import { ChannelPool } from '../../../../proto/grpc/channel-pool.ts';
import type { PeerId } from '../../../../proto/model/ids.ts';
import { peerAddress } from '../../../../proto/model/peer-id.ts';
import { crc32c } from '../../../../proto/model/crc32c.ts';
import { RaftError } from '../../../../proto/model/error.ts';
import type { Clock } from '../../clock/clock.ts';
import type { SnapshotFile } from '../../storage/snapshot/snapshot-storage.ts';
import { raftErrorFrom } from '../grpc-status.ts';
import { PEER_MESSAGE_BYTES_MAX, peerChannelOptions } from '../peer-channel-options.ts';
import { metadataWith, type SharedSecret } from '../shared-secret.ts';
import type { SnapshotCopyClient } from '../transport.ts';

export type CopyTarget = {
  readonly group: string;
  readonly peer: PeerId;
  readonly copyId: string;
  readonly timeoutMs: number;
  readonly clock: Pick<Clock, 'after'>;
  readonly secret: SharedSecret | undefined;
  readonly credentials: ChannelCredentials;
  /** Called once, when the client is closed. */
  readonly closed: () => void;
};

type Callback<T> = (error: ServiceError | null, response: T) => void;

/** Downloads snapshot files over a separate connection, so that they do not delay heartbeats. */
export class GrpcSnapshotCopyClient implements SnapshotCopyClient {
  readonly #target: CopyTarget;
  readonly #address: string;
  readonly #pool: ChannelPool<RaftServiceClient>;
  /** The client of the latest call. */
  #latest: RaftServiceClient | undefined;
  #isClosed = false;
  #isUrgent = false;

  constructor(target: CopyTarget) {
    this.#target = target;
    this.#address = peerAddress(target.peer);
    this.#pool = new ChannelPool(
      target.credentials,
      peerChannelOptions(this.#address, PEER_MESSAGE_BYTES_MAX),
      (...args) => new RaftServiceClient(...args),
    );
  }

  async list(signal: AbortSignal): Promise<readonly SnapshotFile[]> {
    const { group, peer, copyId } = this.#target;
    const request = { group, peer, copyId };
    const { files } = await this.#call<{ files: SnapshotFile[] }>(signal, (client, callback) =>
      client.listSnapshotFiles(request, metadataWith(this.#target.secret), callback),
    );
    return files;
  }

  async read(
    name: string,
    offset: number,
    { bytesMax, signal }: { readonly bytesMax: number; readonly signal: AbortSignal },
  ): Promise<Uint8Array> {
    const { group, peer, copyId } = this.#target;
    const request = { group, peer, copyId, name, offset, bytesMax };
    const { data, checksum, urgent } = await this.#call<ReadSnapshotFileResponse>(
      signal,
      (client, callback) =>
        client.readSnapshotFile(request, metadataWith(this.#target.secret), callback),
    );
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
    this.#pool[Symbol.dispose]();
    this.#target.closed();
  }

  #call<T>(
    signal: AbortSignal,
    start: (client: RaftServiceClient, callback: Callback<T>) => ClientUnaryCall,
  ): Promise<T> {
    if (signal.aborted || this.#isClosed) return Promise.reject(cancelled());
    const { timeoutMs, clock, peer } = this.#target;
    const { promise, resolve, reject } = Promise.withResolvers<T>();
    const client = this.#pool.to(this.#address);
    this.#latest = client;
    const call = start(client, (error, response) => {
      if (error === null) resolve(response);
      else reject(signal.aborted ? cancelled() : raftErrorFrom(error));
    });
    // A gRPC deadline would depend on the wall clock.
    const cancelTimeout = clock.after(timeoutMs, () => {
      reject(new RaftError('ETIMEDOUT', `no response from ${peer} within ${timeoutMs} ms`));
      call.cancel();
      // The connection may be dead, but an earlier timeout may already have replaced it.
      if (client === this.#latest) this.#pool.drop(this.#address);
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
