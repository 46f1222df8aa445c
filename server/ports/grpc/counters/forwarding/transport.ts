import process from 'node:process';
import { type ChannelCredentials, type ClientDuplexStream, type StatusObject } from '@grpc/grpc-js';
import { parsePosition, positionText } from '../../../../../proto/model/commit-position.ts';
import {
  ForwardedCall_Kind,
  ForwardingServiceClient,
  type ForwardRequest,
  type ForwardResponse,
  type ForwardedCall,
  type ForwardedResult,
} from '../../../../../proto/gen/atomic/v1/forwarding.ts';
import {
  peerAddress,
  type Clock,
  type CommitPosition,
  type Origin,
  type PeerId,
} from '../../../../raft/index.ts';
import { failureOfDetail } from '../../../../../proto/grpc/failure.ts';
import { notProposed, type Failure } from '../../../../../proto/counters/failure.ts';
import type {
  Call,
  ListCall,
  ReadCall,
  RegisterCall,
  WriteCall,
} from '../../../../../proto/counters/service.ts';
import type { ForwardingTransport, LeaderLink } from '../../../../atomic/forwarding/transport.ts';
import { WIRE_CONSISTENCY, type PeerAccess } from './wire.ts';

/** A message is sent once it has this many bytes of operations or this many calls. */
const MESSAGE_BYTES = 1 << 20;
const MESSAGE_CALLS_MAX = 4_096;
/** The router resends a call whose deadline is later than this. */
const TIMEOUT_MS_MAX = 2 ** 31 - 1;
const NO_BYTES = new Uint8Array(0);

type Stream = ClientDuplexStream<ForwardRequest, ForwardResponse>;

type OpenCall = {
  readonly message: ForwardedCall;
  readonly deadline: number;
  readonly succeeded: (result: ForwardedResult, position: CommitPosition | undefined) => void;
  readonly failed: (failure: Failure) => void;
};

type TransportOptions = {
  readonly group: string;
  readonly clock: Clock;
  readonly credentials: ChannelCredentials;
  readonly access: PeerAccess;
};

/** Returns a transport that uses atomic.v1.ForwardingService, with one connection per link. */
export function grpcForwardingTransport(options: TransportOptions): ForwardingTransport {
  return { connect: (leader, origin) => new GrpcLeaderLink(leader, origin, options) };
}

/** Sends the calls of each event loop turn as one message. Reopens its stream when it has calls. */
class GrpcLeaderLink implements LeaderLink {
  readonly #leader: PeerId;
  readonly #origin: Origin;
  readonly #options: TransportOptions;
  readonly #client: ForwardingServiceClient;
  readonly #sent = new Map<number, OpenCall>();
  #queued: OpenCall[] = [];
  #stream: Stream | undefined;
  #isAccepted = false;
  #isClosed = false;
  #nextNumber = 0;

  constructor(leader: PeerId, origin: Origin, options: TransportOptions) {
    this.#leader = leader;
    this.#origin = origin;
    this.#options = options;
    const address = peerAddress(leader);
    const channelOptions = options.access.channelOptions(address);
    this.#client = new ForwardingServiceClient(address, options.credentials, channelOptions);
  }

  write(call: WriteCall): void {
    const { rows, transaction = false, writeId, requestId = '' } = call.batch;
    const message = this.#enqueue(ForwardedCall_Kind.KIND_WRITE, call, call.succeeded);
    message.operations = rows.bytes;
    message.transaction = transaction;
    message.writeId = writeId;
    message.requestId = requestId;
  }

  read(call: ReadCall): void {
    const message = this.#enqueue(ForwardedCall_Kind.KIND_READ, call, call.succeeded);
    message.operations = call.rows.bytes;
    message.consistency = WIRE_CONSISTENCY[call.consistency];
  }

  list(call: ListCall): void {
    const { prefix, position, pageSize } = call;
    const message = this.#enqueue(ForwardedCall_Kind.KIND_LIST, call, ({ page }, at) => {
      const counters = (page?.counters ?? []).map(({ name, value = 0n, ttlMs }) => ({
        name,
        value,
        ttlMs,
      }));
      call.succeeded({ counters, nextPosition: page?.nextPosition }, at);
    });
    message.list = { prefix, pageToken: String(position), pageSize };
  }

  ping(call: Call<void>): void {
    const failed = (failure: Failure): void => {
      // An older leader does not know the kind, but it has responded.
      if (failure.reason === 'EINVAL') call.succeeded();
      else call.failed(failure);
    };
    this.#enqueue(ForwardedCall_Kind.KIND_PING, { ...call, failed }, (_result, position) => {
      call.succeeded(undefined, position);
    });
  }

  registerSession(call: RegisterCall): void {
    const kind = ForwardedCall_Kind.KIND_REGISTER_SESSION;
    const message = this.#enqueue(kind, call, ({ sessionId }, position) => {
      call.succeeded(sessionId, position);
    });
    message.isMember = call.isMember === true;
  }

  closeSession(call: Call<void> & { readonly sessionId: number }): void {
    const message = this.#enqueue(
      ForwardedCall_Kind.KIND_CLOSE_SESSION,
      call,
      (_result, position) => {
        call.succeeded(undefined, position);
      },
    );
    message.sessionId = call.sessionId;
  }

  close(): void {
    this.#isClosed = true;
    this.#queued = [];
    this.#sent.clear();
    this.#stream?.cancel();
    this.#client.close();
  }

  /** Returns the call's message, which the caller completes before the turn ends. */
  #enqueue(
    kind: ForwardedCall_Kind,
    { deadline, seen, failed }: Call<never>,
    succeeded: OpenCall['succeeded'],
  ): ForwardedCall {
    this.#nextNumber = (this.#nextNumber + 1) >>> 0;
    const message: ForwardedCall = {
      number: this.#nextNumber,
      kind,
      timeoutMs: 0,
      operations: NO_BYTES,
      transaction: false,
      writeId: undefined,
      requestId: '',
      isMember: false,
      consistency: 0,
      sessionId: 0,
      list: undefined,
      // The leader ignores other lineages, and a caller's long one would be repeated for every batch.
      position: seen?.lineage === this.#origin.lineage ? positionText(seen) : undefined,
    };
    if (this.#queued.push({ message, deadline, succeeded, failed }) === 1) {
      this.#options.clock.afterPendingInput(() => {
        this.#flush();
      });
    }
    return message;
  }

  #flush(): void {
    if (this.#isClosed || this.#queued.length === 0) return;
    const stream = (this.#stream ??= this.#open());
    // Calls wait for the response headers, so that a failure to connect has a definite outcome.
    if (!this.#isAccepted) return;
    const now = this.#options.clock.now();
    const queued = this.#queued;
    this.#queued = [];
    let calls: ForwardedCall[] = [];
    let bytes = 0;
    for (const call of queued) {
      const { message, deadline } = call;
      message.timeoutMs = Math.min(Math.max(Math.ceil(deadline - now), 0), TIMEOUT_MS_MAX);
      this.#sent.set(message.number, call);
      calls.push(message);
      bytes += message.operations.length + (message.position?.length ?? 0);
      if (bytes < MESSAGE_BYTES && calls.length < MESSAGE_CALLS_MAX) continue;
      this.#send(stream, calls);
      calls = [];
      bytes = 0;
    }
    if (calls.length > 0) this.#send(stream, calls);
  }

  #send(stream: Stream, calls: ForwardedCall[]): void {
    const { clusterId, lineage } = this.#origin;
    stream.write({ group: this.#options.group, clusterId, lineage, calls });
  }

  #open(): Stream {
    const stream = this.#client.forward(this.#options.access.metadata());
    stream.on('metadata', () => {
      this.#isAccepted = true;
      this.#flush();
    });
    stream.on('data', ({ results }: ForwardResponse) => {
      for (const result of results) this.#receive(result);
    });
    // The status event reports the same error.
    stream.on('error', () => undefined);
    stream.on('status', (end: StatusObject) => {
      // Responses that arrived with the status are emitted first.
      process.nextTick(() => {
        this.#failAll(end);
      });
    });
    return stream;
  }

  #receive(result: ForwardedResult): void {
    const call = this.#sent.get(result.number);
    if (call === undefined) return;
    this.#sent.delete(result.number);
    if (result.failure === undefined) call.succeeded(result, parsePosition(result.position));
    else call.failed(failureOfDetail(result.failure));
  }

  #failAll({ details }: StatusObject): void {
    const sent = [...this.#sent.values()];
    const queued = this.#queued;
    this.#sent.clear();
    this.#queued = [];
    this.#stream = undefined;
    this.#isAccepted = false;
    const reason = 'EHOSTUNREACH';
    const message = `cannot forward to the leader ${this.#leader}: ${details}`;
    const lost: Failure = { outcome: 'unknown', code: 'unknown', reason, message };
    for (const call of sent) call.failed(lost);
    const unsent = notProposed({ code: 'unavailable', reason, message });
    for (const call of queued) call.failed(unsent);
  }
}
