import { Socket } from 'node:net';
import { Metadata, type MethodDefinition } from '@grpc/grpc-js';
import { connectDirectly } from '../../client/direct-connection.ts';
import { DirectCall } from '../../client/direct-call.ts';
import type { CallEnd } from '../../client/errors/failure.ts';
import type { ServedCall } from '../../server/grpc/served-call.ts';
import type { GrpcPort } from '../../server/grpc/grpc-port.ts';
import type { DialingTls } from '../../proto/security/tls-dialing.ts';

const same = (bytes: Buffer): Buffer => bytes;

export const ECHO: MethodDefinition<Buffer, Buffer> = {
  path: '/x/echoes',
  requestStream: true,
  responseStream: true,
  requestSerialize: same,
  requestDeserialize: same,
  responseSerialize: same,
  responseDeserialize: same,
};

/** Serves direct calls that answer each message by the same; `opened` may do something else. */
export function addEchoStream(port: GrpcPort, opened: (call: ServedCall) => void = echo): void {
  port.addDirectCalls({ echo: ECHO }, { echo: opened });
}

export function echo(call: ServedCall): void {
  call.sendMetadata(call.metadata);
  call.on('data', (request) => {
    if (!call.write(request)) call.pause();
  });
  call.on('drain', () => {
    call.resume();
  });
  call.on('end', () => {
    call.end();
  });
}

/** One direct call, with all that came of it. */
export class EchoCall {
  readonly call: DirectCall<Buffer, Buffer>;
  readonly answers: string[] = [];
  readonly told: Metadata[] = [];
  readonly end: Promise<CallEnd>;

  private constructor(call: DirectCall<Buffer, Buffer>) {
    this.call = call;
    const end = Promise.withResolvers<CallEnd>();
    this.end = end.promise;
    call.on('metadata', (metadata) => this.told.push(metadata));
    call.on('data', (answer) => this.answers.push(answer.toString()));
    call.on('status', end.resolve);
  }

  /** @throws Error when the port does not take direct calls. */
  static async open(
    port: number,
    {
      path = ECHO.path,
      metadata = new Metadata(),
      tls,
    }: {
      readonly path?: string;
      readonly metadata?: Metadata;
      readonly tls?: DialingTls;
    } = {},
  ): Promise<EchoCall> {
    const socket = await connectDirectly({ host: '127.0.0.1', port }, tls);
    if (!(socket instanceof Socket)) throw new Error(`no direct call: ${String(socket)}`);
    return new EchoCall(new DirectCall(socket, { ...ECHO, path }, metadata));
  }
}
