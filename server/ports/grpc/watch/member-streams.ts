import { status, type ClientReadableStream, type ServiceError } from '@grpc/grpc-js';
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
/** A dead node closes no connection, so its stream is replaced after this many. */
const RECONNECT_UPDATES = 10;
const SILENT = 'it does not respond';

type Member = {
  stream: ClientReadableStream<WatchCallsResponse> | undefined;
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
        this.#checkSilence(address, member);
      } else {
        member.stream?.cancel();
        this.#members.delete(address);
      }
    }
    for (const address of addresses) {
      const added = { stream: undefined, silentUpdates: 0, reason: undefined };
      const member: Member = this.#members.get(address) ?? added;
      this.#members.set(address, member);
      member.stream ??= this.#open(address, member);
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

  #checkSilence(address: string, member: Member): void {
    if (++member.silentUpdates >= SILENT_UPDATES_MAX) member.reason ??= SILENT;
    if (member.silentUpdates % RECONNECT_UPDATES !== 0) return;
    member.stream?.cancel();
    const { channels } = this.#options;
    if (!channels.isQueued(address)) channels.drop(address);
  }

  #open(address: string, member: Member): ClientReadableStream<WatchCallsResponse> {
    const { channels, origin, keyspace, request, receive } = this.#options;
    const { path, requestSerialize, responseDeserialize } = WatchServiceService.watchCalls;
    const metadata = channels.metadata();
    metadata.merge(origin.current());
    metadata.set(MEMBER_METADATA, 'true');
    metadata.set(KEYSPACE_METADATA, keyspace);
    return channels
      .to(address, { isOneServer: true })
      .makeServerStreamRequest(path, requestSerialize, responseDeserialize, request, metadata)
      .on('data', (response: WatchCallsResponse) => {
        member.silentUpdates = 0;
        member.reason = undefined;
        receive(response);
      })
      .on('error', (error: ServiceError) => {
        member.stream = undefined;
        member.reason = reasonOf(error);
      });
  }
}

function reasonOf({ code, details }: ServiceError): string {
  if (code === status.UNAVAILABLE) return 'it cannot be reached';
  return code === status.CANCELLED ? SILENT : details;
}
