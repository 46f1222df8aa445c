import { Buffer } from 'node:buffer';
import process from 'node:process';
import { Metadata, type ServerDuplexStream } from '@grpc/grpc-js';
import {
  REQUEST_ID_BYTES_MAX,
  TRANSACTION_OPERATIONS_MAX,
} from '../../../../../proto/counters/operation.ts';
import type { ResultColumns } from '../../../../../proto/counters/results.ts';
import { RowError, parseRows } from '../../../../../proto/counters/row-reader.ts';
import {
  ForwardedCall_Kind,
  type ForwardRequest,
  type ForwardResponse,
  type ForwardedCall,
  type ForwardedResult,
  type ForwardingServiceServer,
} from '../../../../../proto/gen/atomic/v1/forwarding.ts';
import { ListRequest } from '../../../../../proto/gen/atomic/v1/atomic.ts';
import { parsePosition, positionText } from '../../../../../proto/model/commit-position.ts';
import type { CommitPosition, NodeApi } from '../../../../raft/index.ts';
import { ArgumentError, consistencyOf, listQueryOf } from '../arguments.ts';
import { RESPONSE_RESULTS_MAX } from '../definition.ts';
import { detailOf } from '../../../../../proto/grpc/failure.ts';
import { invalid, notProposed, type Failure } from '../../../../../proto/counters/failure.ts';
import type { AtomicServiceCore } from '../../../../atomic/service/service-core.ts';
import type { Call, CounterPage } from '../../../../../proto/counters/service.ts';
import type { LeadershipTransfer } from '../../../../atomic/forwarding/leadership-transfer.ts';
import type { WriteBatch } from '../../../../../proto/counters/write-batch.ts';
import { checkForwarder, type LeaderService } from '../../../../atomic/forwarding/transport.ts';

/** The part of a group that executes forwarded calls. */
export type ForwardedGroup = {
  readonly node: Pick<NodeApi<unknown>, 'origin' | 'commitPosition'>;
  readonly leadershipTransfer: Pick<LeadershipTransfer, 'heardFollower'>;
  /** The local service, not the router, so that a call takes at most one hop. */
  readonly service: LeaderService & Pick<AtomicServiceCore, 'clock'>;
};

type ForwardCall = ServerDuplexStream<ForwardRequest, ForwardResponse>;

const NO_BYTES = new Uint8Array(0);
const NO_COLUMNS: ResultColumns = { statuses: NO_BYTES, values: NO_BYTES, ttls: NO_BYTES };
const EMPTY_RESULT = { ...NO_COLUMNS, sessionId: 0, failure: undefined, page: undefined };

/** Serves atomic.v1.ForwardingService for the groups of one server. */
export class ForwardingService {
  readonly handlers: ForwardingServiceServer;
  readonly #streams = new Set<ForwardStream>();
  #isClosed = false;

  constructor(groups: ReadonlyMap<string, ForwardedGroup>) {
    this.handlers = {
      forward: (call) => {
        if (this.#isClosed) call.end();
        else this.#accept(call, groups);
      },
    };
  }

  /** Ends all streams. Their senders resend the calls that have no result. */
  close(): void {
    this.#isClosed = true;
    for (const stream of this.#streams) stream.end();
  }

  #accept(call: ForwardCall, groups: ReadonlyMap<string, ForwardedGroup>): void {
    const stream = new ForwardStream(call, groups);
    this.#streams.add(stream);
    call.on('close', () => this.#streams.delete(stream));
    call.sendMetadata(new Metadata());
  }
}

/** Executes the calls of one stream. Results that complete together are sent in one message. */
class ForwardStream {
  readonly #call: ForwardCall;
  #results: ForwardedResult[] = [];

  constructor(call: ForwardCall, groups: ReadonlyMap<string, ForwardedGroup>) {
    this.#call = call;
    call.on('data', (request: ForwardRequest) => {
      const group = groups.get(request.group);
      if (group === undefined) {
        this.#failAll(request, unknownGroup(request.group));
        return;
      }
      group.leadershipTransfer.heardFollower();
      const rejection = checkForwarder(group.node.origin(), request);
      if (rejection !== undefined) this.#failAll(request, rejection);
      else for (const forwarded of request.calls) this.#execute(forwarded, group);
    });
    call.on('drain', () => call.resume());
    call.on('end', () => {
      this.end();
    });
  }

  end(): void {
    this.#send();
    this.#call.end();
  }

  #failAll({ calls }: ForwardRequest, failure: Failure): void {
    for (const { number } of calls) this.#fail(number, failure);
  }

  #execute(forwarded: ForwardedCall, { node, service }: ForwardedGroup): void {
    const { number, kind, sessionId } = forwarded;
    const deadline = service.clock.now() + forwarded.timeoutMs;
    const failed = (failure: Failure): void => {
      this.#fail(number, failure);
    };
    const seen = parsePosition(forwarded.position);
    const succeeded = (columns: ResultColumns, at?: CommitPosition, registered = 0): void => {
      const { statuses, values, ttls } = columns;
      const position = at && positionText(at);
      this.#respond({
        number,
        statuses,
        values,
        ttls,
        sessionId: registered,
        failure: undefined,
        page: undefined,
        position,
      });
    };
    const succeededWithSession = (id: number, position?: CommitPosition): void => {
      succeeded(NO_COLUMNS, position, id);
    };
    switch (kind) {
      case ForwardedCall_Kind.KIND_WRITE:
      case ForwardedCall_Kind.KIND_READ: {
        const batch = parseBatch(forwarded);
        if (typeof batch === 'string') failed(invalid(batch));
        else if (kind === ForwardedCall_Kind.KIND_WRITE) {
          service.write({ batch, deadline, seen, succeeded, failed });
        } else {
          const consistency = consistencyOf(forwarded.consistency);
          service.read({ rows: batch.rows, consistency, deadline, seen, succeeded, failed });
        }
        return;
      }
      case ForwardedCall_Kind.KIND_LIST:
        this.#list(forwarded, service, { deadline, seen, failed });
        return;
      case ForwardedCall_Kind.KIND_PING:
        succeeded(NO_COLUMNS, node.commitPosition());
        return;
      case ForwardedCall_Kind.KIND_REGISTER_SESSION:
        service.registerSession({
          isMember: forwarded.isMember,
          deadline,
          seen,
          succeeded: succeededWithSession,
          failed,
        });
        return;
      case ForwardedCall_Kind.KIND_CLOSE_SESSION:
        service.closeSession({
          sessionId,
          deadline,
          seen,
          succeeded: (_nothing, position) => {
            succeeded(NO_COLUMNS, position);
          },
          failed,
        });
        return;
      default:
        failed(invalid(`kind: ${kind} is not supported by this member; upgrade it`));
    }
  }

  #list(
    { number, list = ListRequest.create() }: ForwardedCall,
    service: LeaderService,
    call: Omit<Call<CounterPage>, 'succeeded'>,
  ): void {
    const succeeded = ({ counters, nextPosition }: CounterPage, at?: CommitPosition): void => {
      const page = { counters: [...counters], nextPosition };
      this.#respond({ ...EMPTY_RESULT, number, page, position: at && positionText(at) });
    };
    try {
      service.list({ ...call, ...listQueryOf(list), succeeded });
    } catch (error) {
      if (!(error instanceof ArgumentError)) throw error;
      call.failed(invalid(error.message));
    }
  }

  #fail(number: number, failure: Failure): void {
    this.#respond({ ...EMPTY_RESULT, number, failure: detailOf(failure) });
  }

  #respond(result: ForwardedResult): void {
    if (this.#results.push(result) > 1) return;
    process.nextTick(() => {
      this.#send();
    });
  }

  #send(): void {
    const results = this.#results;
    this.#results = [];
    for (let at = 0; at < results.length && this.#call.writable; at += RESPONSE_RESULTS_MAX) {
      const response = { results: results.slice(at, at + RESPONSE_RESULTS_MAX) };
      if (!this.#call.write(response)) this.#call.pause();
    }
  }
}

function unknownGroup(group: string): Failure {
  const message = `there is no group ${group} on the server that the call was forwarded to`;
  return notProposed({ code: 'unavailable', reason: 'ENOENT', message });
}

/**
 * Returns the batch, or why it is invalid. The sender has validated it, but an invalid log entry
 * would stop every member, so the leader does not rely on that.
 */
function parseBatch(call: ForwardedCall): WriteBatch | string {
  const { kind, transaction, writeId, requestId } = call;
  try {
    const rows = parseRows(call.operations, 'member');
    if (kind === ForwardedCall_Kind.KIND_READ && rows.hasWrites) return 'a read may have only gets';
    if (transaction && rows.count > TRANSACTION_OPERATIONS_MAX) {
      return `a transaction may have at most ${TRANSACTION_OPERATIONS_MAX} operations`;
    }
    if (Buffer.byteLength(requestId) > REQUEST_ID_BYTES_MAX) {
      return `request_id: the limit is ${REQUEST_ID_BYTES_MAX} bytes`;
    }
    return { rows, transaction, writeId, requestId: requestId || undefined };
  } catch (error) {
    if (error instanceof RowError) return error.message;
    throw error;
  }
}
