import {
  Client,
  Metadata,
  type ChannelCredentials,
  type MethodDefinition,
  type ServerUnaryCall,
  type ServiceError,
  type sendUnaryData,
} from '@grpc/grpc-js';
import type { GrpcPort } from '../../../server/ports/grpc/listener/grpc-port.ts';
import type { MethodRule } from '../../../server/ports/grpc/listener/method-rules.ts';

const DEADLINE_MS = 20_000;

const same = (bytes: Buffer): Buffer => bytes;

/** Serves `/name/echo`, which returns its request, to all caller roles up to `lastRole`. */
export function addEcho(
  port: GrpcPort,
  name: string,
  {
    lastRole = 'client',
    requestBytesMax = 4_194_304,
    usesKeyspace = false,
    onResponse,
  }: {
    readonly lastRole?: MethodRule['role'];
    readonly requestBytesMax?: number;
    readonly usesKeyspace?: boolean;
    readonly onResponse?: () => void;
  } = {},
): void {
  const method: MethodDefinition<Buffer, Buffer> = {
    path: `/${name}/echo`,
    requestStream: false,
    responseStream: false,
    requestSerialize: same,
    requestDeserialize: same,
    responseSerialize: same,
    responseDeserialize: same,
  };
  const echo = ({ request }: ServerUnaryCall<Buffer, Buffer>, done: sendUnaryData<Buffer>) => {
    done(null, request);
    onResponse?.();
  };
  const rule = { role: lastRole, requestBytesMax, usesKeyspace };
  port.addService({ echo: method }, { echo }, () => rule);
}

/** A client for the services of `addEcho`. */
export class EchoClient implements Disposable {
  readonly #client: Client;

  constructor(port: number, credentials: ChannelCredentials) {
    const options = {
      'grpc.use_local_subchannel_pool': 1,
      'grpc.initial_reconnect_backoff_ms': 10,
    };
    this.#client = new Client(`127.0.0.1:${port}`, credentials, options);
  }

  /** Rejects with a ServiceError. */
  echo(name: string, bytes = 1, metadata = new Metadata()): Promise<Buffer> {
    return new Promise((resolve, reject) => {
      const done = (error: ServiceError | null, response: Buffer = Buffer.alloc(0)): void => {
        if (error === null) resolve(response);
        else reject(error);
      };
      const options = { deadline: Date.now() + DEADLINE_MS };
      const request = Buffer.alloc(bytes);
      this.#client.makeUnaryRequest(`/${name}/echo`, same, same, request, metadata, options, done);
    });
  }

  [Symbol.dispose](): void {
    this.#client.close();
  }
}
