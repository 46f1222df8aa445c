import { status, type Client, type ClientReadableStream, type ServiceError } from '@grpc/grpc-js';
import { MEMBER_METADATA } from '../../../../common/grpc/call-metadata.ts';
import { KEYSPACE_METADATA } from '../../../../common/model/keyspace.ts';
import {
  WatchServiceService,
  type MissingMember,
  type WatchCallsRequest,
  type WatchCallsResponse,
} from '../../../../proto/gen/atomic/v1/watch.ts';
import type { MemberChannels } from '../../../raft/transport/member-channels.ts';
import type { OriginMetadata } from '../counters/origin.ts';

/** A member responds once for each update. After this many without a response, it is missing. */
const SILENT_UPDATES_MAX = 3;
const SILENT = 'it does not respond';

type Member = {
  stream: ClientReadableStream<WatchCallsResponse> | undefined;
  /** The client on which `stream` was opened. */
  client?: Client;
  silentUpdates: number;
  /** Why its calls are missing. */
  reason: string | undefined;
};

type MemberStreamsOptions = {
  readonly channels: MemberChannels;
  readonly origin: OriginMetadata;
  readonly keyspace: string;
  readonly request: WatchCallsRequest;
  readonly receive: (response: WatchCallsResponse) => void;
};

/** The streams from the other members for one watcher. They use this member's credentials. */
export class MemberStreams {
  readonly #options: MemberStreamsOptions;
  readonly #members = new Map<string, Member>();

  constructor(options: MemberStreamsOptions) {
    this.#options = options;
  }

  /** Follows the membership and reopens failed streams. Call it once in each interval. */
  update(addresses: readonly string[]): void {
    for (const [address, member] of this.#members) {
      if (addresses.includes(address)) {
        if (++member.silentUpdates >= SILENT_UPDATES_MAX) member.reason ??= SILENT;
      } else {
        member.stream?.cancel();
        this.#members.delete(address);
      }
    }
    for (const address of addresses) {
      const added = { stream: undefined, silentUpdates: 0, reason: undefined };
      const member: Member = this.#members.get(address) ?? added;
      this.#members.set(address, member);
      const client = this.#options.channels.to(address, {
        isOneServer: true,
        awaitsResponse: true,
      });
      if (member.stream === undefined) member.stream = this.#open(address, member, client);
      else if (client !== member.client) member.stream.cancel();
    }
  }

  missing(): MissingMember[] {
    return [...this.#members].flatMap(([member, { reason }]) =>
      reason === undefined ? [] : [{ member, reason }],
    );
  }

  close(): void {
    this.update([]);
  }

  #open(address: string, member: Member, client: Client): ClientReadableStream<WatchCallsResponse> {
    const { channels, origin, keyspace, request, receive } = this.#options;
    const { path, requestSerialize, responseDeserialize } = WatchServiceService.watchCalls;
    const metadata = channels.metadata();
    metadata.merge(origin.current());
    metadata.set(MEMBER_METADATA, 'true');
    metadata.set(KEYSPACE_METADATA, keyspace);
    member.client = client;
    return client
      .makeServerStreamRequest(path, requestSerialize, responseDeserialize, request, metadata)
      .on('data', (response: WatchCallsResponse) => {
        channels.recordResponse(address);
        member.silentUpdates = 0;
        member.reason = undefined;
        receive(response);
      })
      .on('error', (error: ServiceError) => {
        if (error.code !== status.CANCELLED) channels.recordResponse(address);
        member.stream = undefined;
        member.reason = reasonOf(error);
      });
  }
}

function reasonOf({ code, details }: ServiceError): string {
  if (code === status.UNAVAILABLE) return 'it cannot be reached';
  return code === status.CANCELLED ? SILENT : details;
}
