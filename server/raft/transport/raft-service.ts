import type { handleUnaryCall } from '@grpc/grpc-js';
import {
  RaftServiceService,
  type ListSnapshotFilesRequest,
  type ReadSnapshotFileRequest,
  type ReadSnapshotFileResponse,
} from '../../../proto/gen/raft/v1/raft.ts';
import { toPeerId } from '../../../common/model/peer-id.ts';
import { crc32c } from '../../../common/files/crc32c.ts';
import { RaftError } from '../../../common/model/error.ts';
import type { Logger } from '../../../common/logging/logger.ts';
import { callerAddress } from './caller-address.ts';
import { grpcErrorOf } from './grpc-status.ts';
import { STREAM_FRAMES } from './peer/frame-stream.ts';
import type { IncomingCall } from './peer/incoming-stream.ts';
import type { NetworkTransport } from './peer/network-transport.ts';
import type { SnapshotCopySource } from './transport.ts';

/** The maximum size of a snapshot chunk in bytes. */
export const COPY_CHUNK_BYTES_MAX = 1_048_576;

/** The definition of raft.v1.RaftService that `raftService` implements: frames stay encoded. */
export const RAFT_SERVICE = { ...RaftServiceService, streamFrames: STREAM_FRAMES };

/** Returns the handlers of `RAFT_SERVICE`. The port must require the transport's secret. */
export function raftService(transport: NetworkTransport) {
  let readsRunning = 0;
  const readChunk = async (
    request: ReadSnapshotFileRequest,
    reader: string,
  ): Promise<ReadSnapshotFileResponse> => {
    const source = offeredCopy(transport, request, reader);
    checkRead(source, request);
    if (readsRunning >= transport.limits.copyReadsMax) {
      throw new RaftError('EBUSY', 'too many snapshot chunks are being read');
    }
    readsRunning++;
    try {
      return await readFrom(source, request);
    } finally {
      readsRunning--;
    }
  };
  const listFiles = (request: ListSnapshotFilesRequest, reader: string) => ({
    files: [...offeredCopy(transport, request, reader).files],
  });
  return {
    streamFrames: (call: IncomingCall): void => {
      transport.accept(call);
    },
    listSnapshotFiles: unaryHandler(transport.logger, listFiles),
    readSnapshotFile: unaryHandler(transport.logger, readChunk),
  };
}

/**
 * Adapts an async function to a unary gRPC handler. Converts a RaftError to a status. Any other
 * error is logged, because the caller gets only INTERNAL. `serve` receives the caller's IP address.
 */
export function unaryHandler<Request, Response>(
  logger: Pick<Logger, 'error'>,
  serve: (request: Request, caller: string) => Response | Promise<Response>,
): handleUnaryCall<Request, Response> {
  return (call, callback) => {
    const respond = async () => serve(call.request, callerAddress(call));
    respond().then(
      (response) => {
        callback(null, response);
      },
      (error: unknown) => {
        if (!(error instanceof RaftError)) {
          const stack = error instanceof Error ? error.stack : undefined;
          logger.error('a call failed unexpectedly', {
            method: call.getPath(),
            error: stack ?? String(error),
          });
        }
        callback(grpcErrorOf(error));
      },
    );
  };
}

function offeredCopy(
  transport: NetworkTransport,
  request: { readonly group: string; readonly peer: string; readonly copyId: string },
  reader: string,
): SnapshotCopySource {
  const { group, copyId } = request;
  const source = transport.findCopy({ group, peer: toPeerId(request.peer), copyId, reader });
  if (source === undefined) {
    throw new RaftError('ENOENT', 'this snapshot is not offered, or the offer has expired');
  }
  return source;
}

function checkRead(source: SnapshotCopySource, request: ReadSnapshotFileRequest): void {
  const { name, offset, bytesMax } = request;
  if (bytesMax < 1 || bytesMax > COPY_CHUNK_BYTES_MAX) {
    throw new RaftError(
      'EINVAL',
      `the chunk size must be between 1 and ${COPY_CHUNK_BYTES_MAX} bytes`,
    );
  }
  const file = source.files.find((listed) => listed.name === name);
  // Only names from the snapshot's file list reach the file system, which prevents path traversal.
  if (file === undefined) throw new RaftError('EACCES', 'this file is not part of the snapshot');
  if (offset < 0 || offset > file.size) {
    throw new RaftError('EINVAL', `the offset is outside of ${name}`);
  }
}

async function readFrom(
  source: SnapshotCopySource,
  { name, offset, bytesMax }: ReadSnapshotFileRequest,
): Promise<ReadSnapshotFileResponse> {
  const data = await source.read(name, offset, bytesMax);
  const size = source.files.find((listed) => listed.name === name)?.size ?? 0;
  const urgent = source.isUrgent?.() ?? false;
  return { data, checksum: crc32c(data), last: offset + data.length >= size, urgent };
}
