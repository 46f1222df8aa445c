import { setTimeout as pause } from 'node:timers/promises';
import { status } from '@grpc/grpc-js';
import {
  AtomicServiceService,
  SessionRequest,
  SessionResponse,
  type OperationBatch,
} from '../../../proto/gen/atomic/v1/atomic.ts';
import { MESSAGE_BATCHES_MAX } from '../../../server/ports/grpc/counters/definition.ts';
import { grpcFrame } from '../../support/network/greedy-callers.ts';
import { GrpcCaller, endingOf, type CallEnding } from '../../support/network/grpc-caller.ts';
import type { Caller } from './case.ts';
import { times } from './data.ts';
import { LOAD_MS_MAX, PASSWORD } from './group-settings.ts';

const PREFIX_BYTES = 5;

/** Calls that start at once on one connection. */
export type Calls = {
  readonly path: string;
  /** The gRPC frames of each call. */
  readonly bodies: readonly Buffer[];
  /** Converts a response of the first call to text, if it decides the verdict. */
  readonly describe: (message: Buffer) => string | undefined;
};

export function headersOf(user: string): object {
  return { authorization: `Bearer ${user}:${PASSWORD}`, 'grpc-encoding': 'gzip' };
}

export function textOf({ code, details }: Omit<CallEnding, 'response'>): string {
  return code === 0 ? 'OK' : `${status[code] ?? 'no response'}: ${details}`;
}

/** Returns what `describe` makes of the first call's responses, or else its status. */
export async function sendCalls(
  { server, user }: Omit<Caller, 'writer'>,
  { path, bodies, describe }: Calls,
  signal: AbortSignal,
): Promise<string> {
  using connection = new GrpcCaller(server);
  // A connection may have only a few calls that wait for the check of their password.
  await connection.call(AtomicServiceService.get.path, new Uint8Array(), headersOf(user));
  const checked = Promise.withResolvers<string>();
  const endings = bodies.map(async (body, index) => {
    const stream = connection.begin(path, headersOf(user)).end(body);
    if (index === 0) {
      const onMessage = (message: Buffer): void => {
        const text = describe(message);
        if (text === undefined) return;
        stream.off('data', read);
        checked.resolve(text);
      };
      const read = messageReader(onMessage);
      stream.on('data', read);
    }
    const text = await endingOf(stream).then(textOf, (error: unknown) => {
      return `no response: ${String(error)}`;
    });
    if (index === 0) checked.resolve(text);
  });
  const cutOff = checked.promise.then(() => pause(LOAD_MS_MAX, undefined, { signal }));
  await Promise.race([Promise.all(endings), cutOff]);
  return await checked.promise;
}

function messageReader(onMessage: (message: Buffer) => void): (chunk: Buffer) => void {
  let input = Buffer.alloc(0);
  return (chunk) => {
    input = Buffer.concat([input, chunk]);
    while (input.length >= PREFIX_BYTES) {
      const end = PREFIX_BYTES + input.readUInt32BE(1);
      if (input.length < end) return;
      onMessage(input.subarray(PREFIX_BYTES, end));
      input = input.subarray(end);
    }
  };
}

/** How a message of a Session stream is sent. */
export type Sending = {
  readonly streams?: number;
  /** On each stream. */
  readonly messages?: number;
  /** With compression, one read from the socket holds many messages. */
  readonly gzip?: boolean;
  /** Encoded fields that follow the batches. */
  readonly padding?: () => Uint8Array;
};

/** Returns streams whose response is the result of the very first batch, such as `OK status 1`. */
export function sessionCalls(batches: readonly OperationBatch[], sending: Sending = {}): Calls {
  const { streams = 1, messages = 1, gzip = false, padding = () => new Uint8Array() } = sending;
  const framesFrom = (firstNumber: number): Buffer => {
    const numbered = batches.map((batch, at) => ({ ...batch, number: firstNumber + at }));
    const frames: Buffer[] = [];
    while (numbered.length > 0) {
      const request = { batches: numbered.splice(0, MESSAGE_BATCHES_MAX) };
      const encoded = SessionRequest.encode(request).finish();
      frames.push(grpcFrame(Buffer.concat([encoded, padding()]), { gzip }));
    }
    return Buffer.concat(frames);
  };
  const later = messages > 1 ? Array<Buffer>(messages - 1).fill(framesFrom(2)) : [];
  const body = Buffer.concat([framesFrom(1), ...later]);
  const describe = (response: Buffer): string | undefined => {
    const first = SessionResponse.decode(response).results.find(({ number }) => number === 1);
    if (first === undefined) return undefined;
    const { failure, statuses } = first;
    if (failure === undefined) return `OK status ${statuses[0] ?? 'none'}`;
    return textOf({ code: failure.status, details: failure.message });
  };
  return { path: AtomicServiceService.session.path, bodies: times(streams, () => body), describe };
}
