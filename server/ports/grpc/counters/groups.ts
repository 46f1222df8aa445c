import type { Metadata, sendUnaryData, StatusObject } from '@grpc/grpc-js';
import {
  POSITION_METADATA,
  parsePosition,
  positionText,
  type CommitPosition,
} from '../../../../common/model/commit-position.ts';
import { singleCallOf, type Reply, type UnaryCall } from './call.ts';
import type { RowSource } from '../../../../common/counters/rows.ts';
import type { CounterService } from '../../../../common/counters/service.ts';
import type { AtomicServiceCore } from '../../../atomic/service/service-core.ts';
import { grpcErrorOf } from '../../../../common/grpc/failure.ts';
import {
  DEADLINE_PASSED,
  isFailure,
  notProposed,
  type Failure,
} from '../../../../common/counters/failure.ts';
import { checkPosition, type OriginMetadata } from './origin.ts';
import {
  GROUP_METADATA,
  MEMBER_METADATA,
  type CallMetadata,
} from '../../../../common/grpc/call-metadata.ts';
import { KEYSPACE_METADATA } from '../../../../common/model/keyspace.ts';
import type { Identity } from '../../access/identity.ts';
import type { KeyspaceGuard } from '../../access/keyspace-guard.ts';
import { CallReport } from '../../calls/call-report.ts';
import type { Calls } from '../../calls/calls.ts';

/** One group. Its senders serve calls at any member, and `core` only those that this member can. */
export type ServedGroup = {
  readonly core: AtomicServiceCore;
  readonly senderOf: (keyspace: string) => CounterService;
  readonly origin: OriginMetadata;
  readonly calls: Calls;
  /** Called for each message that another member has forwarded. */
  readonly heardMember?: () => void;
  /** Default: an administrator may use every keyspace. */
  readonly keyspaces?: KeyspaceGuard;
};

/** The part of a streaming call needed to select its group, send metadata and reject it. */
export type ServedStream = {
  readonly metadata: CallMetadata;
  readonly identity?: Identity | undefined;
  readonly cancelled: boolean;
  readonly guard?: UnaryCall<unknown>['guard'];
  sendMetadata(metadata: Metadata): void;
  emit(event: 'error', end: StatusObject): unknown;
};

type PositionMetadata = {
  readonly origin: Metadata;
  readonly position: CommitPosition;
  readonly metadata: Metadata;
};

/**
 * Routes calls to the groups served on one port. A call without a group name (braft's clients send
 * none) goes to the first group.
 */
export class ServedGroups {
  readonly #groups: ReadonlyMap<string, ServedGroup>;
  #latest: PositionMetadata | undefined;

  constructor(groups: ReadonlyMap<string, ServedGroup>) {
    this.#groups = groups;
  }

  /**
   * Passes a unary call to `handler` with the call's group, or rejects the call. The handler must
   * respond through its second argument.
   */
  serve<Response extends object>(
    call: UnaryCall<object>,
    done: sendUnaryData<Response>,
    handler: (group: ServedGroup, reply: Reply<Response>, identity: Identity) => void,
  ): void {
    const group = this.#find(call.metadata);
    if (group === undefined) {
      done(this.#unknownGroup(call.metadata));
      return;
    }
    const { origin, calls, core } = group;
    const identity = identityOf(call);
    const { host, guard } = call;
    if (host === undefined || guard === undefined)
      throw new TypeError('the listener has not admitted the call');
    const startReport = (): CallReport =>
      new CallReport({ calls, clock: core.clock }, identity, host);
    const report = startReport();
    // The service completes many calls in one loop, which an exception must not interrupt.
    const succeededWith: Reply<Response>['succeededWith'] = (convert) => (result, position, at) => {
      guard(() => {
        const response = convert(result, at ?? 0);
        if (isFailure(response)) {
          failed(response);
          return;
        }
        // Headers that are sent earlier would cost a packet and prevent gRPC clients from retrying.
        call.sendMetadata(this.#withPosition(origin.current(), position));
        done(null, response);
      });
    };
    const failed = (failure: Failure): void => {
      guard(() => {
        // A call that has reached its service is already reported.
        report.endWithFailure(singleCallOf(call.getPath(), call.request), failure);
        done(trailersOnlyError(failure, group));
      });
    };
    const isNumbered = 'writeId' in call.request && call.request.writeId !== undefined;
    const namesSession = 'sessionId' in call.request && call.request.sessionId !== 0;
    const sent = String(call.metadata.get(POSITION_METADATA)[0] ?? '');
    const seen = sent === '' ? undefined : parsePosition(sent);
    afterKeyspaceCheck(group, call, (refusal) => {
      const rejection =
        refusal ??
        origin.checkCaller(call.metadata, isNumbered || namesSession) ??
        checkPosition(sent, seen);
      if (rejection === undefined)
        handler(group, { seen, succeededWith, failed, guard, report, startReport }, identity);
      else failed(rejection);
    });
  }

  /**
   * Passes a stream to `handler` with the stream's group, or rejects the stream. The listener has
   * checked that a caller that claims to be a member is a peer.
   */
  open(
    call: ServedStream,
    handler: (group: ServedGroup, source: RowSource, identity: Identity) => void,
  ): void {
    const group = this.#find(call.metadata);
    if (group === undefined) {
      call.emit('error', this.#unknownGroup(call.metadata));
      return;
    }
    const { origin } = group;
    const isMember = call.metadata.get(MEMBER_METADATA).length > 0;
    const start = (rejection: Failure | undefined): void => {
      if (rejection !== undefined) {
        call.emit('error', trailersOnlyError(rejection, group));
        return;
      }
      call.sendMetadata(headersOf(call, group));
      handler(group, isMember ? 'member' : 'client', identityOf(call));
    };
    // A member has checked its own callers, and may have other users than this one.
    if (isMember) start(origin.checkMember(call.metadata));
    else
      afterKeyspaceCheck(group, call, (refusal) => {
        start(refusal ?? origin.checkCaller(call.metadata, true));
      });
  }

  /** The calls of one log entry have the same position, so they share their metadata. */
  #withPosition(origin: Metadata, position: CommitPosition | undefined): Metadata {
    if (position === undefined) return origin;
    if (this.#latest?.origin !== origin || this.#latest.position !== position) {
      const metadata = origin.clone();
      metadata.set(POSITION_METADATA, positionText(position));
      this.#latest = { origin, position, metadata };
    }
    return this.#latest.metadata;
  }

  /** Returns the call's group, or undefined if this server does not serve it. */
  #find(metadata: CallMetadata): ServedGroup | undefined {
    const [named] = metadata.get(GROUP_METADATA);
    const [first] = this.#groups.values();
    return named === undefined ? first : this.#groups.get(String(named));
  }

  #unknownGroup(metadata: CallMetadata): StatusObject {
    const [named = ''] = metadata.get(GROUP_METADATA);
    const known = [...this.#groups.keys()].join(', ');
    const message = `there is no group ${String(named)} on this server; it has ${known}`;
    return grpcErrorOf(notProposed({ code: 'notFound', reason: 'ENOENT', message }));
  }
}

/** Calls `proceed` with the failure of a call that may not use its keyspace. That is usually at once. */
function afterKeyspaceCheck(
  { keyspaces }: ServedGroup,
  call: Pick<ServedStream, 'metadata' | 'identity' | 'cancelled' | 'guard'>,
  proceed: (refusal: Failure | undefined) => void,
): void {
  const checking = keyspaces?.check(identityOf(call), namesKeyspace(call));
  if (checking === undefined) proceed(undefined);
  else
    void checking.then((refusal) => {
      call.guard?.(() => {
        // A handler that starts after a cancellation would wait for that event forever.
        proceed(call.cancelled ? DEADLINE_PASSED : refusal);
      });
    });
}

/** An administrator who has named none of several keyspaces learns which one the stream uses. */
function headersOf(call: ServedStream, { origin, keyspaces }: ServedGroup): Metadata {
  const identity = identityOf(call);
  if (namesKeyspace(call) || keyspaces?.hasChoice(identity) !== true) return origin.current();
  const headers = origin.current().clone();
  headers.set(KEYSPACE_METADATA, identity.keyspace);
  return headers;
}

function namesKeyspace({ metadata }: Pick<ServedStream, 'metadata'>): boolean {
  return metadata.get(KEYSPACE_METADATA).length > 0;
}

function identityOf({ identity }: Pick<ServedStream, 'identity'>): Identity {
  if (identity === undefined) throw new TypeError('the rule of the method lacks usesKeyspace');
  return identity;
}

/** An error has no response headers, so its trailers carry the origin. */
function trailersOnlyError(failure: Failure, { origin }: ServedGroup): StatusObject {
  const error = grpcErrorOf(failure);
  error.metadata.merge(origin.current());
  return error;
}
