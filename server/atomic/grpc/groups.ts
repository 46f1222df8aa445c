import { status, type Metadata, type StatusObject } from '@grpc/grpc-js';
import type { Answer, UnaryCall } from './call.ts';
import type { AtomicServiceCore } from '../service/service-core.ts';
import { grpcErrorOf, notProposed } from './failure.ts';
import type { CallMetadata } from './origin.ts';

/** The metadata by which a call names its group. */
export const GROUP_METADATA = 'atomic-group';

/** What a group is found by, and answers with, before a stream begins. */
export type ServedStream = {
  readonly metadata: Metadata;
  sendMetadata(metadata: Metadata): void;
  emit(event: 'error', end: StatusObject): unknown;
};

/** The groups behind one port. A call that names none, as braft's clients do, is for the first. */
export class ServedGroups {
  readonly #cores: ReadonlyMap<string, AtomicServiceCore>;

  constructor(cores: ReadonlyMap<string, AtomicServiceCore>) {
    this.#cores = cores;
  }

  /**
   * Serves a unary call with the group that it is for, or refuses it. The handler answers by the
   * function that it is given.
   */
  serve<Response>(
    call: UnaryCall<object>,
    done: Answer<Response>,
    handler: (core: AtomicServiceCore, answer: Answer<Response>) => void,
  ): void {
    const core = this.#find(call.metadata);
    if (core === undefined) {
      done(this.#unknownGroup(call.metadata));
      return;
    }
    // Not before the answer: it would take a packet of its own.
    const answer: Answer<Response> = (...answered) => {
      call.sendMetadata(core.origin.current());
      done(...answered);
    };
    const isNumbered = 'writeId' in call.request && call.request.writeId !== undefined;
    const refusal = core.origin.refusal(call.metadata, isNumbered);
    if (refusal === undefined) handler(core, answer);
    else answer(grpcErrorOf(refusal));
  }

  /** Opens a stream with the group that it is for, or refuses it. */
  open(call: ServedStream, handler: (core: AtomicServiceCore) => void): void {
    const core = this.#find(call.metadata);
    if (core === undefined) {
      call.emit('error', this.#unknownGroup(call.metadata));
      return;
    }
    call.sendMetadata(core.origin.current());
    const refusal = core.origin.refusal(call.metadata, true);
    if (refusal === undefined) handler(core);
    else call.emit('error', grpcErrorOf(refusal));
  }

  /** The group that the call is for, or undefined when this server does not have it. */
  #find(metadata: CallMetadata): AtomicServiceCore | undefined {
    const [named] = metadata.get(GROUP_METADATA);
    const [first] = this.#cores.values();
    return named === undefined ? first : this.#cores.get(String(named));
  }

  /** Says that the call names a group which is not here. */
  #unknownGroup(metadata: CallMetadata): StatusObject {
    const [named = ''] = metadata.get(GROUP_METADATA);
    const known = [...this.#cores.keys()].join(', ');
    const message = `there is no group ${String(named)} on this server; it has ${known}`;
    return grpcErrorOf(notProposed({ status: status.NOT_FOUND, reason: 'ENOENT', message }));
  }
}
