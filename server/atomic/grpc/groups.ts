import { status, type Metadata, type StatusObject } from '@grpc/grpc-js';
import type { Respond, UnaryCall } from './call.ts';
import type { AtomicServiceCore } from '../service/service-core.ts';
import { grpcErrorOf, notProposed } from './failure.ts';
import type { CallMetadata } from './origin.ts';

/** Metadata key that selects the group of a call. */
export const GROUP_METADATA = 'atomic-group';

/** The part of a streaming call needed to select its group, send metadata and reject it. */
export type ServedStream = {
  readonly metadata: Metadata;
  sendMetadata(metadata: Metadata): void;
  emit(event: 'error', end: StatusObject): unknown;
};

/**
 * Routes calls to the groups served on one port. A call without a group name (braft's clients send
 * none) goes to the first group.
 */
export class ServedGroups {
  readonly #cores: ReadonlyMap<string, AtomicServiceCore>;

  constructor(cores: ReadonlyMap<string, AtomicServiceCore>) {
    this.#cores = cores;
  }

  /**
   * Passes a unary call to `handler` with the call's group, or rejects the call. The handler must
   * respond through its second argument.
   */
  serve<Response>(
    call: UnaryCall<object>,
    done: Respond<Response>,
    handler: (core: AtomicServiceCore, respond: Respond<Response>) => void,
  ): void {
    const core = this.#find(call.metadata);
    if (core === undefined) {
      done(this.#unknownGroup(call.metadata));
      return;
    }
    // Send the metadata together with the response; sending it earlier would cost an extra packet.
    const respond: Respond<Response> = (...response) => {
      call.sendMetadata(core.origin.current());
      done(...response);
    };
    const isNumbered = 'writeId' in call.request && call.request.writeId !== undefined;
    const rejection = core.origin.checkCaller(call.metadata, isNumbered);
    if (rejection === undefined) handler(core, respond);
    else respond(grpcErrorOf(rejection));
  }

  /** Passes a stream to `handler` with the stream's group, or rejects the stream. */
  open(call: ServedStream, handler: (core: AtomicServiceCore) => void): void {
    const core = this.#find(call.metadata);
    if (core === undefined) {
      call.emit('error', this.#unknownGroup(call.metadata));
      return;
    }
    call.sendMetadata(core.origin.current());
    const rejection = core.origin.checkCaller(call.metadata, true);
    if (rejection === undefined) handler(core);
    else call.emit('error', grpcErrorOf(rejection));
  }

  /** Returns the call's group, or undefined if this server does not serve it. */
  #find(metadata: CallMetadata): AtomicServiceCore | undefined {
    const [named] = metadata.get(GROUP_METADATA);
    const [first] = this.#cores.values();
    return named === undefined ? first : this.#cores.get(String(named));
  }

  #unknownGroup(metadata: CallMetadata): StatusObject {
    const [named = ''] = metadata.get(GROUP_METADATA);
    const known = [...this.#cores.keys()].join(', ');
    const message = `there is no group ${String(named)} on this server; it has ${known}`;
    return grpcErrorOf(notProposed({ status: status.NOT_FOUND, reason: 'ENOENT', message }));
  }
}
