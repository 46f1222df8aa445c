import type { ChannelCredentials, ClientUnaryCall, ServiceError } from '@grpc/grpc-js';
import {
  RaftServiceClient,
  type ReadSnapshotFileResponse,
} from '../../../../proto/gen/raft/v1/raft.ts';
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
  #client: RaftServiceClient;
  #isClosed = false;
  #isUrgent = false;

  constructor(target: CopyTarget) {
    this.#target = target;
    this.#client = clientOf(target);
  }

  async list(signal: AbortSignal): Promise<readonly SnapshotFile[]> {
    const { group, peer, copyId } = this.#target;
    const request = { group, peer, copyId };
    const { files } = await this.#call<{ files: SnapshotFile[] }>(signal, (callback) =>
      this.#client.listSnapshotFiles(request, metadataWith(this.#target.secret), callback),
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
      (callback) =>
        this.#client.readSnapshotFile(request, metadataWith(this.#target.secret), callback),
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
    this.#client.close();
    this.#target.closed();
  }

  #call<T>(signal: AbortSignal, start: (callback: Callback<T>) => ClientUnaryCall): Promise<T> {
    if (signal.aborted) return Promise.reject(cancelled());
    const { timeoutMs, clock, peer } = this.#target;
    const { promise, resolve, reject } = Promise.withResolvers<T>();
    const client = this.#client;
    const call = start((error, response) => {
      if (error === null) resolve(response);
      else reject(signal.aborted ? cancelled() : raftErrorFrom(error));
    });
    // A gRPC deadline would depend on the wall clock.
    const cancelTimeout = clock.after(timeoutMs, () => {
      reject(new RaftError('ETIMEDOUT', `no response from ${peer} within ${timeoutMs} ms`));
      call.cancel();
      this.#replace(client);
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

  /**
   * A retry needs a new connection. If a Kubernetes node does not know the leader's Service yet, the
   * first attempt hangs until the kernel gives up after two minutes, and grpc-js waits for it.
   */
  #replace(failed: RaftServiceClient): void {
    if (this.#isClosed || failed !== this.#client) return;
    failed.close();
    this.#client = clientOf(this.#target);
  }
}

function clientOf({ peer, credentials }: CopyTarget): RaftServiceClient {
  const address = peerAddress(peer);
  const options = peerChannelOptions(address, PEER_MESSAGE_BYTES_MAX);
  return new RaftServiceClient(address, credentials, options);
}

function cancelled(): RaftError {
  return new RaftError('ECANCELED', 'the copy was cancelled');
}
