import { randomUUID } from 'node:crypto';
import { status } from '@grpc/grpc-js';
import type { UnaryMethod } from '../../../common/grpc/unary-call.ts';
import { AtomicServiceService } from '../../../proto/gen/atomic/v1/atomic.ts';
import { GrpcCaller } from '../network/grpc-caller.ts';
import type { ServerProcess } from '../processes/cluster-process.ts';
import { RawClient } from '../resp/raw-client.ts';

export const LOCK_PORTS = ['Redis', 'gRPC'] as const;
export type LockPort = (typeof LOCK_PORTS)[number];

/** Longer than any test. */
export const HOUR_MS = 3_600_000;

/** The times are an hour by default. */
export type LockTerms = {
  readonly ttlMs?: number;
  readonly waitMs?: number;
  readonly permits?: number;
  readonly shared?: boolean;
};

/**
 * A token that uses Redis commands or unary gRPC calls at one member. It connects on demand and never
 * retries. An error's message is the reply, or starts with the name of the gRPC status.
 */
export class LockCaller implements Disposable {
  token: string = randomUUID();
  readonly port: LockPort;
  readonly #server: ServerProcess;
  #redis: RawClient | undefined;
  #grpc: GrpcCaller | undefined;

  constructor(port: LockPort, server: ServerProcess) {
    this.port = port;
    this.#server = server;
  }

  /** Returns the fencing number, or undefined if the lock is taken. */
  async lock(name: string, terms: LockTerms = {}): Promise<bigint | undefined> {
    const { ttlMs = HOUR_MS, waitMs = HOUR_MS, permits, shared = false } = terms;
    const { token } = this;
    if (this.port === 'Redis') {
      const mode = [shared ? ['SHARED'] : [], permits === undefined ? [] : ['PERMITS', permits]];
      return this.#command('ATOMIC.LOCK', name, token, ttlMs, 'WAIT', waitMs, ...mode.flat());
    }
    const times = { ttl: durationOf(ttlMs), wait: durationOf(waitMs) };
    const request = { name, token, permits, shared, ...times };
    const { acquired, fence } = await this.#call(AtomicServiceService.lock, request);
    return acquired === true ? fence : undefined;
  }

  async unlock(): Promise<boolean> {
    const { token } = this;
    if (this.port === 'Redis') return (await this.#command('ATOMIC.UNLOCK', token)) === 1n;
    return (await this.#call(AtomicServiceService.unlock, { token })).applied === true;
  }

  disconnect(): void {
    (this.#redis ?? this.#grpc)?.[Symbol.dispose]();
    this.#redis = this.#grpc = undefined;
  }

  [Symbol.dispose](): void {
    this.disconnect();
  }

  async #command(...words: readonly (string | number)[]): Promise<bigint | undefined> {
    this.#redis ??= await RawClient.connect(this.#server.respPort);
    const reply = await this.#redis.call(...words.map(String));
    if (reply.startsWith('-')) throw new Error(reply);
    return reply === '$-1\r\n' ? undefined : BigInt(reply.slice(1));
  }

  async #call<Request, Response>(
    method: UnaryMethod<Request, Response>,
    request: NoInfer<Request>,
  ): Promise<Response> {
    const grpc = (this.#grpc ??= new GrpcCaller(this.#server));
    const { code, details, response } = await grpc.call(
      method.path,
      method.requestSerialize(request),
    );
    if (code !== 0) throw new Error(`${status[code] ?? 'closed'}: ${details}`);
    return method.responseDeserialize(response);
  }
}

function durationOf(ms: number) {
  return { seconds: BigInt(Math.trunc(ms / 1_000)), nanos: (ms % 1_000) * 1_000_000 };
}
